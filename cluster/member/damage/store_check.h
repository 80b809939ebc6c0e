/* Reads the whole store to find damage: first the tables, then the values. What it meets reaches
 * damage.h like the findings of any read.
 *
 * A check begins
 *   - when the setting "verify" has passed since the last one ended;
 *   - after damage was found or was known at the start, because it seldom comes alone;
 *   - when a receiver has rejected this member's store;
 *   - for "concordfs verify".
 * The first two are paced, and the others run at full speed. After a restart, a check continues
 * near the place that it had reached, paced.
 *
 * Loop thread only, except for the job's run function.
 */
#ifndef CLUSTER_STORE_CHECK_H
#define CLUSTER_STORE_CHECK_H

#include "cluster/member/damage/damage.h"
#include "cluster/member/storage/transfer.h"

#define CHECK_BYTES_PER_S (8 * MIB)
#define CHECK_FIRST_NS (600 * NS_PER_S) /* after the start, for a store that was never checked */

struct store_check {
    struct common *common;
    struct damage *damage;
    const struct transfer *transfer;

    uint64_t requested, begun, ended; /* numbers of checks; requested > begun: it starts over */
    bool is_urgent;
    int64_t opened_ns, next_ns;
    uint64_t discoveries, rejections; /* the counters of damage and transfer, as last seen */
    int64_t rejected_ns;              /* no check for another rejection before */
    unsigned percent;
    struct err failure; /* of the last step, which is repeated; code OK: none */

    struct worker_job job;
    bool in_flight;
    int64_t step_ns;
    /* the job's while it is in flight */
    struct check_progress progress;
    uint64_t total_bytes; /* an estimate; 0: not known yet */
    struct err err;
};

extern const struct part_ops store_check_part;

/* Continues the check of the damage record, if there is one. */
void store_check_open(struct store_check *checker);
/* Starts over at full speed. Returns the number that `ended` reaches with that check. */
uint64_t store_check_request(struct store_check *checker);

#endif
