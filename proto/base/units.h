/* Parses human-readable counts, sizes and durations. Case is ignored, as are spaces and newlines
 * around numbers and units. Each parser returns false if the input is invalid or the value does not
 * fit in 64 bits. Pure. */
#ifndef PROTO_UNITS_H
#define PROTO_UNITS_H

#include "proto/base/bytes.h"

/* Reads a whole number. */
bool units_count(struct bytes from, uint64_t *ret);
/* Reads a size in bytes: "4096", "64k", "1 GiB". As for dd(1), k and KiB are 1024 and kB is 1000;
 * up to T. */
bool units_bytes(struct bytes from, uint64_t *ret);
/* Reads a time in ms: numbers with ms, s, m, h, d, w or their English names, added up. A last
 * number without a unit counts bare_ms times. */
bool units_ms(struct bytes from, uint64_t bare_ms, uint64_t *ret);
/* Returns from without the spaces and line ends around it. */
struct bytes units_trim(struct bytes from);

#endif
