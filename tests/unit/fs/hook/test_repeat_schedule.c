/* When a new --on-change command is repeated. */
#include "fs/hook/repeat_schedule.h"

#include "tests/test.h"

#define START_MS 5000
#define TICK_MS 1000
#define HOUR_MS 3600000

/* Fails each repeat that is due within an hour, and checks that the pauses are 1 to 30 s, as the
 * manual promises. Returns the time of the last run, which is last_ms if there was no repeat. */
static int64_t fail_repeats(struct repeat_schedule *schedule, int64_t last_ms)
{
    for (int64_t now_ms = last_ms; now_ms < HOUR_MS; now_ms += TICK_MS) {
        if (!repeat_schedule_is_due(schedule, now_ms))
            continue;
        assert_in_range(now_ms - last_ms, 1000, 30000);
        repeat_schedule_record(schedule, HOOK_FAILED, now_ms);
        last_ms = now_ms;
    }
    return last_ms;
}

static void test_new_command_is_repeated_for_ten_minutes(void **state)
{
    struct repeat_schedule schedule;
    (void)state;
    repeat_schedule_begin(&schedule, START_MS);
    /* Nothing is due before a run has failed. Afterwards, the last repeat is within one pause of
     * the end of the ten minutes. */
    assert_false(repeat_schedule_is_due(&schedule, START_MS + 60000));
    repeat_schedule_record(&schedule, HOOK_FAILED, START_MS);
    assert_in_range(fail_repeats(&schedule, START_MS) - START_MS, 570000, 600000);
}

static void test_first_success_ends_the_repeats(void **state)
{
    struct repeat_schedule schedule;
    (void)state;
    repeat_schedule_begin(&schedule, START_MS);
    repeat_schedule_record(&schedule, HOOK_FAILED, START_MS);
    repeat_schedule_record(&schedule, HOOK_SUCCEEDED, START_MS + 1);
    assert_int_equal(fail_repeats(&schedule, START_MS + 1), START_MS + 1);
    repeat_schedule_record(&schedule, HOOK_FAILED, START_MS + 2);
    assert_int_equal(fail_repeats(&schedule, START_MS + 2), START_MS + 2);
}

static void test_known_command_is_not_repeated(void **state)
{
    struct repeat_schedule schedule = {0};
    (void)state;
    repeat_schedule_record(&schedule, HOOK_FAILED, START_MS);
    assert_int_equal(fail_repeats(&schedule, START_MS), START_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_new_command_is_repeated_for_ten_minutes),
        cmocka_unit_test(test_first_success_ends_the_repeats),
        cmocka_unit_test(test_known_command_is_not_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
