/* What a look-up is for, by the system call that its caller is in. */
#include "tests/test.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/tree/intent.h"
#include "proto/base/check.h"

/* Returns true if the system call number with these arguments is meant to change something. The
 * text imitates /proc/PID/syscall, where 0xffffff9c is AT_FDCWD; 0x7fff stands for any pointer. */
static bool changes(long number, unsigned long first, unsigned long second, unsigned long third)
{
    char text[128];
    snprintf(text, sizeof(text),
             "%ld 0x%lx 0x%lx 0x%lx 0x0 0x0 0x0 0x7fff16c54fd0 0x7fcb6eba2011\n", number, first,
             second, third);
    return intent_in_syscall(text);
}

static void test_calls(void **state)
{
    (void)state;
    assert_true(changes(SYS_mkdirat, 0xffffff9c, 0x7fff, 0755));
    assert_true(changes(SYS_unlinkat, 0xffffff9c, 0x7fff, 0));
    assert_true(changes(SYS_renameat2, 0xffffff9c, 0x7fff, 0xffffff9c));
    assert_true(changes(SYS_openat, 0xffffff9c, 0x7fff, O_WRONLY));
    assert_true(changes(SYS_openat, 0xffffff9c, 0x7fff, O_RDWR | O_CLOEXEC));
    assert_true(changes(SYS_openat, 0xffffff9c, 0x7fff, O_RDONLY | O_CREAT));
    assert_false(changes(SYS_openat, 0xffffff9c, 0x7fff, O_RDONLY));
    assert_false(changes(SYS_openat, 0xffffff9c, 0x7fff, O_PATH | O_DIRECTORY));
    assert_false(changes(SYS_read, 3, 0x7fff, 100));
    assert_false(changes(SYS_execve, 0x7fff, 0x7fff, 0x7fff));
#ifdef SYS_open
    assert_true(changes(SYS_open, 0x7fff, O_WRONLY | O_TRUNC, 0));
    assert_false(changes(SYS_open, 0x7fff, O_RDONLY, O_WRONLY));
    assert_true(changes(SYS_mkdir, 0x7fff, 0755, 0));
#endif
}

static void test_renames(void **state)
{
    (void)state;
    char text[64];
    snprintf(text, sizeof(text), "%ld 0xffffff9c 0x7fff\n", (long)SYS_renameat2);
    assert_true(intent_renames(text));
    snprintf(text, sizeof(text), "%ld 0xffffff9c 0x7fff\n", (long)SYS_unlinkat);
    assert_false(intent_renames(text) || intent_renames("running\n") || intent_renames(""));
    assert_int_equal(intent_is_rename(0), PROC_UNKNOWN);
    assert_int_equal(intent_is_rename((pid_t)syscall(SYS_gettid)), PROC_NO);
}

static void test_other_texts(void **state)
{
    (void)state;
    static const char *const texts[] = {"", "running\n", "-1 0x7ffc 0x0\n", "x", "0x", "\n"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        assert_false(intent_in_syscall(texts[i]));
    assert_int_equal(intent_is_change(0), PROC_UNKNOWN);
    assert_false(intent_is_change(5000100));                    /* no thread has that number */
    assert_false(intent_is_change((pid_t)syscall(SYS_gettid))); /* it reads */
}

static void test_running_thread(void **state)
{
    (void)state;
    atomic_int *steps =
        mmap(NULL, sizeof(*steps), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(steps != MAP_FAILED);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        for (atomic_store(steps, 1); atomic_load(steps) == 1;)
            continue;
        _exit(0);
    }
    while (atomic_load(steps) == 0)
        usleep(1000);
    enum proc_answer answers[] = {intent_is_change(child), intent_is_open(child),
                                  intent_is_rename(child)};
    atomic_store(steps, 2);
    assert_int_equal(waitpid(child, NULL, 0), child);
    munmap(steps, sizeof(*steps));
    for (size_t i = 0; i < ARRAY_COUNT(answers); i++)
        assert_int_equal(answers[i], PROC_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_calls),
        cmocka_unit_test(test_renames),
        cmocka_unit_test(test_other_texts),
        cmocka_unit_test(test_running_thread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
