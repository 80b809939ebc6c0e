/* A daemon as the command of a container, where it is process 1.
 *
 * The container ends with that process, so the daemon must stay in the foreground. Process 1 also
 * inherits all orphans, and receives no signal for which it has no handler. So the daemon runs as
 * its child.
 */
#ifndef CLUSTER_INIT_PROCESS_H
#define CLUSTER_INIT_PROCESS_H

#include <stdbool.h>

/* Returns false unless this is process 1. Otherwise it returns true in a child, while process 1
 * reaps orphans, forwards SIGTERM and SIGINT, and exits with the child's status. If it cannot fork,
 * it exits with an error of command. Call it before opening files or starting threads. */
bool init_process_fork(const char *command);

#endif
