/* The metrics of hosts, by group. Pure. */
#ifndef CLUSTER_FLEET_REPORT_METRICS_H
#define CLUSTER_FLEET_REPORT_METRICS_H

#include "cluster/fleet/rollout_overview.h"
#include "cluster/fleet/roster_view.h"

#define REPORT_METRICS_GROUPS_MAX 64 /* the others are added up as "(other)" */
#define REPORT_METRICS_LATE_MS 30000
#define REPORT_METRICS_ONE_SHOT_MS 86400000 /* how long the edits of a run with --once count */

/* Zeroed memory is the start. */
struct report_metrics {
    kv_rev due;     /* a host without this revision is late */
    kv_rev sampled; /* the next one that is due */
    int64_t sampled_ms;
};

/* Appends those of the member of status. The group of its own mount is always there. A host
 * that one of rollouts holds back is not late. */
void report_metrics_write(struct report_metrics *metrics, const struct report_table *table,
                          const struct rollout_overview *rollouts, const struct kv_status *status,
                          int64_t now_ms, struct buf *ret);
/* Appends the client mounts of the whole cluster that are disconnected. */
void report_metrics_write_disconnected(const struct roster_view *view, struct buf *ret);

#endif
