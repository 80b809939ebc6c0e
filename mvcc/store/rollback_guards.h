/* The apply rules for the guard of a "publish --rollback" (proto/history.h). proto/rollout.h
 * defines the guard's key. Of the guard's value, apply reads only the first bytes, which hold the
 * base: the revision that a rollback restores.
 *
 * Only the store's writer calls these functions. All can return IO and CORRUPT.
 */
#ifndef MVCC_STORE_ROLLBACK_GUARDS_H
#define MVCC_STORE_ROLLBACK_GUARDS_H

#include "mvcc/history/plan.h"
#include "mvcc/store/txn.h"

/* Checks a restore with ends_guard before anything is written. Returns CONFLICT unless the folder
 * still has the guard of change->unchanged_since, and change->revision is its base. */
enum err_code rollback_guards_check(struct txn *txn, const struct history_change *change,
                                    struct err *err) MUST_USE;
/* Appends the value of the guard that a publish stores, before anything is written. */
enum err_code rollback_guards_prepare(struct txn *txn, const struct history_source *source,
                                      const struct history_change *change,
                                      struct buf *ret) MUST_USE;
enum err_code rollback_guards_put(struct txn *txn, const struct history_scope *scope,
                                  struct bytes value, struct err *err) MUST_USE;
/* Deletes the guard of the revision change->unchanged_since, if it exists. */
enum err_code rollback_guards_end(struct txn *txn, const struct history_change *change,
                                  struct err *err) MUST_USE;

#endif
