#include "cluster/command/child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/command/signals.h"
#include "cluster/command/terminal.h"

_Noreturn static void become(char *const *argv, char *const *environment, int input, pid_t parent)
{
    signals_restore();
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent)
        _exit(127); /* the parent ended before prctl, so no signal would come */
    if (input >= 0)
        (void)dup2(input, STDIN_FILENO);
    for (; environment && *environment; environment++)
        (void)putenv(*environment);
    execvp(argv[0], argv);
    terminal_print_line(stderr, "concordfs: cannot run \"%s\": %s", argv[0], strerror(errno));
    _exit(127);
}

bool child_start(struct child *child, char *const *argv, char *const *environment, int input)
{
    pid_t self = getpid();
    (void)fflush(NULL);
    child->pid = fork();
    if (child->pid == 0)
        become(argv, environment, input, self);
    if (child->pid > 0)
        return true;
    child->pid = 0;
    return false;
}

static void note(struct child *child, int status)
{
    child->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    child->pid = 0;
}

bool child_has_ended(struct child *child)
{
    int status;
    if (child->pid && waitpid(child->pid, &status, WNOHANG) == child->pid)
        note(child, status);
    return !child->pid;
}

void child_wait(struct child *child)
{
    int status;
    while (child->pid)
        if (waitpid(child->pid, &status, 0) == child->pid)
            note(child, status);
}
