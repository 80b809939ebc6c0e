/* The commands of "concordfs host" that act on a mount of this host. dir is a folder of the mount,
 * its data folder, or NULL as in client_find. They return the exit status. */
#ifndef CLUSTER_COMMAND_FLEET_HOST_LOCAL_H
#define CLUSTER_COMMAND_FLEET_HOST_LOCAL_H

#include <stdbool.h>

/* Lets a client replace its copy with the state of its source: now, or at its next start. */
int host_adopt_mount(const char *dir);
/* Runs a mount's --on-change command again, if it has failed or if forces is set. */
int host_retry_mount(const char *dir, bool forces);

#endif
