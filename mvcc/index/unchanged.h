/* Determines whether a key range is unchanged since a revision, using the change records in column
 * r. Any thread that holds the view. */
#ifndef MVCC_UNCHANGED_H
#define MVCC_UNCHANGED_H

#include "mvcc/backend/batch.h"
#include "proto/kv.h"

/* changes looked at; with more of them, reading the range is as quick */
#define UNCHANGED_ROWS_MAX 1024

/* Sets *ret to true if it is certain that no key which the range shows has changed since
 * range->known_revision. A range that begins outside the system range does not show the keys in it
 * (system_is_visible). newest and floor are those of the view. Errors: IO, CORRUPT, BUSY. */
enum err_code range_is_unchanged(const struct view *view, const struct kv_range *range,
                                 kv_rev floor, kv_rev newest, struct arena *arena, bool *ret,
                                 struct err *err) MUST_USE;

#endif
