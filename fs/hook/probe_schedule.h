/* Decides when --probe runs, and which of its results counts.
 *
 *   - It runs after the daemon has started, and PROBE_DELAY_MS after each change: at first, the
 *     old processes of a service that reloads would pass it.
 *   - During a rollout it runs every PROBE_PERIOD_MS.
 *   - A failure of the rollout's revision stands until the rollout ends, so the leader cannot miss
 *     it. After any other failure it runs at growing intervals until it passes.
 *   - A service may still be reloading when --on-change has ended, and at a boot it starts after
 *     the mount. So until the probe has passed, it is repeated, and its failures are no result for
 *     PROBE_RELOAD_MS after a change, or for PROBE_GRACE_MS after the start of the daemon.
 *
 * Pure.
 */
#ifndef FS_HOOK_PROBE_SCHEDULE_H
#define FS_HOOK_PROBE_SCHEDULE_H

#include "proto/host_report.h"

#define PROBE_DELAY_MS 1000
#define PROBE_PERIOD_MS 2000
#define PROBE_PERIOD_MAX_MS 30000
#define PROBE_RETRY_MS 500 /* while there is no result */
#define PROBE_RELOAD_MS 3000
#define PROBE_GRACE_MS 30000

struct probe_schedule {
    kv_rev rollout;            /* feed_source.rollout; the owner sets it */
    struct hook_status result; /* HOOK_NONE: there is none for the present files */
    uint64_t passes;

    /* private */
    int64_t first_ms;
    int64_t grace_end_ms, ended_ms, pause_ms; /* pause_ms 0: it has not run for these files */
    kv_rev failed_rollout;                    /* during which the result has failed */
};

void probe_schedule_init(struct probe_schedule *schedule, int64_t now_ms);
/* The files have changed. */
void probe_schedule_restart(struct probe_schedule *schedule, int64_t now_ms);
bool probe_schedule_is_due(const struct probe_schedule *schedule, int64_t now_ms);
void probe_schedule_record(struct probe_schedule *schedule, const struct hook_status *result,
                           int64_t now_ms);

#endif
