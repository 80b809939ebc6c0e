/* Parses human-readable counts, sizes and durations. Case is ignored, as are a byte order mark, and
 * spaces and newlines around numbers and units. Fractions are rounded down to bytes or
 * milliseconds. Each parser returns false if the input is invalid, if the value does not fit in 64
 * bits, or if it would be rounded to 0. Pure. */
#ifndef PROTO_UNITS_H
#define PROTO_UNITS_H

#include "proto/base/bytes.h"

/* Reads a whole number. */
bool units_count(struct bytes from, uint64_t *ret);
/* Reads a size in bytes: "4096", "64k", "1.5 GiB". As for dd(1), k and KiB are 1024 and kB is 1000;
 * up to T. */
bool units_bytes(struct bytes from, uint64_t *ret);
/* Reads a time in ms: numbers with ms, s, m, h, d, w, y (365 days) or their English names, added
 * up. A last number without a unit counts bare_ms times, and is refused if that is 0. "M" is
 * refused: it may mean months. */
bool units_ms(struct bytes from, uint64_t bare_ms, uint64_t *ret);
/* Reads a time that is a whole multiple of unit_ms, and returns the multiple. A number without a
 * unit must be whole, and is that multiple. */
bool units_whole_time(struct bytes from, uint64_t unit_ms, uint64_t *ret);
/* Returns text to append to the error message for a refused time; "" if there is nothing to add. */
const char *units_time_hint(struct bytes from);
/* Returns from without the spaces and line ends around it. */
struct bytes units_trim(struct bytes from);

#endif
