/* The metrics of the folders that have a policy, have had one lately, or are paused. Pure. */
#ifndef CLUSTER_FLEET_ROLLOUT_METRICS_H
#define CLUSTER_FLEET_ROLLOUT_METRICS_H

#include "cluster/fleet/rollout_overview.h"

void rollout_metrics_write(const struct rollout_overview *overview, struct buf *ret);

#endif
