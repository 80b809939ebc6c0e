/* Delays files that fail again and again. A failed change may stay in the folder, and each
 * unrelated save would then take it to a host once more.
 *
 * If two attempts in a row have failed, share changed files, and were not rejected before any host
 * showed them, the next attempt with the shared changes waits REPEATS_DELAY_NS. Each further
 * failure doubles the delay, up to REPEATS_DELAY_MAX_NS.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_REPEATS_H
#define CLUSTER_FLEET_ROLLOUT_REPEATS_H

#include "cluster/fleet/rollout/extent.h"
#include "proto/base/limits.h"

#define REPEATS_DELAY_NS (60 * (kv_time)NS_PER_S)
#define REPEATS_DELAY_MAX_NS (15 * REPEATS_DELAY_NS)

/* change is the difference between the confirmed state and the failed target. now is the leader's
 * wall clock. */
void repeats_add_failure(struct rollout_repeats *repeats, const struct change_extent *change,
                         kv_time now);
/* Returns true if an attempt must wait for repeats->until. */
bool repeats_must_wait(const struct rollout_repeats *repeats, const struct change_extent *change,
                       kv_time now);

#endif
