#include "fs/hook/repeat_schedule.h"

#include "proto/base/backoff.h"

void repeat_schedule_begin(struct repeat_schedule *schedule, int64_t now_ms)
{
    *schedule = (struct repeat_schedule){.end_ms = now_ms + REPEAT_SPAN_MS};
}

void repeat_schedule_record(struct repeat_schedule *schedule, enum hook_outcome outcome,
                            int64_t now_ms)
{
    schedule->pause_ms = backoff_next(REPEAT_PAUSE_MS, REPEAT_PAUSE_MAX_MS, schedule->pause_ms);
    schedule->due_ms = now_ms + schedule->pause_ms;
    if (outcome == HOOK_SUCCEEDED || !schedule->end_ms || schedule->due_ms > schedule->end_ms)
        *schedule = (struct repeat_schedule){0};
}

bool repeat_schedule_is_due(const struct repeat_schedule *schedule, int64_t now_ms)
{
    return schedule->pause_ms && now_ms >= schedule->due_ms;
}
