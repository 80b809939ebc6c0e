/* Column c: the few changes that leave a piece (proto/pieces.h) where no file leads to it. With them,
 * an erasure reads neither all pieces nor the changes of other files.
 *
 *     the key of the change is     and the change has
 *     a file, or a pin's copy      given up a piece that another key still uses afterwards
 *     a piece                      deleted it before any list referred to it
 *
 * Invariants
 *   - Above the floor, each such change from the revision *start* on has a row. A few others may.
 *   - The start is set when the level rises to LEVEL_ERASURES. Programs that write no rows cannot
 *     open the store from then on. They can restore a backup, which therefore has neither rows nor start.
 *   - Only the plans of erasures read it. It affects neither the quota nor the result of an entry.
 *   - It is not the last column. LevelDB keeps the last key of a merge in its MANIFEST, where a name
 *     would survive a scrub.
 *
 * Threads and errors are as in index.h.
 */
#ifndef MVCC_INDEX_PIECE_CHANGES_H
#define MVCC_INDEX_PIECE_CHANGES_H

#include "mvcc/index/index.h"

#define PIECE_CHANGES_START_ROW "mpiece-changes"

void piece_changes_start(struct batch *batch, kv_rev start);
void piece_changes_put(struct batch *batch, kv_rev revision, struct bytes key);
/* Deletes the row, if there is one, of the change by which revision has superseded head. */
enum err_code piece_changes_forget(struct batch *batch, kv_rev revision, struct bytes key,
                                   const struct head *head, struct err *err) MUST_USE;

/* *ret is above all revisions if the column has not started. */
enum err_code piece_changes_find_start(const struct view *view, kv_rev *ret,
                                       struct err *err) MUST_USE;
/* Calls visit with the key of each row of the revisions first to last, until that fails. */
enum err_code piece_changes_visit(const struct view *view, kv_rev first, kv_rev last,
                                  enum err_code (*visit)(void *context, struct bytes key),
                                  void *context, struct err *err) MUST_USE;

#endif
