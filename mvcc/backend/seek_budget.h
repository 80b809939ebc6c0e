/* Reads single rows without making LevelDB merge tables, while large values are written.
 *
 * LevelDB merges a small table with all that it overlaps once a hundred gets have passed through
 * it, and no option prevents that. Each checkpoint of values (values.h) makes such a table,
 * which overlaps the whole store. LevelDB does not count the seeks of an iterator.
 *
 * But a seek has no filter, and steps over any number of deleted rows. So seeks are paid from a
 * budget of time that only written values fill. Without large values, every read is a get.
 *
 * Invariants
 *   - The result of a read does not depend on the budget, and thus not on the clock.
 *   - The budget is between -SEEK_BUDGET_DEBT_MAX_NS and SEEK_BUDGET_MAX_NS.
 *
 * Threads: any.
 */
#ifndef MVCC_SEEK_BUDGET_H
#define MVCC_SEEK_BUDGET_H

#include "mvcc/backend/backend.h"
#include "proto/base/limits.h"

#define SEEK_BUDGET_NS_PER_BYTE 4 /* a member spends about as much on a byte of a large put */
#define SEEK_BUDGET_MAX_NS (20 * NS_PER_MS)
#define SEEK_BUDGET_DEBT_MAX_NS NS_PER_S /* the process may have been stopped during a seek */

/* Zeroed, it is empty. */
struct seek_budget {
    _Atomic int64_t ns;
};

/* Reports that values of this size were written. */
void seek_budget_add(struct seek_budget *budget, uint32_t bytes);

/* Reads the newest state of a row, with the results and errors of the backend's get. */
enum err_code seek_budget_read(struct seek_budget *budget, struct backend *tables, struct bytes key,
                               struct buf *ret, struct err *err) MUST_USE;

#endif
