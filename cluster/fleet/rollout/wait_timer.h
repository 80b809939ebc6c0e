/* The default timeout of a wait for a staged change: WAIT_TIMER_MS without progress.
 *
 *   - Progress is a point that the wait has not seen before: a later step, more hosts or results
 *     within a step, the undo, or the result of an earlier rollout. So an attempt that restarts
 *     makes no progress until it passes the ones before it.
 *   - A bake postpones the timeout, also after a restart. But after the last progress, it does so
 *     only for the time that WAIT_TIMER_ATTEMPTS whole attempts can bake. So the wait also ends
 *     if restarts never stop, or if no leader updates the record.
 *   - The wait for a new file postpones it likewise, by at most its own length.
 *   - Under a limit, a wave postpones it likewise, until its hosts can have lost their places. Each
 *     host that has gone back is progress too. And since the next attempt needs as many waves again,
 *     it is judged afresh, up to WAIT_TIMER_ATTEMPTS times for each result.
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
    uint64_t stage; /* 0: no attempt; then its steps, and last its undo */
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
    kv_rev way_back;              /* rollout_way_back.listed of the last one */
    uint32_t way_back_left;       /* the fewest hosts that it has had left */
};

void wait_timer_start(struct wait_timer *timer, int64_t now_ms);
/* Takes the folder's current record. Call it at each poll while the change is STAGED_PENDING
 * (verdict.h). Returns true if it has set the deadline to WAIT_TIMER_MS after now_ms. */
bool wait_timer_observe(struct wait_timer *timer, const struct rollout_record *record,
                        int64_t now_ms);

#endif
