/* The problems that the summary and the web page find in a status. */
#include "cluster/command/summary/summary.h"
#include "tests/test.h"

/* These are hard to bring about for the test of the web page, which shows this list. */
static void problems_are_listed_with_errors_first(void **state)
{
    struct arena arena = {0};
    struct status_writer status = {.report = status_report_new(&arena)};
    (void)state;
    status_write_flag(&status, STATUS_QUORUM, true, "yes");
    status_write_text(&status, STATUS_LOW_ON_DISK, "c");
    status_write_text(&status, STATUS_EXPIRY, "a certificate expires");
    status_write_text(&status, STATUS_ALARM, "other words");
    status_report_mark(status.report, STATUS_PROBLEM_QUOTA_FULL);

    const struct summary_problem *problem = summary_list_problems(status.report, NULL, "/a b");
    assert_int_equal(problem->level, SEVERITY_ERROR);
    assert_string_equal(problem->command, "concordfs config set quota SIZE --data '/a b'");
    problem = problem->next;
    assert_string_equal(problem->text, "Members with a nearly full disk: c. Free space there.");
    problem = problem->next;
    assert_string_equal(problem->text, "A certificate expires.");
    assert_null(problem->next);
    arena_release(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(problems_are_listed_with_errors_first)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
