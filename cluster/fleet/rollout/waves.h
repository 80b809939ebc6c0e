/* Limits how many hosts change together (rollout_policy.max_parallel). A *wave* is a set of hosts
 * that are admitted, or released from an ended attempt, in one write. It is stored with the
 * admitted hosts, so a new leader only restarts the timers.
 *
 *   W1  A wave has at most waves_size hosts, and begins when no host of the last one is changing.
 *       That also holds where the direction turns.
 *   W2  A host is changing until its commands have a result, good or bad. It loses its place after
 *       STEPS_PATIENCE_MS of silence. Unless a command runs, it also does after so long with a
 *       problem, and WAVES_START_MS after its wave began.
 *
 * On a way back (rollout_way_back):
 *
 *   W3  Hosts that have nothing to lose are released at once: they have failed on the target, have
 *       stopped, are revoked, have returned by themselves, or are unaffected.
 *   W4  Hosts that are absent or have a problem are released last, together, and only after
 *       STEPS_PATIENCE_MS. Otherwise the failure of a member would release all its hosts.
 *   W5  The way back ends after its last wave, or as soon as the policy has no limit.
 *   W6  A released host that has not shown the target may never get it, and then reports no return.
 *       So its release requests a test, whose answer is its result. An earlier answer would not do:
 *       an admitted host gives it while it checks the target.
 *
 * In both directions:
 *
 *   W7  After an election or the start of a member, the report of an absent host may be missing, or
 *       be an older one from another member. For STEPS_PATIENCE_MS, such a host counts neither as
 *       silent nor for W3.
 *
 * steps.h applies W1 to admissions.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_WAVES_H
#define CLUSTER_FLEET_ROLLOUT_WAVES_H

#include "cluster/fleet/rollout/steps.h"

#define WAVES_START_MS STEPS_TEST_MS /* a check and a probe may have to end first */

/* Monotonic ms. */
struct wave_times {
    int64_t watched_ms;  /* since when this leader has watched the hosts */
    int64_t wave_ms;     /* since when it has known the stored wave */
    int64_t troubled_ms; /* since when census_sum_troubled has been the same */
};

/* These need no input->extent. input->admitted is the stored list, also on a way back. */

/* Returns the limit for the hosts that are connected now, or SIZE_MAX. */
size_t waves_size(const struct steps_input *input);
/* Returns how many hosts of the stored wave are changing. */
size_t waves_count_changing(const struct steps_input *input, struct wave_times times);

struct way_back_decision {
    bool is_over;
    struct buf hosts, wave; /* otherwise: for rollout_admitted */
    uint64_t test;
    uint32_t left; /* and for rollout_way_back */
};

/* Release ret->hosts and ret->wave afterwards. */
void waves_go_back(const struct steps_input *input, struct wave_times times,
                   struct way_back_decision *ret);

#endif
