/* Turns the edits of a publish (proto/history_edit.h) into the steps of a plan. Results live in the
 * source's arena. The errors are those of HISTORY_PUBLISH. */
#ifndef MVCC_HISTORY_EDITS_H
#define MVCC_HISTORY_EDITS_H

#include "mvcc/history/plan.h"
#include "proto/history_edit.h"

/* Returns the encoded edits of change, and reads them from their pieces if they are staged. */
enum err_code edits_load(const struct history_source *source, const struct history_change *change,
                         struct bytes *ret) MUST_USE;
/* Validates edit, and compares it with the current state. */
enum err_code edits_plan_step(const struct history_source *source,
                              const struct history_scope *scope, const struct history_edit *edit,
                              struct plan_step *ret) MUST_USE;

#endif
