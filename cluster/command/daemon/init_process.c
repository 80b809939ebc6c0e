#include "cluster/command/daemon/init_process.h"

#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/command/cmd.h"

#define EXIT_SIGNALED 128

/* Passes signals on to daemon and reaps all children. Returns the daemon's exit status. */
static int reap(pid_t daemon, const sigset_t *signals)
{
    for (;;) {
        int status, number = sigwaitinfo(signals, NULL);
        if (number > 0 && number != SIGCHLD)
            (void)kill(daemon, number);
        for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
            if (ended == daemon)
                return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNALED + WTERMSIG(status);
    }
}

bool init_process_fork(const char *command)
{
    sigset_t signals, before;
    struct err err;
    if (getpid() != 1)
        return false;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    (void)signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &signals, &before);
    pid_t daemon = fork();
    if (daemon < 0)
        _exit(cmd_fail(command, err_set_errno(&err, errno, "start the daemon"), &err));
    if (daemon > 0)
        _exit(reap(daemon, &signals));
    sigprocmask(SIG_SETMASK, &before, NULL);
    return true;
}
