#include "proto/base/crash.h"

#include <link.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include <unwind.h>

#include "proto/base/check.h"

#ifndef sigev_notify_thread_id
#define sigev_notify_thread_id _sigev_un._tid
#endif

enum { STEP_S = 2, KILL_S = 10 };
enum { LOG_HEADING = 1, UNWIND, LOG_FRAMES };

static const char *const names[] = {
    [SIGSEGV] = "SEGV", [SIGBUS] = "BUS", [SIGILL] = "ILL", [SIGFPE] = "FPE", [SIGABRT] = "ABRT"};
static sigset_t signals;
static void (*log_line)(const char *line);
static char frames[1024] = "stack of the crash:";

/* Appends an address as an offset within the program, or as LIBRARY+OFFSET, if object has it. */
static int append_address(struct dl_phdr_info *object, size_t size, void *address)
{
    size_t offset = *(uintptr_t *)address - object->dlpi_addr;
    const ElfW(Phdr) *parts = object->dlpi_phdr;
    const char *slash = strrchr(object->dlpi_name, '/');
    const char *name = slash ? slash + 1 : object->dlpi_name;
    size = strlen(frames);
    for (size_t i = 0; i < object->dlpi_phnum; i++)
        if (parts[i].p_type == PT_LOAD && offset - parts[i].p_vaddr < parts[i].p_memsz)
            return snprintf(frames + size, sizeof frames - size, " %.40s%s%#zx", name,
                            *name ? "+" : "", offset);
    return 0;
}

/* Skips the frames of the handler. They end at the one that the signal has interrupted. In all
 * others, the address is that of the instruction after a call, which may belong to another line. */
static _Unwind_Reason_Code append_frame(struct _Unwind_Context *frame, void *has_begun)
{
    int is_interrupted = 0;
    uintptr_t address = _Unwind_GetIPInfo(frame, &is_interrupted);
    address -= !is_interrupted;
    *(bool *)has_begun |= is_interrupted;
    if (*(bool *)has_begun)
        (void)dl_iterate_phdr(append_address, &address);
    return strlen(frames) < sizeof frames - 64 ? _URC_NO_REASON : _URC_END_OF_STACK;
}

/* After a call through a bad pointer, the unwinder would find no code, so it begins at the call. */
static void unwind(const siginfo_t *info, mcontext_t *machine)
{
#if defined __x86_64__
    if (info->si_signo == SIGSEGV && machine->gregs[REG_RIP] == (greg_t)info->si_addr) {
        /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
        machine->gregs[REG_RIP] = *(greg_t *)machine->gregs[REG_RSP] - 1;
        machine->gregs[REG_RSP] += 8;
    }
#elif defined __aarch64__
    if (info->si_signo == SIGSEGV && machine->pc == (uintptr_t)info->si_addr)
        machine->pc = machine->regs[30] - 4;
#endif
    (void)info, (void)machine, (void)_Unwind_Backtrace(append_frame, &(bool){false});
}

/* Sends a signal to this thread every few seconds. Returns the timer, or -1. Older versions of
 * timer_create(3) allocate. */
static int start_timer(int number, time_t seconds)
{
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = number};
    int timer = -1;
    event.sigev_notify_thread_id = (pid_t)syscall(SYS_gettid);
    if (syscall(SYS_timer_create, CLOCK_MONOTONIC, &event, &timer) == 0)
        syscall(SYS_timer_settime, timer, 0, &(struct itimerspec){{seconds, 0}, {seconds, 0}},
                NULL);
    return timer;
}

void crash_handle(int number, siginfo_t *info, void *context)
{
    static _Atomic long reporter;
    static sigjmp_buf next_step;
    static volatile int step;
    long self = syscall(SYS_gettid);
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    if (reporter == self) /* a fault in a step of the report, or the step's timer */
        siglongjmp(next_step, 1);
    while (!atomic_compare_exchange_strong(&reporter, &(long){0}, self))
        pause(); /* until the thread that has crashed first ends the process */
    mcontext_t *machine = &((ucontext_t *)context)->uc_mcontext, original = *machine;
    const int step_timer = start_timer(number, STEP_S), kill_timer = start_timer(SIGKILL, KILL_S);
    char heading[96];
    snprintf(heading, sizeof heading,
             "version " PACKAGE_VERSION " crashed with SIG%s, please report it", names[number]);
    (void)sigsetjmp(next_step, 1);
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    while (log_line && kill_timer >= 0 && ++step <= LOG_FRAMES)
        if (step == UNWIND)
            unwind(info, machine);
        else
            log_line(step == LOG_HEADING ? heading : frames);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    syscall(SYS_timer_delete, kill_timer); /* it would cut the core dump short */
    *machine = original;
    (void)signal(number, SIG_DFL);
    /* A fault recurs when this returns, so that the kernel logs it. If not, the timer is left. */
    if (info->si_code <= 0 || step_timer < 0)
        (void)raise(number);
}

void crash_prepare_thread(void)
{
    static _Thread_local char stack[32 * 1024];
    stack_t old;
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    if (sigaltstack(NULL, &old) == 0 && old.ss_flags == SS_DISABLE) /* sanitizers have their own */
        sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
}

void crash_catch(void (*log)(const char *line))
{
    struct sigaction old, own = {.sa_sigaction = crash_handle, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    /* The first uses of the unwinder, and of gmtime_r in the log, can allocate. */
    (void)_Unwind_Backtrace(append_frame, &(bool){false});
    tzset();
    log_line = log;
    for (int i = 1; i < (int)ARRAY_COUNT(names); i++)
        if (names[i] && sigaddset(&signals, i) == 0 && sigaction(i, NULL, &old) == 0 &&
            old.sa_handler == SIG_DFL)
            sigaction(i, &own, NULL);
    crash_prepare_thread();
}
