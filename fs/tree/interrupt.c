#include "fs/tree/interrupt.h"

#include <signal.h>

bool interrupt_in_status(const struct proc_status *status, bool handled_counts)
{
    uint64_t stopping = proc_signal_bit(SIGKILL) | proc_signal_bit(SIGINT) | proc_signal_bit(SIGTERM) |
                        proc_signal_bit(SIGQUIT) | proc_signal_bit(SIGHUP) | proc_signal_bit(SIGALRM);
    uint64_t blocked = status->blocked & ~proc_signal_bit(SIGKILL);
    uint64_t handled = handled_counts ? 0 : status->caught;
    return (status->pending | status->shared_pending) & stopping & ~blocked & ~handled;
}

bool interrupt_means_stop(pid_t tid, bool handled_counts)
{
    struct proc_status status;
    return proc_read_status(tid, &status) != PROC_YES || interrupt_in_status(&status, handled_counts);
}
