/* A set of revisions, as HISTORY_UNDO (history.h) names a command. It is part of a log entry.
 *
 * The encoding is a sequence of ascending runs. Each has two varints: the number of revisions that
 * it skips after the previous run (the first: after 0), and its length minus 1.
 *
 * Pure.
 */
#ifndef PROTO_REVISION_SET_H
#define PROTO_REVISION_SET_H

#include "proto/kv.h"

struct revision_run {
    kv_rev first, last;
};

/* Orders kv_rev for qsort. */
int revision_compare_items(const void *left, const void *right);
/* Appends the encoding of count revisions, which are positive and strictly ascending. */
void revision_set_encode(const kv_rev *revisions, size_t count, struct buf *ret);
/* Replaces *run, which is zeroed at first, by the next run. Returns false at the end, and for
 * malformed input, which also fails the cursor. */
bool revision_set_next(struct cursor *set, struct revision_run *run);
/* Returns the lowest and the highest revision; zeros if the set is empty or malformed. */
struct revision_run revision_set_bounds(struct bytes set);

#endif
