/* Applies the changes of proto/history.h: restores, publishes, undos, and the creation and release
 * of pins. What they write is decided in mvcc/history/plan.h.
 *
 * Threads: writer only.
 */
#ifndef MVCC_STORE_RESTORE_H
#define MVCC_STORE_RESTORE_H

#include "mvcc/history/plan.h"
#include "mvcc/store/txn.h"

/* As txn_apply: a RESULT code means that nothing was written. */
enum err_code history_change_apply(struct txn *txn, const struct history_change *change,
                                   struct err *err) MUST_USE;

/* ---- between restore.c, pin.c and admission.c ---- */

/* Returns NO_SPACE unless the plan fits. The quota never refuses a rollback: the bad change may be
 * what has filled it. A change that reads the history never waits for a compaction, which could
 * delete its source. */
enum err_code plan_admit(struct txn *txn, const struct history_change *change,
                         const struct history_plan *plan, struct err *err) MUST_USE;
/* Puts at key the value that the step's file has in the source, with this lease. */
enum err_code plan_put_value(struct txn *txn, const struct plan_step *step, struct bytes key,
                             int64_t lease, struct err *err) MUST_USE;

enum err_code pin_create(struct txn *txn, const struct history_source *source,
                         const struct history_change *change) MUST_USE;
enum err_code pin_release(struct txn *txn, const struct history_source *source,
                          const struct history_change *change) MUST_USE;

#endif
