/* Decides what HISTORY_UNDO (proto/history.h) writes. For each file or folder that the revisions
 * have changed, it merges three states:
 *
 *     base      before their first change of it
 *     result    after their last change of it
 *     current
 *
 * What differs between base and result goes back to the base, unless it differs between result and
 * current too. A file has two such parts, its content and its attributes. What they created and
 * others have renamed is an overlap too.
 *
 * Renames are reversed instead (plan.moves), all or none. This requires that:
 *   - no other of the revisions has changed anything at, below or above their names;
 *   - none of these names is below another;
 *   - what they moved is still there, and has no key with a lease;
 *   - a file that has replaced another is unchanged. The steps then create the other again.
 *
 * The plan depends only on the replicated state. Its cost depends on the size of the revisions and
 * of the folders that it deletes or moves, not on the length of the history.
 */
#ifndef MVCC_HISTORY_UNDO_H
#define MVCC_HISTORY_UNDO_H

#include "mvcc/history/plan.h"

/* An overlap is no error here: it is one of ret->obstacles, and then the plan must not be written.
 */
enum err_code undo_plan(const struct history_source *source, const struct history_change *change,
                        struct history_plan *ret) MUST_USE;
/* Returns CONFLICT if the plan has an overlap. */
enum err_code undo_check_overlaps(const struct history_plan *plan, struct err *err) MUST_USE;

/* ---- between undo.c, undo_links.c and undo_moves.c ---- */

struct undo_rename {
    struct note_rename rename;
    kv_rev revision;
};

/* Sets plan->moves to the reverse of renames, which are ascending, and adds an obstacle for each
 * old name that is taken. Appends the keys of the files that they replaced, as struct bytes in
 * order. If it sets *ret_is_planned to false, it has done none of this. */
enum err_code undo_plan_moves(const struct history_source *source,
                              const struct undo_rename *renames, size_t count,
                              struct history_plan *plan, struct buf *ret_replaced,
                              bool *ret_is_planned) MUST_USE;

/* Decides which files the steps write in place, and which hard links they get. The steps are in the
 * order of keys, before and afterwards. */
enum err_code undo_decide_links(const struct history_source *source,
                                struct history_plan *plan) MUST_USE;

#endif
