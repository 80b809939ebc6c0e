/* The answers of /proc for real processes: yes, no or unknown. */
#include "tests/test.h"

#include <grp.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/proc.h"

#define NO_PROCESS 5000100 /* above the largest process id of Linux */

static void only_a_missing_process_or_entry_is_absent(void **state)
{
    (void)state;
    char text[32];
    struct stat attr;
    assert_int_equal(proc_read(getpid(), "comm", text, sizeof(text)), PROC_YES);
    assert_int_equal(proc_read(NO_PROCESS, "comm", text, sizeof(text)), PROC_NO);
    assert_int_equal(proc_attributes(getpid(), "fd/999", &attr), PROC_NO);
    assert_int_equal(proc_read(0, "comm", text, sizeof(text)), PROC_UNKNOWN);
    /* A result that does not fit into the buffer is unknown. */
    assert_int_equal(proc_read(getpid(), "status", text, sizeof(text)), PROC_UNKNOWN);
    assert_string_equal(text, "");
    assert_int_equal(proc_read_link(getpid(), "exe", text, 2), PROC_UNKNOWN);

    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    /* So is a read that fails for lack of descriptors. */
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    enum proc_answer answer = proc_read(getpid(), "comm", text, sizeof(text));
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(answer, PROC_UNKNOWN);
}

static void a_name_cannot_forge_fields(void **state)
{
    (void)state;
    struct proc_stat stat;
    struct proc_status status;
    assert_int_equal(prctl(PR_SET_NAME, ") Z\nState:\tZ"), 0);
    assert_int_equal(proc_read_stat(getpid(), &stat), PROC_YES);
    assert_false(stat.is_dead);
    assert_true(stat.threads > 0 && stat.start_ticks > 0);
    assert_int_equal(proc_read_status(getpid(), &status), PROC_YES);
    assert_false(status.is_zombie);
    assert_int_equal(status.parent, getppid());
    assert_false(proc_parse_status("Name:\tcat\nTgid:\t5\nGroups:\t1 2", &status));
}

static void a_status_with_many_groups_is_read_whole(void **state)
{
    (void)state;
    static gid_t groups[65536];
    struct proc_status status;
    for (size_t i = 0; i < ARRAY_COUNT(groups); i++)
        groups[i] = 1400000000 + (gid_t)i;
    if (setgroups(ARRAY_COUNT(groups), groups) != 0)
        test_lacks("the right to set groups");
    assert_int_equal(proc_read_status(getpid(), &status), PROC_YES);
    assert_false(status.is_exiting);
    assert_true(status.capabilities != 0);
    assert_int_equal(proc_is_in_group(getpid(), 1400065535), PROC_YES);
    assert_int_equal(proc_is_in_group(getpid(), 0), PROC_NO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_missing_process_or_entry_is_absent),
        cmocka_unit_test(a_name_cannot_forge_fields),
        cmocka_unit_test(a_status_with_many_groups_is_read_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
