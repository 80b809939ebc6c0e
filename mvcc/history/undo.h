/* Decides what HISTORY_UNDO (proto/history.h) writes. For each file or folder that the revisions
 * have changed, it merges three states:
 *
 *     base      before their first change of it
 *     result    after their last change of it
 *     current
 *
 * What differs between base and result goes back to the base, unless it differs between result and
 * current too. A file has two such parts, its content and its attributes.
 *
 * The plan depends only on the replicated state. Its cost depends on the size of the revisions and
 * of the folders that it deletes, not on the length of the history.
 */
#ifndef MVCC_HISTORY_UNDO_H
#define MVCC_HISTORY_UNDO_H

#include "mvcc/history/plan.h"

/* An overlap is no error here: it is one of ret->obstacles, and then the plan must not be written.
 */
enum err_code undo_plan(const struct history_source *source, const struct history_change *change,
                        struct plan *ret) MUST_USE;
/* Returns CONFLICT if the plan has an overlap. */
enum err_code undo_check_overlaps(const struct plan *plan, struct err *err) MUST_USE;

/* ---- between undo.c and undo_links.c ---- */

/* Decides which files the steps write in place, and which hard links they get. The steps are in the
 * order of keys, before and afterwards. */
enum err_code undo_decide_links(const struct history_source *source, struct plan *plan) MUST_USE;

#endif
