/* Settings with units: "30d" instead of seconds, "1 GiB" instead of bytes. The proposer converts
 * them to the decimal number that is stored, because every member, including one that runs an older
 * version, validates the stored value. */
#ifndef CLUSTER_SETTING_UNITS_H
#define CLUSTER_SETTING_UNITS_H

#include "proto/base/arena.h"
#include "proto/kv.h"

/* Reads a time of whole seconds, as units_ms does; a number without a unit is seconds. */
bool setting_units_parse_time(struct bytes from, uint64_t *ret_seconds);

/* Returns the txn with each put of a setting as its decimal number; values that cannot be read
 * stay, and are refused when they are applied. The copy lives in arena and borrows from txn. */
struct kv_txn setting_units_convert_txn(const struct kv_txn *txn, struct arena *arena);

/* Converts one put in place, for a command: an older member knows fewer units, and takes "6M" for
 * six minutes. The member checks the limits. Errors: INVALID the setting cannot be read. */
enum err_code setting_units_convert_put(struct kv_put *put, struct arena *arena,
                                        struct err *err) MUST_USE;

#endif
