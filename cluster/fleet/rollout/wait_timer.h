/* The default timeout of a command that waits for a change under a policy: WAIT_TIMER_MS without
 * progress.
 *
 *   - Progress means that the rollout gets further than the wait has seen before: a later step,
 *     more hosts or results within a step, the undo, or the result of an earlier rollout. So an
 *     attempt that restarts makes no progress until it gets further than the earlier attempts.
 *   - A bake postpones the timeout, also in an attempt that has restarted. But bakes do so only for
 *     the bake time of WAIT_TIMER_ATTEMPTS whole attempts, counted from the last progress. So the
 *     wait also ends if restarts never stop, or if no leader updates the record.
 *   - While the attempt waits for an unfinished new file, the timeout is postponed likewise, by at
 *     most the minute for which the leader waits.
 *   - Under a limit, a wave postpones the timeout likewise, by at most WAVES_START_MS, after which
 *     the leader gives up on hosts that have not begun (waves.h). Each host that has gone back is
 *     progress too. A restarted attempt needs all its waves again, so its progress is measured from
 *     the beginning, up to WAIT_TIMER_ATTEMPTS times between two results.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_WAIT_TIMER_H
#define CLUSTER_FLEET_ROLLOUT_WAIT_TIMER_H

#include "proto/rollout.h"

#define WAIT_TIMER_MS 120000
#define WAIT_TIMER_ATTEMPTS 3

/* Compared in the order of its fields. */
struct wait_position {
    uint64_t results;
    uint64_t stage; /* 0: no attempt; 1 + the step while it runs; UINT64_MAX during its undo */
    uint64_t hosts;
};

/* All times are of one monotonic clock. */
struct wait_timer {
    int64_t deadline_ms;

    /* private */
    int64_t advanced_ms;
    struct wait_position furthest;
    kv_rev target;                /* of the last attempt */
    unsigned restarts, ways_back; /* under a limit, since the last result */
    kv_rev way_back;              /* rollout_way_back.listed of the last way back */
    uint32_t way_back_left;       /* the lowest rollout_way_back.left seen in that way back */
};

void wait_timer_start(struct wait_timer *timer, int64_t now_ms);
/* Takes the folder's current record. Call it at each poll while the change is STAGED_PENDING
 * (verdict.h). Returns true if it has set the deadline to WAIT_TIMER_MS after now_ms. */
bool wait_timer_observe(struct wait_timer *timer, const struct rollout_record *record,
                        int64_t now_ms);

#endif
