/* The invariants of fs/sync/source_folder.h. Each test runs on a disk, on a tmpfs, with a clock
 * that never ticks, and with enough entries for a watch.
 *
 * The folder "published" stands for the cluster's files. "source" is the folder under test, and
 * shell commands modify it as a --render command might. Nothing may change in "outside". */
#include "fs/sync/source_folder.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/sync/work_folder.h"
#include "tests/unit/fs/sync/sets_fixture.h"

static struct {
    char *top;
    struct objects *objects;
    struct source_folder *folder;
    struct file_set *files;          /* the set that was last read from "published" */
    bool is_clock_stopped, is_large; /* main sets them for each group of tests */
    unsigned copies, stats;          /* results: files opened for writing, and calls of fstatat */
} the;

static int apply_clock(int result, struct stat *status)
{
    if (the.is_clock_stopped)
        status->st_ctim = status->st_mtim = (struct timespec){.tv_sec = 1};
    return result;
}

/* With link-time optimization, the linker can wrap only functions of other libraries. */
/* NOLINTBEGIN(bugprone-reserved-identifier) */
__typeof__(fstat) __real_fstat, __wrap_fstat;
__typeof__(fstatat) __real_fstatat, __wrap_fstatat;
__typeof__(openat) __real_openat, __wrap_openat;

int __wrap_fstat(int fd, struct stat *ret)
{
    return apply_clock(__real_fstat(fd, ret), ret);
}

int __wrap_fstatat(int at, const char *path, struct stat *ret, int flags)
{
    the.stats++;
    return apply_clock(__real_fstatat(at, path, ret, flags), ret);
}

int __wrap_openat(int at, const char *path, int flags, ...)
{
    va_list arguments;
    va_start(arguments, flags);
    mode_t mode = flags & O_CREAT ? va_arg(arguments, mode_t) : 0;
    va_end(arguments);
    the.copies += (flags & O_ACCMODE) == O_WRONLY;
    return __real_openat(at, path, flags, mode);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static void shell(const char *command)
{
    if (system(command) != 0)
        fail_msg("failed: %s", command);
}

static void read_published(void)
{
    file_set_unref(the.files);
    assert_ok(work_folder_read("published", the.objects, &the.files, NULL));
}

/* Prepares the folder, checks that it then has exactly the source, and returns the number of files
 * that were written. */
static unsigned prepare(void)
{
    struct file_set *found;
    the.copies = 0;
    assert_ok(source_folder_prepare(the.folder, the.files, NULL));
    assert_ok(work_folder_read("source", the.objects, &found, NULL));
    assert_true(file_set_equal(found, the.files));
    file_set_unref(found);
    return the.copies;
}

static int set_up(void **state)
{
    (void)state;
    the.top = test_folder_new();
    assert_int_equal(chdir(the.top), 0);
    shell("umask 022; mkdir -p outside published/d/e && cd published && ln -s a link && "
          "for file in a b d/c d/e/f ../outside/c; do echo ${file##*/} >$file; done");
    if (the.is_large)
        shell("cd published && mkdir $(seq 100)");
    the.objects = objects_open("objects");
    the.folder = source_folder_new("source", the.objects);
    the.files = NULL;
    read_published();
    assert_int_equal(prepare(), 4); /* the regular files a, b, d/c and d/e/f */
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    file_set_unref(the.files);
    source_folder_free(the.folder);
    objects_close(the.objects);
    int result = chdir("/");
    test_folder_remove(the.top);
    return result;
}

static void only_changes_are_written(void **state)
{
    static const struct {
        const char *command;
        unsigned copies;
    } changes[] = {{":", 0},
                   {"echo longer >published/b", 1},
                   {": >published/b", 1},
                   {"rm published/a; echo new >published/d/a", 1},
                   {"chmod 400 published/b", 1},
                   {"ln -sfn d published/link", 0},
                   {"chmod 700 published/d/e", 1},
                   {"rm published/link; mv published/d published/link; echo >published/d", 4}};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        shell(changes[i].command);
        read_published();
        assert_int_equal(prepare(), changes[i].copies);
    }
}

static void a_running_program_is_replaced(void **state)
{
    (void)state;
    shell("cp /bin/sh published/d/sh");
    read_published();
    prepare();
    FILE *program = popen("exec source/d/sh -c ': >started; read line'", "w");
    assert_non_null(program);
    shell("timeout 60 sh -c 'until [ -e started ]; do sleep 0.01; done' && echo >>published/d/sh");
    read_published();
    prepare();
    pclose(program);
}

static void a_new_value_keeps_the_order_of_listings(void **state)
{
    (void)state;
    shell("find source >order && echo new >published/a");
    read_published();
    prepare();
    shell("find source | cmp - order");
}

static void no_modification_reaches_the_next_run(void **state)
{
    static const char *const commands[] = {
        "touch -r source/a time; echo x >source/a; touch -r time source/a",
        "touch -r source/d time; echo >source/d/new; touch -r time source/d",
        "cd source; mv a x; mv b a; mv x b",
        "chmod 600 source/a; chmod 0 source/d/e source/d",
        "chmod 777 source",
        "rm source/link; ln -s b source/link",
        "ln source/a alias; echo x >alias; rm alias",
        "ln source/a alias",
        "rm source/a; mkfifo source/a; mkdir -p source/new/deep",
        "rm -r source/d; ln -s ../outside source/d",
        "rm -r source; ln -s outside source",
        "rm -r source",
        "[ $(id -u) != 0 ] || chown -h 12 source/a source/link source/d/e"};
    (void)state;
    for (size_t i = 0; i < 2 * ARRAY_COUNT(commands); i++) {
        if (i % 2) /* between two runs */
            assert_ok(source_folder_clean(the.folder, NULL));
        shell(commands[i / 2]);
        prepare();
        shell("[ -e outside/c ] && [ -z \"$(find source -name source ! -perm 700 -o -uid 12 "
              "-o -type f -links 2)\" ] && rm -f alias");
    }
}

/* After the read, the write causes no page fault on a tmpfs. */
static void a_write_through_a_mapping_is_undone(void **state)
{
    (void)state;
    usleep(20000); /* so that the file is not recent */
    prepare();
    int fd = open("source/a", O_RDWR | O_CLOEXEC);
    volatile char *content = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    assert_true(content != MAP_FAILED);
    assert_int_equal(content[0], 'a');
    content[0] = 'x';
    munmap((void *)content, 1);
    close(fd);
    assert_int_equal(prepare(), 1);
}

static void extended_attributes_are_removed(void **state)
{
    static const char *const paths[] = {"source/a", "source/d", "source"};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        const char *name = "user.mark";
        if (setxattr(paths[i], name, "x", 1, 0) != 0)
            name = "trusted.mark"; /* a tmpfs has no other kind before Linux 6.6 */
        if (setxattr(paths[i], name, "x", 1, 0) != 0)
            test_lacks("extended attributes");
        prepare();
        assert_true(getxattr(paths[i], name, NULL, 0) < 0);
    }
}

static void cleaning_removes_what_a_run_has_written(void **state)
{
    (void)state;
    shell("echo decrypted | tee source/a >source/d/new");
    assert_ok(source_folder_clean(the.folder, NULL));
    shell("! grep -r decrypted source");
    assert_int_equal(prepare(), 1);
}

static void nothing_is_kept_after_a_failure_or_restart(void **state)
{
    (void)state;
    shell("echo new >published/b");
    read_published();
    shell("rm objects/*; printf a >objects/$(printf a | sha256sum | cut -c-64)");
    assert_err(source_folder_prepare(the.folder, the.files, NULL), CORRUPT);
    read_published();
    assert_int_equal(prepare(), 4);
    source_folder_free(the.folder);
    the.folder = source_folder_new("source", the.objects);
    assert_ok(source_folder_clean(the.folder, NULL));
    shell("[ ! -e source ]");
}

static void an_unmodified_folder_is_not_swept(void **state)
{
    (void)state;
    the.stats = 1;
    for (int i = 0; the.stats && i < 100; i++) { /* any new mount of the host causes a sweep */
        shell("cat source/a source/d/c >published/b");
        read_published();
        the.stats = 0;
        assert_ok(source_folder_prepare(the.folder, the.files, NULL));
    }
    assert_int_equal(the.stats, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_changes_are_written),
        TEST(a_running_program_is_replaced),
        TEST(a_new_value_keeps_the_order_of_listings),
        TEST(no_modification_reaches_the_next_run),
        TEST(a_write_through_a_mapping_is_undone),
        TEST(extended_attributes_are_removed),
        TEST(cleaning_removes_what_a_run_has_written),
        TEST(nothing_is_kept_after_a_failure_or_restart),
    };
    const struct CMUnitTest large_tests[] = {TEST(an_unmodified_folder_is_not_swept)};
    int failures = cmocka_run_group_tests_name("disk", tests, NULL, NULL);
    the.is_clock_stopped = true;
    failures += cmocka_run_group_tests_name("stopped clock", tests, NULL, NULL);
    the.is_clock_stopped = false;
    if (access("/dev/shm", W_OK) == 0 && setenv("TMPDIR", "/dev/shm", 1) == 0)
        failures += cmocka_run_group_tests_name("tmpfs", tests, NULL, NULL);
    the.is_large = true;
    failures += cmocka_run_group_tests_name("watched", tests, NULL, NULL);
    return failures + cmocka_run_group_tests(large_tests, NULL, NULL);
}
