/* Estimates by how many bytes a change makes the files larger, before anything is written.
 *
 * A file counts with its key and its content, without holes. So a change that overwrites or
 * replaces content by no more bytes has no growth, whatever the store needs to record it.
 *
 * The estimates decide at apply from LEVEL_HISTORY_SPACE on. So they read only replicated rows,
 * and changing a result needs a new level.
 *
 * Each function adds to *sum, which may become negative. Writer only. Errors: IO, CORRUPT.
 */
#ifndef MVCC_STORE_GROWTH_H
#define MVCC_STORE_GROWTH_H

#include "mvcc/history/plan.h"
#include "mvcc/store/txn.h"

/* put has passed its checks, and its key is outside the system range. */
enum err_code growth_add_put(struct txn *txn, const struct kv_put *put, int64_t *sum,
                             struct err *err) MUST_USE;
enum err_code growth_add_delete(struct txn *txn, const struct kv_delete *del, int64_t *sum,
                                struct err *err) MUST_USE;
enum err_code growth_add_plan(struct txn *txn, const struct history_change *change,
                              const struct plan *plan, int64_t *sum, struct err *err) MUST_USE;

#endif
