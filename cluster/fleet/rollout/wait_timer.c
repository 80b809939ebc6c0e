#include "cluster/fleet/rollout/wait_timer.h"

#include "cluster/fleet/rollout/waves.h"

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

/* Under a limit: when a new attempt has begun, forgets how far the previous attempt has come. */
static void note_restart(struct wait_timer *timer, const struct rollout_record *record)
{
    if (position_of(record).results > timer->furthest.results)
        timer->restarts = timer->ways_back = 0;
    if (record->state != ROLLOUT_RUNNING || record->target == timer->target)
        return;
    timer->target = record->target;
    if (rollout_policy_has_limit(&record->policy) && timer->furthest.hosts &&
        timer->restarts < WAIT_TIMER_ATTEMPTS) {
        timer->restarts++;
        timer->furthest.stage = 1; /* the restart itself is no progress */
        timer->furthest.hosts = 0;
    }
}

/* Returns true if a way back has begun or advanced. */
static bool note_way_back(struct wait_timer *timer, const struct rollout_record *record)
{
    const struct rollout_way_back *way_back = &record->way_back;
    bool is_known = way_back->listed == timer->way_back;
    if (!rollout_is_going_back(record) || (is_known ? way_back->left >= timer->way_back_left
                                                    : timer->ways_back > WAIT_TIMER_ATTEMPTS))
        return false;
    timer->ways_back += !is_known;
    timer->way_back = way_back->listed;
    timer->way_back_left = way_back->left;
    return true;
}

/* Returns for how long after the last progress this state postpones the timeout. */
static int64_t allowance_ms(const struct rollout_record *record)
{
    const struct rollout_policy *policy = &record->policy;
    bool awaits_results = record->state == ROLLOUT_RUNNING && record->progress.admitted &&
                          (record->progress.wait == ROLLOUT_WAIT_WAVE ||
                           record->progress.wait == ROLLOUT_WAIT_RESULTS);
    if (rollout_is_going_back(record) || (awaits_results && rollout_policy_has_limit(policy)))
        return WAVES_START_MS;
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
    note_restart(timer, record);
    bool has_advanced = note_way_back(timer, record);
    if (is_beyond(position, timer->furthest)) {
        timer->furthest = position;
        has_advanced = true;
    }
    if (has_advanced)
        timer->advanced_ms = now_ms;
    else if (now_ms - timer->advanced_ms >= allowance_ms(record))
        return false;
    timer->deadline_ms = now_ms + WAIT_TIMER_MS;
    return true;
}
