/* Thread groups, on the processes of this test. */
#include "tests/test.h"

#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/tree/process.h"
#include "proto/author.h"

static void *thread_id(void *argument)
{
    *(pid_t *)argument = (pid_t)syscall(SYS_gettid);
    assert_int_equal(process_of(process_system(), *(pid_t *)argument), getpid());
    assert_true(process_has(process_system(), getpid(), *(pid_t *)argument));
    return NULL;
}

static void test_threads_belong_to_their_group(void **state)
{
    (void)state;
    pthread_t thread;
    pid_t id = 0;
    assert_int_equal(pthread_create(&thread, NULL, thread_id, &id), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_not_equal(id, getpid());
    assert_int_equal(process_of(process_system(), getpid()), getpid());
    assert_true(process_start(getpid()) > 0);
    assert_true(process_has(process_system(), getpid(), 0));
}

static void test_a_child_is_another_process(void **state)
{
    (void)state;
    int door[2];
    assert_int_equal(pipe(door), 0);
    pid_t child = fork();
    if (child == 0) {
        char byte;
        close(door[1]);
        _exit(read(door[0], &byte, 1) < 0);
    }
    close(door[0]);
    struct process_door *system = process_system();
    assert_int_equal(process_of(system, child), child);
    assert_false(process_has(system, getpid(), child));
    assert_false(process_has(system, child, getpid()));
    assert_int_equal(system->parent_of(system, child), getpid());
    assert_true(system->is_fork(system, child));
    assert_false(system->is_fork(system, getpid()));

    close(door[1]);
    siginfo_t info;
    assert_int_equal(waitid(P_PID, (id_t)child, &info, WEXITED | WNOWAIT), 0);
    assert_true(system->parent_of(system, child) < 0);          /* a zombie has closed its files */
    assert_int_equal(process_start(child), 0);
    assert_int_equal(waitpid(child, NULL, 0), child);
    assert_true(system->parent_of(system, child) < 0);
    assert_false(process_has(system, getpid(), child));
}

static void test_what_is_not_known(void **state)
{
    (void)state;
    assert_int_equal(process_of(process_system(), 0), 0);
    assert_true(process_has(process_system(), 0, getpid()));
}

static void *author_of_thread(void *argument)
{
    prctl(PR_SET_NAME, "worker");
    *(struct author *)argument = process_author((pid_t)syscall(SYS_gettid), 7, true);
    return NULL;
}

/* Also once the files of a process are kept open, a new name is noticed, and so is its end. */
static void test_authors(void **state)
{
    (void)state;
    for (uid_t i = 0; i < 20; i++) {
        const char *name = i / 5 % 2 ? "after-exec" : "shell";
        assert_int_equal(prctl(PR_SET_NAME, name), 0);
        struct author author = process_author(getpid(), i, true);
        assert_string_equal(author.program, name);
        assert_int_equal(author.uid, i);
        assert_int_equal(author.login_uid, author_of_process(getpid(), i).login_uid);
    }
    pthread_t thread;
    struct author author;
    assert_int_equal(pthread_create(&thread, NULL, author_of_thread, &author), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_string_equal(author.program, "after-exec");
    assert_int_equal(author.process, getpid());
    assert_int_equal(author.role, AUTHOR_PROGRAM);

    pid_t child = fork();
    while (child == 0)
        pause();
    for (int i = 0; i < 5; i++)
        assert_string_equal(process_author(child, 7, true).program, "after-exec");
    assert_int_equal(kill(child, SIGKILL), 0);
    assert_int_equal(waitpid(child, NULL, 0), child);
    author = process_author(child, 7, true);
    assert_string_equal(author.program, "");
    assert_true(author.has_uid);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_threads_belong_to_their_group),
        cmocka_unit_test(test_a_child_is_another_process),
        cmocka_unit_test(test_what_is_not_known),
        cmocka_unit_test(test_authors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
