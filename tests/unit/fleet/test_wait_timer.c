/* When a wait under a policy times out by default. */
#include "cluster/fleet/rollout/wait_timer.h"
#include "cluster/fleet/rollout/waves.h"
#include "tests/test.h"

#define TIMEOUT_S (WAIT_TIMER_MS / 1000)
#define SILENCE_S (ROLLOUT_SILENCE_MS / 1000)
#define BAKE_S 600
#define DAY_S 86400

/* Polls once a second, and returns the second of the timeout. play fills in the record of the
 * rollout as it is in that second. A new target is a restart. */
static int timeout_s(void (*play)(struct rollout_record *record, int second))
{
    struct wait_timer timer;
    wait_timer_start(&timer, 0);
    for (int second = 0; second < DAY_S; second++) {
        struct rollout_record record = {
            .policy = {.step_count = 2, .bake_ms = BAKE_S * INT64_C(1000)},
            .state = ROLLOUT_RUNNING};
        play(&record, second);
        (void)wait_timer_observe(&timer, &record, second * INT64_C(1000));
        if (second * INT64_C(1000) >= timer.deadline_ms)
            return second;
    }
    return DAY_S;
}

static void play_busy_folder(struct rollout_record *record, int second)
{
    record->target = second / 5;
    record->progress.wait = second % 5 ? ROLLOUT_WAIT_HOSTS : ROLLOUT_WAIT_RESULTS;
}

static void play_replaced_hosts(struct rollout_record *record, int second)
{
    record->target = second / 2;
    record->progress.admitted = record->progress.applied = second % 2 == 0;
}

static void a_restart_is_no_progress(void **state)
{
    (void)state;
    assert_int_equal(timeout_s(play_busy_folder), TIMEOUT_S);
    assert_int_equal(timeout_s(play_replaced_hosts), TIMEOUT_S);
}

/* An earlier rollout advances and fails. The next one gets stuck with its first host. */
static void play_slow_rollouts(struct rollout_record *record, int second)
{
    int event = second / 100;
    record->progress.applied = event == 1;
    record->step = event == 2;
    record->state = event == 3 ? ROLLOUT_UNDOING : ROLLOUT_RUNNING;
    record->failed_total = event >= 4;
    record->progress.admitted = event >= 5;
}

static void each_new_point_is_progress(void **state)
{
    (void)state;
    assert_int_equal(timeout_s(play_slow_rollouts), 500 + TIMEOUT_S); /* the last event */
}

static void play_repeated_bake(struct rollout_record *record, int second)
{
    record->step = second < BAKE_S;
    record->progress.wait =
        second <= 3 * BAKE_S + SILENCE_S ? ROLLOUT_WAIT_BAKE : ROLLOUT_WAIT_HOSTS;
}

static void play_endless_bake(struct rollout_record *record, int second)
{
    record->target = second / BAKE_S;
    record->progress.wait = ROLLOUT_WAIT_BAKE;
}

static void play_new_files(struct rollout_record *record, int second)
{
    record->progress.wait = second % 2 ? ROLLOUT_WAIT_NEW_FILE : ROLLOUT_WAIT_HOSTS;
}

static void timed_waits_postpone_the_timeout_but_not_for_ever(void **state)
{
    (void)state;
    assert_int_equal(timeout_s(play_repeated_bake), 3 * BAKE_S + SILENCE_S + TIMEOUT_S);
    /* The allowance is WAIT_TIMER_ATTEMPTS attempts of two steps, and for new files 60 s. The last
     * poll that postpones the timeout is one second before its end. */
    assert_int_equal(timeout_s(play_endless_bake),
                     WAIT_TIMER_ATTEMPTS * (2 * BAKE_S + SILENCE_S) - 1 + TIMEOUT_S);
    assert_int_equal(timeout_s(play_new_files), 59 + TIMEOUT_S);
}

#define HOSTS 10
#define WAVE_S 200 /* more than the timeout: a silent host has held each wave up */
#define WAVE_ALLOWANCE_S (WAVES_START_MS / 1000)
#define PASS_S (HOSTS * WAVE_S)

/* Even passes take an attempt to all hosts, and odd ones take them back. */
static void play_endless_waves(struct rollout_record *record, int second)
{
    int pass = second / PASS_S;
    uint32_t done = (uint32_t)(second % PASS_S / WAVE_S);
    record->policy.max_parallel = 1;
    if (pass % 2) {
        record->state = ROLLOUT_IDLE;
        record->way_back =
            (struct rollout_way_back){.listed = pass, .total = HOSTS, .left = HOSTS - done};
    } else {
        record->target = pass + 1;
        record->progress = (struct rollout_progress){
            .wait = ROLLOUT_WAIT_WAVE, .admitted = done + 1, .applied = done};
    }
}

static void play_stuck_way_back(struct rollout_record *record, int second)
{
    int last_s = 2 * PASS_S - WAVE_S;
    play_endless_waves(record, second < last_s ? second : last_s);
    if (rollout_is_going_back(record)) {
        record->state = ROLLOUT_UNDOING;
        record->progress.wait = ROLLOUT_WAIT_WAY_BACK;
    }
}

static void play_pause(struct rollout_record *record, int second)
{
    (void)second;
    record->policy.max_parallel = 1;
    record->progress.wait = ROLLOUT_WAIT_PAUSED;
}

/* Only the first attempt finds a host. */
static void play_restarts_without_hosts(struct rollout_record *record, int second)
{
    record->policy.max_parallel = 1;
    record->target = second + 1;
    record->progress = (struct rollout_progress){.admitted = second == 0};
}

static void waves_are_progress_in_both_directions_but_not_for_ever(void **state)
{
    (void)state;
    int after_last_wave_s = -WAVE_S + WAVE_ALLOWANCE_S - 1 + TIMEOUT_S;
    assert_int_equal(timeout_s(play_stuck_way_back), 2 * PASS_S + after_last_wave_s);
    assert_int_equal(timeout_s(play_endless_waves),
                     2 * (1 + WAIT_TIMER_ATTEMPTS) * PASS_S + after_last_wave_s);
    assert_int_equal(timeout_s(play_pause), TIMEOUT_S);
    assert_int_equal(timeout_s(play_restarts_without_hosts), TIMEOUT_S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_restart_is_no_progress),
        cmocka_unit_test(each_new_point_is_progress),
        cmocka_unit_test(timed_waits_postpone_the_timeout_but_not_for_ever),
        cmocka_unit_test(waves_are_progress_in_both_directions_but_not_for_ever),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
