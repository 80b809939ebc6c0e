#include "cluster/command/process/child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/client/patience.h"
#include "cluster/command/process/signals.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/bytes.h"
#include "proto/base/proc.h"

#define POLL_MS 100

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

static bool runs_in_session(pid_t id, struct proc_status *ret)
{
    return getsid(id) == getsid(0) && proc_read_status(id, ret) == PROC_YES && !ret->is_zombie;
}

/* A daemon is no step: it has left the session, or its parent has ended. */
struct steps {
    const struct child *child;
    struct buf ids; /* pid_t */
};

static bool is_known(const struct steps *steps, pid_t id)
{
    for (size_t at = 0; at < steps->ids.size; at += sizeof id)
        if (memcmp(steps->ids.data + at, &id, sizeof id) == 0)
            return true;
    return id && id == steps->child->pid;
}

/* Adds parents before their children, whose ids are lower after a wrap. */
static void add_step(void *context, pid_t id)
{
    struct steps *steps = context;
    struct proc_status status;
    if (is_known(steps, id) || !runs_in_session(id, &status))
        return;
    add_step(steps, status.parent);
    if (is_known(steps, status.parent))
        buf_append(&steps->ids, bytes_of(&id, sizeof id));
}

/* Notes the steps first, because nothing leads to a process after its parent has ended. The child
 * is stopped meanwhile, so that it starts no further one. */
static void signal_child(struct steps *steps, int number)
{
    (void)kill(steps->child->pid, SIGSTOP);
    (void)proc_each_process(add_step, steps);
    (void)kill(steps->child->pid, number);
    (void)kill(steps->child->pid, SIGCONT);
}

/* Also signals what the steps have started since. Returns false if none is left. 0 sends nothing. */
static bool signal_steps(struct steps *steps, int number)
{
    struct proc_status status;
    bool has_found = false;
    if (number)
        (void)proc_each_process(add_step, steps);
    const pid_t *ids = (const void *)steps->ids.data;
    for (size_t i = 0; i < steps->ids.size / sizeof *ids; i++) {
        if (!runs_in_session(ids[i], &status))
            continue;
        if (kill(ids[i], number) == 0)
            has_found = true;
        else if (errno == EPERM && number == SIGKILL)
            terminal_print_line(stderr, "concordfs: cannot end process %d of another user", ids[i]);
    }
    return has_found;
}

/* All are stopped meanwhile, or the reader of a pipe could take the end of its writer for that of
 * the data. Children continue first, because a parent such as sudo would copy their stop. */
static void end_steps(struct steps *steps, int number)
{
    (void)signal_steps(steps, SIGSTOP);
    (void)signal_steps(steps, number);
    const pid_t *ids = (const void *)steps->ids.data;
    for (size_t i = steps->ids.size / sizeof *ids; i > 0; i--)
        if (getsid(ids[i - 1]) == getsid(0))
            (void)kill(ids[i - 1], SIGCONT);
}

void child_end(struct child *child, int grace_ms)
{
    struct steps steps = {.child = child};
    signal_child(&steps, SIGTERM);
    int64_t until_ms = deadline_after_ms(grace_ms);
    while (!child_has_ended(child) && deadline_left_ms(until_ms))
        signals_wait(POLL_MS);
    if (child->pid)
        signal_child(&steps, SIGKILL);
    child_wait(child);
    end_steps(&steps, SIGTERM);
    until_ms = deadline_after_ms(grace_ms);
    while (signal_steps(&steps, 0) && deadline_left_ms(until_ms))
        signals_wait(POLL_MS);
    end_steps(&steps, SIGKILL);
    buf_release(&steps.ids);
}
