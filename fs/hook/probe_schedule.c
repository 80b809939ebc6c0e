#include "fs/hook/probe_schedule.h"

void probe_schedule_init(struct probe_schedule *schedule, int64_t now_ms)
{
    *schedule = (struct probe_schedule){.grace_end_ms = now_ms + PROBE_GRACE_MS};
}

void probe_schedule_restart(struct probe_schedule *schedule, int64_t now_ms)
{
    *schedule = (struct probe_schedule){.rollout = schedule->rollout,
                                        .passes = schedule->passes,
                                        .first_ms = now_ms + PROBE_DELAY_MS,
                                        .grace_end_ms = now_ms + PROBE_RELOAD_MS};
}

bool probe_schedule_is_due(const struct probe_schedule *schedule, int64_t now_ms)
{
    int64_t pause_ms = schedule->rollout ? PROBE_PERIOD_MS : schedule->pause_ms;
    if (!schedule->pause_ms)
        return now_ms >= schedule->first_ms;
    if (schedule->result.outcome == HOOK_NONE)
        return now_ms - schedule->ended_ms >= PROBE_RETRY_MS;
    if (schedule->result.outcome == HOOK_SUCCEEDED && !schedule->rollout)
        return false;
    if (schedule->rollout && schedule->rollout == schedule->failed_rollout)
        return false;
    return now_ms - schedule->ended_ms >= pause_ms;
}

void probe_schedule_record(struct probe_schedule *schedule, const struct hook_status *result,
                           int64_t now_ms)
{
    bool has_failed = result->outcome == HOOK_FAILED;
    bool fails_again = has_failed && schedule->result.outcome == HOOK_FAILED;
    schedule->passes += !has_failed;
    schedule->ended_ms = now_ms;
    schedule->pause_ms = fails_again ? 2 * schedule->pause_ms : PROBE_PERIOD_MS;
    if (schedule->pause_ms > PROBE_PERIOD_MAX_MS)
        schedule->pause_ms = PROBE_PERIOD_MAX_MS;
    if (has_failed && now_ms < schedule->grace_end_ms)
        return;
    schedule->grace_end_ms = 0;
    schedule->result = *result;
    schedule->failed_rollout =
        has_failed && result->first >= schedule->rollout ? schedule->rollout : 0;
}
