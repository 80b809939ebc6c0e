/* A child process that a command runs for each watch event, or while it holds a lock. */
#ifndef CLUSTER_CHILD_H
#define CLUSTER_CHILD_H

#include <stdbool.h>
#include <sys/types.h>

struct child {
    pid_t pid;  /* 0: none runs */
    int status; /* how it has ended, as a shell says it: 128 + signal for one that was killed */
};

/* Starts argv with the variables "NAME=VALUE" of environment (NULL behind the last) beside this
 * process's own. input: its standard input; -1: that of this process. It ends when this process
 * does. False: there is no process for it; errno. A program that cannot be run ends with 127, after
 * a sentence. */
bool child_start(struct child *child, char *const *argv, char *const *environment, int input);
/* True once it has ended; does not wait. */
bool child_has_ended(struct child *child);
/* Waits for its end. */
void child_wait(struct child *child);

#endif
