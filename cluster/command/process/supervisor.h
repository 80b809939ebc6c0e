/* Reports the state of a daemon to the service manager that started it. Main thread only.
 *
 * Most failures have exit status 1, and scripts rely on that. A service manager must know more: it
 * restarts a member after a crash or a transient failure, but not after one that only an operator
 * can correct. It sets CONCORDFS_SUPERVISED=1 to get a status of their own for those.
 */
#ifndef CLUSTER_SUPERVISOR_H
#define CLUSTER_SUPERVISOR_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/err.h"

#define SUPERVISOR_PERMANENT 78 /* EX_CONFIG of sysexits.h; the units of contrib/debian name it */

/* Returns true if the process is supervised. */
bool supervisor_is_present(void);

/* Reports to NOTIFY_SOCKET that this process serves (sd_notify(3)). Does so only if it is
 * supervised: a command in the script of another service inherits that service's socket.
 * main_process is the one whose end is the end of the service. */
void supervisor_ready(pid_t main_process);

/* Returns the exit status of a daemon that ends with code: SUPERVISOR_PERMANENT if it is supervised
 * and another start would fail in the same way, otherwise status. */
int supervisor_status(enum err_code code, int status);

#endif
