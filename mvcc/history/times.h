/* Selects a revision by time. Its time is that of the leader's clock, which may step back.
 *
 * A time at or after that of the last revision selects it, whatever times the others have. So the
 * present time selects the present state, also after a clock was ahead.
 *
 * Otherwise, a revision *fits* a time if it was made at or before that time, and its successor was
 * made after it. Of those that fit, the one with the latest time is selected; of equal ones, the
 * newest. Revisions without a change, such as those that a restore skips, do not count.
 *
 *     revision    2    3    4    5    6    7      3 was ahead, and 6 was behind
 *     time       50   99   60   70    1   80      65 fits 2, 4 and 6, and selects 4
 *
 * If such a time is before that of the oldest revision, it selects nothing, unless it is nearer to
 * the selected one: above, 40 is before the history. Otherwise one save that is a year behind would
 * fill that year.
 *
 * Each run between two steps back is bisected. To list the steps, a query first scans the revisions
 * that none has scanned since the store was opened. A scan that ends with BUSY keeps its progress,
 * and after one that meets damage, the query uses the steps that are known. Any thread.
 */
#ifndef MVCC_HISTORY_TIMES_H
#define MVCC_HISTORY_TIMES_H

#include <pthread.h>

#include "mvcc/history/source.h"

struct clock_steps {
    pthread_mutex_t lock;      /* never held while the store is read */
    struct buf list;           /* 32 bytes for each step above the floor, ascending */
    struct history_point last; /* the list is complete up to this revision */
};

/* HISTORY_TIMES. Without any time, it only scans. */
enum err_code history_find_times(const struct history_source *source,
                                 const struct history_query *query,
                                 struct history_result *ret) MUST_USE;

#endif
