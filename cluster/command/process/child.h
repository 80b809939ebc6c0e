/* Runs another program as a child process: the COMMAND of "watch" and "lock", the check of
 * "publish", and the pager. */
#ifndef CLUSTER_CHILD_H
#define CLUSTER_CHILD_H

#include <stdbool.h>
#include <sys/types.h>

struct child {
    pid_t pid;  /* 0: it has not started, or has ended */
    int status; /* as in a shell: the exit status, or 128 + the signal that killed it */
};

/* Starts argv, whose program is searched in PATH. The child gets SIGTERM when this process ends.
 *
 * environment is a NULL-terminated list of "NAME=VALUE" that is added to the variables of this
 * process; it may be NULL. input becomes the child's standard input; with -1, it inherits that.
 *
 * Returns false, with errno set, if fork fails. If the program cannot be run, it still returns
 * true: the child prints an error message and exits with status 127. */
bool child_start(struct child *child, char *const *argv, char *const *environment, int input);
/* Returns true if no child runs any more, and then status is set. Does not wait. */
bool child_has_ended(struct child *child);
/* Waits until the child has ended, and sets status. Returns at once if none runs. */
void child_wait(struct child *child);
/* Sends SIGTERM to the child, and SIGKILL after grace_ms. Then does the same to the steps that it
 * has left: its descendants in this session, as far as /proc shows them. They come second, because
 * the child may pass the signal on, or need them to clean up. */
void child_end(struct child *child, int grace_ms);

#endif
