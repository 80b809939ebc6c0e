/* Who watches, read from /proc. */
#include "tests/test.h"

#include <sys/inotify.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/kernel/watchers.h"

static size_t count(const struct watchers *watchers, uint64_t ino)
{
    size_t found = 0;
    for (size_t place = 0; watchers_find(watchers, ino, &place) != NULL;)
        found++;
    return found;
}

static void test_a_look(void **state)
{
    (void)state;
    struct stat twice, once, never;
    assert_int_equal(stat("/proc/self/fd", &twice) | stat("/proc/self/ns", &once) | stat("/proc/self/task", &never), 0);
    struct watchers *watchers = watchers_new(false);
    assert_int_equal(watchers_due_ms(watchers), 0);
    assert_int_equal(count(watchers, twice.st_ino), 0);
    int first = inotify_init(), second = inotify_init();
    assert_true(inotify_add_watch(first, "/proc/self/fd", IN_MODIFY) > 0);
    assert_true(inotify_add_watch(first, "/proc/self/ns", IN_MODIFY) > 0);
    assert_true(inotify_add_watch(second, "/proc/self/fd", IN_MODIFY) > 0);
    watchers_look(watchers, twice.st_dev);
    assert_true(watchers_due_ms(watchers) > 0);
    assert_int_equal(count(watchers, twice.st_ino), 2);
    assert_int_equal(count(watchers, once.st_ino), 1);
    assert_int_equal(count(watchers, never.st_ino), 0);
    watchers_look(watchers, twice.st_dev + 1);
    assert_int_equal(count(watchers, twice.st_ino), 0);

    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    watchers_look(watchers, twice.st_dev);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_true(watchers_are_partial(watchers));
    watchers_free(watchers);
    close(first);
    close(second);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_look)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
