/* Delays files that fail again and again. Otherwise each unrelated save would take them to a host.
 *
 * If hosts have shown two failed attempts in a row that share changes, an attempt with those
 * changes waits REPEATS_DELAY_NS. Each further failure doubles that, up to REPEATS_DELAY_MAX_NS.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_REPEATS_H
#define CLUSTER_FLEET_ROLLOUT_REPEATS_H

#include "cluster/fleet/rollout/extent.h"
#include "proto/base/limits.h"

#define REPEATS_DELAY_NS (60 * (kv_time)NS_PER_S)
#define REPEATS_DELAY_MAX_NS (15 * REPEATS_DELAY_NS)

/* change is that of the attempt, from the confirmed state. now is the leader's wall clock. */
void repeats_add_failure(struct rollout_repeats *repeats, const struct extent *change, kv_time now);
/* Returns true if an attempt must wait for repeats->until. */
bool repeats_must_wait(const struct rollout_repeats *repeats, const struct extent *change,
                       kv_time now);

#endif
