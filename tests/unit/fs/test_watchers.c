/* Who watches, read from /proc. */
#include "tests/test.h"

#include <sys/inotify.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/kernel/watchers.h"

#define LINE(ino, device)                                                                            \
    "inotify wd:1 ino:" ino " sdev:" device " mask:fce ignored_mask:0 fhandle-bytes:c "              \
    "fhandle-type:81 f_handle:000000000100000007000000\n"

static void test_lines(void **state)
{
    (void)state;
    struct watcher watcher;
    uint32_t device;
    assert_true(watcher_parse(LINE("2f", "800031"), &watcher, &device));
    assert_int_equal(watcher.ino, 0x2f);
    assert_int_equal(device, 0x800031);
    assert_int_equal(watcher.handle_size, 12);
    assert_int_equal(watcher.handle_type, 0x81);
    assert_int_equal(watcher.handle[4], 1);
    assert_int_equal(watcher.handle[8], 7);
    assert_true(watcher_parse("inotify wd:1 ino:2f sdev:31 mask:2\n", &watcher, &device));
    assert_int_equal(watcher.handle_size, 0);
    /* a handle that is cut, too long, or no number */
    assert_true(watcher_parse("inotify wd:1 ino:2f sdev:31 mask:2 ignored_mask:0 fhandle-bytes:2 "
                              "fhandle-type:81 f_handle:00\n", &watcher, &device));
    assert_int_equal(watcher.handle_size, 0);
    assert_true(watcher_parse("inotify wd:1 ino:2f sdev:31 fhandle-bytes:ff fhandle-type:81 f_handle:00",
                              &watcher, &device));
    assert_int_equal(watcher.handle_size, 0);
    assert_true(watcher_parse("inotify wd:1 ino:2f sdev:31 fhandle-bytes:1 fhandle-type:81 f_handle:xy",
                              &watcher, &device));
    assert_int_equal(watcher.handle_size, 0);
    assert_false(watcher_parse("pos:\t0\n", &watcher, &device));
    assert_false(watcher_parse("", &watcher, &device));
}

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
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_lines), cmocka_unit_test(test_a_look)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
