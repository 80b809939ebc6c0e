/* The inotify watches of a process, as its fdinfo shows them. */
#include "tests/test.h"

#include <sys/inotify.h>
#include <sys/resource.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/watcher.h"

#define NO_PROCESS 5000100 /* above the largest process id of Linux */
#define WATCH "inotify wd:1 ino:2f sdev:31 mask:2 ignored_mask:0"

static void a_line_has_an_inode_and_a_handle(void **state)
{
    (void)state;
    struct watcher watcher;
    assert_true(watcher_parse(WATCH " fhandle-bytes:c fhandle-type:81 "
                                    "f_handle:0000000001000000a7000000\n",
                              makedev(0, 0x31), &watcher));
    assert_int_equal(watcher.ino, 0x2f);
    assert_int_equal(watcher.handle_size, 12);
    assert_int_equal(watcher.handle_type, 0x81);
    assert_int_equal(watcher.handle[4], 1);
    assert_int_equal(watcher.handle[8], 0xa7);
}

static void only_a_watch_on_the_device_counts(void **state)
{
    (void)state;
    struct watcher watcher;
    /* Above minor number 255, and with any major one, st_dev has another form. */
    assert_true(watcher_parse("inotify wd:1 ino:2f sdev:131\n", makedev(0, 0x131), &watcher));
    assert_true(watcher_parse("inotify wd:1 ino:2f sdev:800031\n", makedev(8, 0x31), &watcher));
    assert_false(watcher_parse(WATCH, makedev(8, 0x31), &watcher));
    assert_false(watcher_parse("inotify wd:1 ino:2f", makedev(0, 0x31), &watcher));
    assert_false(watcher_parse("pos:\t0\n", 0, &watcher));
    assert_false(watcher_parse("", 0, &watcher));
}

static void a_watch_counts_without_a_usable_handle(void **state)
{
    (void)state;
    static const char *const lines[] = {
        WATCH "\n",
        WATCH " fhandle-bytes:2 fhandle-type:81 f_handle:00\n",
        WATCH " fhandle-bytes:1 fhandle-type:81 f_handle:0000\n",
        WATCH " fhandle-bytes:ff fhandle-type:81 f_handle:00",
        WATCH " fhandle-bytes:1 fhandle-type:81 f_handle:xy",
    };
    for (size_t i = 0; i < ARRAY_COUNT(lines); i++) {
        struct watcher watcher;
        assert_true(watcher_parse(lines[i], makedev(0, 0x31), &watcher));
        assert_int_equal(watcher.handle_size, 0);
    }
}

static void add_ino(void *sum, const struct watcher *watcher)
{
    *(uint64_t *)sum += watcher->ino;
}

static void each_watch_of_a_process_is_visited(void **state)
{
    (void)state;
    struct stat watched;
    uint64_t sum = 0;
    int first = inotify_init(), second = inotify_init();
    assert_true(inotify_add_watch(first, "/proc/self/ns", IN_MODIFY) > 0);
    assert_true(inotify_add_watch(second, "/proc/self/ns", IN_MODIFY) > 0);
    assert_true(inotify_add_watch(second, "/", IN_MODIFY) > 0);
    assert_int_equal(stat("/proc/self/ns", &watched), 0);
    assert_int_equal(watcher_each(getpid(), watched.st_dev, add_ino, &sum), PROC_YES);
    assert_int_equal(sum, 2 * watched.st_ino);
    assert_int_equal(watcher_each(NO_PROCESS, watched.st_dev, add_ino, &sum), PROC_NO);

    /* One more descriptor is enough to list the others, but not to read their fdinfo. */
    struct rlimit limit;
    int next = dup(first);
    close(next);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){next + 1, limit.rlim_max}), 0);
    enum proc_answer answer = watcher_each(getpid(), watched.st_dev, add_ino, &sum);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(answer, PROC_UNKNOWN);
    close(first);
    close(second);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_has_an_inode_and_a_handle),
        cmocka_unit_test(only_a_watch_on_the_device_counts),
        cmocka_unit_test(a_watch_counts_without_a_usable_handle),
        cmocka_unit_test(each_watch_of_a_process_is_visited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
