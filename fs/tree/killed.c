#include "fs/tree/killed.h"

#include <signal.h>
#include <sys/wait.h>

#include "proto/base/check.h"

static bool is_forcible(int signal_number)
{
    static const int signals[] = {SIGKILL, SIGQUIT, SIGILL,  SIGTRAP, SIGABRT, SIGBUS,
                                  SIGFPE,  SIGSEGV, SIGXCPU, SIGXFSZ, SIGSYS};
    for (size_t i = 0; i < ARRAY_COUNT(signals); i++)
        if (signals[i] == signal_number)
            return true;
    return false;
}

/* A signal that ends a process without a core usually stays pending. */
static bool has_ordinary_signal(const struct proc_status *status)
{
    uint64_t ordinary = proc_signal_bit(SIGTERM) | proc_signal_bit(SIGINT) |
                        proc_signal_bit(SIGHUP) | proc_signal_bit(SIGPIPE) |
                        proc_signal_bit(SIGALRM) | proc_signal_bit(SIGUSR1) |
                        proc_signal_bit(SIGUSR2);
    return (status->pending | status->shared_pending) & ordinary &
           ~(status->caught | status->blocked);
}

/* Decides whether a signal is forcible when /proc hides the exit status. own describes a thread
 * that the signal is ending. A signal that is neither a core dump nor still pending counts, unless
 * exit(3) in another thread may have sent it. Threads that have ended still count in the page
 * faults of the process, so equal counts mean that there never was another. */
static enum proc_answer infer_from_flags(const struct proc_status *status,
                                         const struct proc_stat *own)
{
    struct proc_stat process;
    if (proc_read_stat(status->group, &process) != PROC_YES)
        return PROC_UNKNOWN;
    if ((own->flags | process.flags) & PROC_FLAG_DUMPED)
        return PROC_YES;
    if (has_ordinary_signal(status))
        return PROC_NO;
    bool was_only_thread = process.threads == 1 && process.faults == own->faults;
    return was_only_thread ? PROC_YES : PROC_UNKNOWN;
}

enum proc_answer thread_is_killed(pid_t thread)
{
    struct proc_status status;
    struct proc_stat own;
    enum proc_answer answer = proc_read_status(thread, &status);
    if (answer != PROC_YES || status.shared_pending & proc_signal_bit(SIGKILL))
        return answer;
    answer = status.is_exiting ? proc_read_thread_stat(thread, &own) : PROC_NO;
    if (answer != PROC_YES)
        return answer;
    if (own.wait_status || !(own.flags & PROC_FLAG_SIGNALED))
        return proc_answer_of(WIFSIGNALED(own.wait_status) &&
                              is_forcible(WTERMSIG(own.wait_status)));
    return infer_from_flags(&status, &own);
}

enum proc_answer thread_is_terminated(pid_t thread)
{
    struct proc_status status;
    struct proc_stat own;
    enum proc_answer answer = proc_read_thread_stat(thread, &own);
    if (answer != PROC_YES)
        return answer;
    if (own.wait_status || !(own.flags & PROC_FLAG_SIGNALED))
        return proc_answer_of(WIFSIGNALED(own.wait_status));
    bool is_pending = proc_read_status(thread, &status) == PROC_YES && has_ordinary_signal(&status);
    return is_pending ? PROC_YES : PROC_UNKNOWN;
}

enum proc_answer thread_is_ending(pid_t thread)
{
    struct proc_status status;
    enum proc_answer answer = proc_read_status(thread, &status);
    if (answer != PROC_YES)
        return answer;
    return proc_answer_of(status.is_exiting || has_ordinary_signal(&status) ||
                          (status.pending | status.shared_pending) & proc_signal_bit(SIGKILL));
}
