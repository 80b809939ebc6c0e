/* The codes of problems, as a member sends them and as they are derived for older ones. */
#include "cluster/command/report.h"
#include "cluster/command/summary/summary.h"
#include "proto/level.h"
#include "proto/status.h"
#include "tests/test.h"

static void both_ways_give_the_same_codes(void **state)
{
    static struct kv_status status = {.level = LEVEL_FILES,
                                      .is_alarmed = true,
                                      .is_quota_full = true,
                                      .alarms.count = 1,
                                      .compact_revision = 3,
                                      .history_reason = KV_HISTORY_QUOTA,
                                      .history_s = 60,
                                      .damage.is_damaged = true,
                                      .last_error = "the store is damaged",
                                      .member_count = 1,
                                      .members = {{.id = 2, .name = "b"}}};
    static const uint8_t wanted[] = {STATUS_PROBLEM_DISK_FULL, STATUS_PROBLEM_CLIENT_ALARM,
                                     STATUS_PROBLEM_QUOTA_FULL, STATUS_PROBLEM_HISTORY_QUOTA,
                                     STATUS_PROBLEM_STORE_DAMAGED};
    struct arena arena = {0};
    struct buf text = {0};
    struct status_report *sent = status_report_new(&arena);
    (void)state;
    status_write(&(struct status_writer){&text, sent}, &status, NULL);
    sent->has_codes = true;
    const struct status_report *reports[] = {report_with_codes(sent, BYTES_EMPTY, &arena),
                                             report_with_codes(NULL, buf_bytes(&text), &arena)};
    for (size_t i = 0; i < ARRAY_COUNT(reports); i++) {
        struct buf codes = {0};
        for (const struct status_field *field = reports[i]->fields; field; field = field->next)
            if (field->problem)
                buf_append_u8(&codes, field->problem);
        assert_bytes_equal(buf_bytes(&codes), bytes_of(wanted, sizeof wanted));
        assert_true(reports[i]->members->is_missing);
        buf_release(&codes);
    }
    assert_bytes_equal(reports[1]->members->name, BYTES_LITERAL("b"));
    buf_release(&text);
    arena_release(&arena);
}

/* These are hard to bring about for the test of the web page, which shows this list. */
static void problems_are_listed_with_errors_first(void **state)
{
    struct arena arena = {0};
    struct buf text = {0};
    struct status_writer status = {&text, status_report_new(&arena)};
    (void)state;
    status_write_flag(&status, "quorum", true, "yes");
    status_write_text(&status, "low on disk", "c");
    status_write_text(&status, "expiry", "a certificate expires");
    status_write_text(&status, "alarm", "other words");
    status_report_mark(status.report, STATUS_PROBLEM_QUOTA_FULL);

    const struct summary_problem *problem = summary_list_problems(&status, NULL, "/a b");
    assert_int_equal(problem->level, SUMMARY_ERROR);
    assert_string_equal(problem->command, "concordfs config set quota SIZE --data '/a b'");
    problem = problem->next;
    assert_string_equal(problem->text, "Members with a nearly full disk: c. Free space there.");
    problem = problem->next;
    assert_string_equal(problem->text, "A certificate expires.");
    assert_null(problem->next);
    buf_release(&text);
    arena_release(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(both_ways_give_the_same_codes),
                                       cmocka_unit_test(problems_are_listed_with_errors_first)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
