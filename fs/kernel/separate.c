#include "fs/kernel/separate.h"

#include <sched.h>
#include <stdbool.h>
#include <sys/syscall.h>
#include <unistd.h>

#if defined(SYS_pidfd_getfd) && defined(SYS_close_range)

static _Thread_local int process = -1; /* a pidfd, in a thread that is separate */

static int open_process(void)
{
    return (int)syscall(SYS_pidfd_open, getpid(), 0);
}

/* Tries all three system calls, so that the table is not unshared unless they work. */
static bool can_borrow(int fd)
{
    int own = open_process();
    int copy = own >= 0 ? (int)syscall(SYS_pidfd_getfd, own, fd, 0) : -1;
    bool is_possible = copy >= 0 && syscall(SYS_close_range, copy, copy, 0) == 0;
    if (copy >= 0 && !is_possible)
        close(copy);
    if (own >= 0)
        close(own);
    return is_possible;
}

void separate_thread(int kept_fd)
{
    if (!can_borrow(kept_fd) || unshare(CLONE_FILES) != 0)
        return;
    if (kept_fd > STDERR_FILENO + 1)
        (void)syscall(SYS_close_range, STDERR_FILENO + 1, kept_fd - 1, 0);
    (void)syscall(SYS_close_range, kept_fd + 1, ~0U, 0);
    process = open_process();
}

int separate_borrow(int fd)
{
    return process < 0 ? fd : (int)syscall(SYS_pidfd_getfd, process, fd, 0);
}

void separate_return(int borrowed)
{
    if (process >= 0 && borrowed >= 0)
        close(borrowed);
}

#else

void separate_thread(int kept_fd)
{
    (void)kept_fd;
}

int separate_borrow(int fd)
{
    return fd;
}

void separate_return(int borrowed)
{
    (void)borrowed;
}

#endif
