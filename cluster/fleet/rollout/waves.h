/* Limits how many hosts change together (rollout_policy.max_parallel). A *wave* is a set of hosts
 * that are admitted, or released from an ended attempt, in one write. It is stored with the
 * admitted hosts, so a new leader only restarts the timers.
 *
 *   W1  A wave has at most waves_size hosts, and begins when no host of the previous wave is
 *       changing. That also holds between the last wave of admissions and the first wave of the way
 *       back.
 *   W2  A host is changing until its commands have a result, good or bad. The next wave stops
 *       waiting for a host that has been disconnected for STEPS_PATIENCE_MS. Unless one of the
 *       host's commands is running, the wait also ends when the host has reported a problem for
 *       STEPS_PATIENCE_MS, and WAVES_START_MS after its wave began.
 *
 * On a way back (rollout_way_back):
 *
 *   W3  Hosts that have nothing to lose are released at once: they have failed on the target, have
 *       stopped, are revoked, have returned by themselves, or are unaffected.
 *   W4  Hosts that are absent or have a problem are released last, together, and only after
 *       STEPS_PATIENCE_MS. Without that wait, all hosts of a failed member would be released
 *       together while they are only switching to another member.
 *   W5  The way back ends after its last wave, or as soon as the policy has no limit.
 *   W6  A released host that has not shown the target may never get it, and then has no return to
 *       report. So the write that releases such a host also requests a new test, and the host's
 *       answer counts as its result. The answer to an earlier test would prove nothing, because an
 *       admitted host can give that answer while it is still checking the target.
 *
 * In both directions:
 *
 *   W7  After an election or the start of a member, the report of an absent host may be missing, or
 *       be an older report from another member. So for STEPS_PATIENCE_MS, an absent host neither
 *       counts as silent (W2) nor is released at once (W3).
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
    int64_t wave_ms;     /* since when this leader has known the stored wave */
    int64_t troubled_ms; /* since when census_sum_troubled has been the same */
};

/* These need no input->extent. input->admitted is the stored list, also on a way back. */

/* Returns the limit for the hosts that are connected now, or SIZE_MAX. */
size_t waves_size(const struct steps_input *input);
/* Returns how many hosts of the stored wave are changing. */
size_t waves_count_changing(const struct steps_input *input, struct wave_times times);

struct way_back_decision {
    bool is_over;
    struct buf hosts, wave; /* unless is_over: the new fields of rollout_admitted, as is test */
    uint64_t test;
    uint32_t left; /* unless is_over: the new rollout_way_back.left */
};

/* Release ret->hosts and ret->wave afterwards. */
void waves_go_back(const struct steps_input *input, struct wave_times times,
                   struct way_back_decision *ret);

#endif
