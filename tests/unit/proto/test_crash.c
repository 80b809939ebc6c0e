/* Children that crash in several ways: what they log, and of which signal they die. */
#include "tests/test.h"

#include <link.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/crash.h"
#include "proto/base/log.h"

#define NO_INLINE __attribute__((noinline))

static char got[4096];
static void (*logger)(const char *line);
static int *volatile null_pointer;
static void (*volatile null_function)(void);
static volatile int counter;

static void log_plainly(const char *line)
{
    log_write(LOG_LEVEL_ERROR, true, line);
}

/* Runs fault in a child, and returns the signal of which that has died. Its log is in got. */
static int signal_after(void (*fault)(void))
{
    FILE *file = tmpfile();
    int status;
    assert_non_null(file);
    pid_t child = fork();
    if (child == 0) {
        /* cmocka and the sanitizers have handlers, which crash_catch would leave in place. */
        for (int number = 1; number < SIGRTMIN; number++)
            (void)signal(number, SIG_DFL);
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        dup2(fileno(file), STDERR_FILENO);
        crash_catch(logger);
        fault();
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    rewind(file);
    got[fread(got, 1, sizeof got - 1, file)] = '\0';
    fclose(file);
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
}

static void assert_logged(const char *text)
{
    if (!strstr(got, text))
        fail_msg("no \"%s\" in: %s", text, got);
}

static int read_base(struct dl_phdr_info *program, size_t size, void *ret)
{
    (void)size;
    *(uintptr_t *)ret = program->dlpi_addr;
    return 1;
}

/* The functions that fault are short. */
static void assert_stack_begins_in(void (*function)(void))
{
    uintptr_t base = 0;
    assert_logged("stack of the crash: 0x");
    dl_iterate_phdr(read_base, &base);
    uintptr_t address = base + strtoul(strstr(got, " 0x"), NULL, 16);
    assert_in_range(address, (uintptr_t)function, (uintptr_t)function + 256);
}

__attribute__((no_sanitize("undefined"))) NO_INLINE static void write_null(void)
{
    *null_pointer = 1;
}

NO_INLINE static void call_null(void)
{
    null_function();
    counter++; /* so that it is no tail call */
}

/* NOLINTNEXTLINE(misc-no-recursion) */
NO_INLINE static void recurse(void)
{
    if (!null_pointer)
        recurse();
    counter++;
}

static void run_in_thread(void *(*function)(void *))
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, function, NULL) == 0)
        pthread_join(thread, NULL);
}

static void *recurse_with_blocked_signals(void *context)
{
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    crash_prepare_thread();
    recurse();
    return context;
}

static void recurse_in_thread(void)
{
    run_in_thread(recurse_with_blocked_signals);
}

static int start(void **state)
{
    (void)state;
    logger = log_plainly;
    return 0;
}

static void a_null_pointer_is_the_first_frame(void **state)
{
    (void)state;
    assert_int_equal(signal_after(write_null), SIGSEGV);
    assert_logged("Z concordfs: version " PACKAGE_VERSION " crashed with SIGSEGV, please report");
    assert_stack_begins_in(write_null);
}

static void a_call_of_a_null_pointer_names_the_caller(void **state)
{
    (void)state;
    assert_int_equal(signal_after(call_null), SIGSEGV);
#if defined __x86_64__ || defined __aarch64__
    assert_stack_begins_in(call_null);
#endif
}

static void a_stack_overflow_is_reported(void **state)
{
    (void)state;
#ifdef __SANITIZE_THREAD__
    skip(); /* its own record of the calls overflows first */
#endif
    assert_int_equal(signal_after(recurse_in_thread), SIGSEGV);
    assert_stack_begins_in(recurse);
}

static int sent;

static void send_signal(void)
{
    kill(getpid(), sent);
}

static void a_signal_without_a_fault_ends_the_process_too(void **state)
{
    static const struct {
        int number;
        const char *name;
    } signals[] = {{SIGSEGV, "SIGSEGV,"},
                   {SIGBUS, "SIGBUS,"},
                   {SIGILL, "SIGILL,"},
                   {SIGFPE, "SIGFPE,"},
                   {SIGABRT, "SIGABRT,"}};
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++) {
        sent = signals[i].number;
        assert_int_equal(signal_after(send_signal), sent);
        assert_logged(signals[i].name);
        assert_logged("stack of the crash: ");
    }
}

/* The kernel reports an error of memory that nothing has touched yet in this way. */
static void send_fault_and_wait(void)
{
    siginfo_t info = {.si_signo = SIGBUS, .si_code = BUS_MCEERR_AO};
    if (syscall(SYS_rt_tgsigqueueinfo, getpid(), syscall(SYS_gettid), SIGBUS, &info) == 0)
        sleep(60);
}

static void a_fault_that_does_not_recur_ends_the_process_too(void **state)
{
    (void)state;
    assert_int_equal(signal_after(send_fault_and_wait), SIGBUS);
    assert_logged("SIGBUS,");
}

/* ---- a report that is disturbed ---- */

static void (*disturb)(void);

static void log_with_disturbance(const char *line)
{
    if (strstr(line, "crashed with"))
        disturb();
    log_plainly(line);
}

static void assert_survives(void (*disturbance)(void))
{
    logger = log_with_disturbance;
    disturb = disturbance;
    assert_int_equal(signal_after(abort), SIGABRT);
    assert_logged("stack of the crash: ");
}

static void wait_forever(void)
{
    for (;;)
        pause();
}

static void a_step_that_faults_or_waits_is_skipped(void **state)
{
    (void)state;
    assert_survives(write_null);
    assert_survives(wait_forever);
}

static void *write_null_in_thread(void *context)
{
    write_null();
    return context;
}

static void crash_another_thread(void)
{
    run_in_thread(write_null_in_thread);
}

static void a_second_crash_does_not_cut_the_report_short(void **state)
{
    (void)state;
    assert_survives(crash_another_thread);
    assert_null(strstr(got, "SIGSEGV"));
}

static void wait_without_signals(void)
{
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    wait_forever();
}

static void a_step_that_cannot_be_interrupted_is_killed(void **state)
{
    (void)state;
    logger = log_with_disturbance;
    disturb = wait_without_signals;
    assert_int_equal(signal_after(abort), SIGKILL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_null_pointer_is_the_first_frame, start),
        cmocka_unit_test_setup(a_call_of_a_null_pointer_names_the_caller, start),
        cmocka_unit_test_setup(a_stack_overflow_is_reported, start),
        cmocka_unit_test_setup(a_signal_without_a_fault_ends_the_process_too, start),
        cmocka_unit_test_setup(a_fault_that_does_not_recur_ends_the_process_too, start),
        cmocka_unit_test(a_step_that_faults_or_waits_is_skipped),
        cmocka_unit_test(a_second_crash_does_not_cut_the_report_short),
        cmocka_unit_test(a_step_that_cannot_be_interrupted_is_killed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
