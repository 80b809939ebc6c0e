#include "cluster/fleet/rollout/wait_timer.h"

#define NEW_FILE_MS 60000

static struct wait_position position_of(const struct rollout_record *record)
{
    const struct rollout_progress *progress = &record->progress;
    struct wait_position position = {.results = record->confirmed_total + record->failed_total};
    if (record->state == ROLLOUT_UNDOING) {
        position.stage = UINT64_MAX;
    } else if (record->state == ROLLOUT_RUNNING) {
        position.stage = (uint64_t)record->step + 1;
        position.hosts = (uint64_t)progress->admitted + progress->applied + progress->failed +
                         progress->unaffected;
    }
    return position;
}

static bool is_beyond(struct wait_position position, struct wait_position other)
{
    if (position.results != other.results)
        return position.results > other.results;
    if (position.stage != other.stage)
        return position.stage > other.stage;
    return position.hosts > other.hosts;
}

/* Returns for how long after the last progress this state postpones the timeout. */
static int64_t allowance_ms(const struct rollout_record *record)
{
    const struct rollout_policy *policy = &record->policy;
    if (record->state != ROLLOUT_RUNNING)
        return 0;
    if (record->progress.wait == ROLLOUT_WAIT_BAKE)
        return WAIT_TIMER_ATTEMPTS *
               ((int64_t)policy->step_count * policy->bake_ms + ROLLOUT_SILENCE_MS);
    return record->progress.wait == ROLLOUT_WAIT_NEW_FILE ? NEW_FILE_MS : 0;
}

void wait_timer_start(struct wait_timer *timer, int64_t now_ms)
{
    *timer = (struct wait_timer){.deadline_ms = now_ms + WAIT_TIMER_MS, .advanced_ms = now_ms};
}

bool wait_timer_observe(struct wait_timer *timer, const struct rollout_record *record,
                        int64_t now_ms)
{
    struct wait_position position = position_of(record);
    if (is_beyond(position, timer->furthest)) {
        timer->furthest = position;
        timer->advanced_ms = now_ms;
    } else if (now_ms - timer->advanced_ms >= allowance_ms(record)) {
        return false;
    }
    timer->deadline_ms = now_ms + WAIT_TIMER_MS;
    return true;
}
