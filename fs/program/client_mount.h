/* The daemon of a client mount: a client (client_core.h) with a read-only filesystem.
 *
 * With a copy it mounts at once, whatever the state of the source. Without one it mounts when the
 * first copy is complete and --check has accepted it, and fails if the source cannot be reached.
 */
#ifndef FS_PROGRAM_CLIENT_MOUNT_H
#define FS_PROGRAM_CLIENT_MOUNT_H

#include "fs/program/mount_arguments.h"

/* Checks the data folder, and runs the daemon as daemon_run does. Returns the exit status. Both
 * paths are absolute. invitation may be empty. */
int client_mount_start(struct mount_arguments *arguments, const char *mountpoint,
                       const char *data_path, struct bytes invitation);

#endif
