/* Column c: lists the few changes after which an erasure could not otherwise find a chunk
 * (proto/pieces.h), or one of the files that have used it. With this list, an erasure needs to read
 * neither all chunks nor the changes of all other files. A row has the revision and the key of a
 * change:
 *
 *     the key is                   the change has
 *     a file, or a pin's copy      stopped using a chunk that another key still uses afterwards
 *     a chunk                      deleted the chunk before any list referred to it
 *
 * Invariants
 *   - Each such change has a row if it is above the floor, and at or after the revision *start*.
 *     A few other changes may have a row too.
 *   - The start is set when the feature level rises to LEVEL_ERASURES. From then on, older
 *     programs, which write no rows, cannot open the store. They can still restore a backup, so a
 *     backup contains neither the rows nor the start.
 *   - Only the plans of erasures read the column. It affects neither the quota nor the result of an
 *     entry.
 *   - The column does not sort last. LevelDB keeps the last key of a merge in its MANIFEST, where
 *     the file name in a row would survive a scrub.
 *
 * Threads and errors are as in index.h.
 */
#ifndef MVCC_INDEX_PIECE_CHANGES_H
#define MVCC_INDEX_PIECE_CHANGES_H

#include "mvcc/index/index.h"

#define PIECE_CHANGES_START_ROW "mpiece-changes"

void piece_changes_start(struct batch *batch, kv_rev start);
void piece_changes_put(struct batch *batch, kv_rev revision, struct bytes key);
/* head is the version of key that revision has superseded. Deletes the row of that change, if it
 * has one. */
enum err_code piece_changes_forget(struct batch *batch, kv_rev revision, struct bytes key,
                                   const struct head *head, struct err *err) MUST_USE;

/* *ret is above all revisions if the column has not started. */
enum err_code piece_changes_find_start(const struct view *view, kv_rev *ret,
                                       struct err *err) MUST_USE;
/* Calls visit with the key of each row of the revisions first to last. Stops at the first error. */
enum err_code piece_changes_visit(const struct view *view, kv_rev first, kv_rev last,
                                  enum err_code (*visit)(void *context, struct bytes key),
                                  void *context, struct err *err) MUST_USE;

#endif
