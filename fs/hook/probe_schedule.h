/* Decides when --probe runs, and which of its results counts.
 *
 *   - It runs after the daemon has started, and PROBE_DELAY_MS after each change: at first, the
 *     old processes of a service that reloads would pass it.
 *   - It runs for each test (proto/host_report.h), every PROBE_PERIOD_MS during a rollout, and
 *     otherwise every PROBE_PERIOD_MAX_MS.
 *   - A failure of the rollout's revision stands until the rollout ends, so the leader cannot miss
 *     it. After any other failure it runs at growing intervals until it passes.
 *
 * A failure within a grace period is no result, and only repeats the probe. A pass ends the period.
 *
 *     it begins                          because                     default length
 *     at the start of the daemon         the service starts later    PROBE_BOOT_MS, at least
 *     after a change                     the service reloads         PROBE_RELOAD_MS
 *     after a target, and its return     the same                    PROBE_GRACE_MS
 *     once per attempt, at a failure     the host may shut down      PROBE_GRACE_MS
 *
 * The last one needs a leader that requests tests. Another would confirm the change meanwhile.
 *
 * Pure.
 */
#ifndef FS_HOOK_PROBE_SCHEDULE_H
#define FS_HOOK_PROBE_SCHEDULE_H

#include "proto/host_report.h"

#define PROBE_DELAY_MS 1000
#define PROBE_PERIOD_MS 2000
#define PROBE_PERIOD_MAX_MS 30000
#define PROBE_RETRY_MS 500 /* within a grace period */
#define PROBE_RELOAD_MS 3000
#define PROBE_GRACE_MS 10000
#define PROBE_BOOT_MS 30000

struct probe_schedule {
    kv_rev rollout;            /* feed_source.rollout; the owner sets it */
    uint64_t test;             /* feed_item.test; the owner sets it */
    struct hook_status result; /* HOOK_NONE: there is none for the present files */
    uint64_t passes;           /* without routine repeats, which would each cause a report */

    /* private */
    int64_t grace_ms, first_ms;
    int64_t grace_end_ms;        /* 0: there is no grace period */
    int64_t ended_ms, pause_ms;  /* pause_ms 0: it has not run for these files */
    kv_rev failed_rollout;       /* during which the result has failed */
    uint64_t begun_test, tested; /* the test at the start of the last probe; of the last result */
    /* shows_target: the files have arrived during a rollout. has_used_grace: this attempt has had
     * its grace period for a failure. */
    bool shows_target, has_used_grace;
};

/* grace_ms is --probe-grace; 0: the defaults. */
void probe_schedule_init(struct probe_schedule *schedule, int64_t grace_ms, int64_t now_ms);
/* The files have changed. */
void probe_schedule_restart(struct probe_schedule *schedule, int64_t now_ms);
bool probe_schedule_is_due(const struct probe_schedule *schedule, int64_t now_ms);
/* Notes the start of a probe. */
void probe_schedule_begin(struct probe_schedule *schedule);
void probe_schedule_record(struct probe_schedule *schedule, const struct hook_status *result,
                           int64_t now_ms);
/* Returns true if the test still needs the result of a probe that begins after its request. */
bool probe_schedule_is_testing(const struct probe_schedule *schedule);

#endif
