/* The daemon of "concordfs sync": a client (client_core.h) that feeds fs/sync/engine.h.
 *
 * It is ready when the accepted files are installed, whatever the state of the source. If that
 * fails, a first start ends; a later one is ready with a warning, and keeps trying.
 */
#ifndef FS_PROGRAM_SYNC_CLIENT_H
#define FS_PROGRAM_SYNC_CLIENT_H

#include "fs/program/mount_arguments.h"
#include "fs/program/sync_target.h"

/* Checks the data folder, and runs the daemon as daemon_run does. Returns the exit status.
 * invitation may be empty. */
int sync_client_start(struct mount_arguments *arguments, struct sync_target *target,
                      struct bytes invitation);

#endif
