#include "fs/hook/probe_schedule.h"

#include "proto/base/backoff.h"
#include "proto/base/mutant.h"

static void begin_grace(struct probe_schedule *schedule, int64_t default_ms, int64_t now_ms)
{
    schedule->grace_end_ms = now_ms + (schedule->grace_ms ? schedule->grace_ms : default_ms);
}

static bool has_failed_rollout(const struct probe_schedule *schedule)
{
    return schedule->rollout && schedule->rollout == schedule->failed_rollout;
}

void probe_schedule_init(struct probe_schedule *schedule, int64_t grace_ms, int64_t now_ms)
{
    int64_t boot_ms = grace_ms > PROBE_BOOT_MS ? grace_ms : PROBE_BOOT_MS;
    *schedule = (struct probe_schedule){.grace_ms = grace_ms, .grace_end_ms = now_ms + boot_ms};
}

void probe_schedule_restart(struct probe_schedule *schedule, int64_t now_ms)
{
    /* The files are those of a rollout, or replace such files, so the longer grace applies. */
    bool has_policy = schedule->rollout || schedule->test || schedule->shows_target;
    *schedule = (struct probe_schedule){.rollout = schedule->rollout,
                                        .test = schedule->test,
                                        .passes = schedule->passes,
                                        .grace_ms = schedule->grace_ms,
                                        .first_ms = now_ms + PROBE_DELAY_MS,
                                        .shows_target = schedule->rollout != 0};
    begin_grace(schedule, has_policy ? PROBE_GRACE_MS : PROBE_RELOAD_MS, now_ms);
}

bool probe_schedule_is_testing(const struct probe_schedule *schedule)
{
    return schedule->test && schedule->test != schedule->tested && !has_failed_rollout(schedule);
}

bool probe_schedule_is_due(const struct probe_schedule *schedule, int64_t now_ms)
{
    int64_t idle_ms = now_ms - schedule->ended_ms;
    if (!schedule->pause_ms)
        return now_ms >= schedule->first_ms;
    if (schedule->grace_end_ms)
        return idle_ms >= PROBE_RETRY_MS;
    if (probe_schedule_is_testing(schedule))
        return true;
    if (schedule->rollout)
        return !has_failed_rollout(schedule) && idle_ms >= PROBE_PERIOD_MS;
    return idle_ms >= schedule->pause_ms && !MUTANT(PROBE_NEVER_REPEATS);
}

void probe_schedule_begin(struct probe_schedule *schedule)
{
    schedule->begun_test = schedule->test;
}

static int64_t next_pause_ms(const struct probe_schedule *schedule, bool has_failed)
{
    if (!has_failed)
        return PROBE_PERIOD_MAX_MS;
    bool is_repeat = schedule->result.outcome == HOOK_FAILED;
    return backoff_next(PROBE_PERIOD_MS, PROBE_PERIOD_MAX_MS, is_repeat ? schedule->pause_ms : 0);
}

void probe_schedule_record(struct probe_schedule *schedule, const struct hook_status *result,
                           int64_t now_ms)
{
    bool has_failed = result->outcome == HOOK_FAILED;
    bool was_passing = schedule->result.outcome == HOOK_SUCCEEDED;
    schedule->passes += !has_failed && (!was_passing || schedule->rollout);
    schedule->ended_ms = now_ms;
    schedule->pause_ms = next_pause_ms(schedule, has_failed);
    /* After a boot, the reload can end before the host has heard of its rollout. */
    bool awaits_reload = schedule->first_ms && schedule->result.outcome == HOOK_NONE;
    if (awaits_reload && schedule->rollout)
        begin_grace(schedule, PROBE_GRACE_MS, schedule->first_ms - PROBE_DELAY_MS);
    if (!schedule->test) {
        schedule->has_used_grace = false;
    } else if (has_failed && was_passing && !schedule->has_used_grace) {
        schedule->has_used_grace = true;
        begin_grace(schedule, PROBE_GRACE_MS, now_ms);
    }
    if (has_failed && now_ms < schedule->grace_end_ms && !MUTANT(PROBE_HAS_NO_GRACE))
        return;
    schedule->grace_end_ms = 0;
    schedule->result = *result;
    schedule->tested = schedule->begun_test;
    /* Only a failure with the files of the rollout counts against it, not one with older files. */
    schedule->failed_rollout =
        has_failed && result->first >= schedule->rollout ? schedule->rollout : 0;
}
