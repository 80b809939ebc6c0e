/* The daemon of "concordfs sync": a client (client_core.h) with fs/host/sync_output.h. */
#ifndef FS_PROGRAM_SYNC_CLIENT_H
#define FS_PROGRAM_SYNC_CLIENT_H

#include "fs/program/mount_arguments.h"
#include "fs/program/sync_target.h"

/* Checks the data folder, and runs the daemon as daemon_run does. Returns the exit status.
 * invitation may be empty. */
int sync_client_start(struct mount_arguments *arguments, struct sync_target *target,
                      struct bytes invitation);

#endif
