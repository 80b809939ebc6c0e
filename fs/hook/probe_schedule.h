/* Decides when --probe runs, and which of its results counts.
 *
 *   - It runs once after each change, and after the daemon has started.
 *   - During a rollout it runs every PROBE_PERIOD_MS.
 *   - A failure of the rollout's revision stands until the rollout ends, so the leader cannot miss
 *     it. After any other failure it runs at growing intervals until it passes.
 *   - At a boot the service starts after the mount. So until the files change, failures in the
 * first PROBE_GRACE_MS of a daemon are no result.
 *
 * Pure.
 */
#ifndef FS_HOOK_PROBE_SCHEDULE_H
#define FS_HOOK_PROBE_SCHEDULE_H

#include "proto/host_report.h"

#define PROBE_PERIOD_MS 2000
#define PROBE_PERIOD_MAX_MS 30000
#define PROBE_GRACE_MS 30000

struct probe_schedule {
    kv_rev rollout;            /* feed_source.rollout; the owner sets it */
    struct hook_status result; /* HOOK_NONE: there is none for the present files */

    /* private */
    int64_t grace_end_ms, ended_ms, pause_ms; /* pause_ms 0: it has not run for these files */
    kv_rev failed_rollout;                    /* during which the result has failed */
};

void probe_schedule_init(struct probe_schedule *schedule, int64_t now_ms);
/* The files have changed. */
void probe_schedule_restart(struct probe_schedule *schedule);
bool probe_schedule_is_due(const struct probe_schedule *schedule, int64_t now_ms);
void probe_schedule_record(struct probe_schedule *schedule, const struct hook_status *result,
                           int64_t now_ms);

#endif
