/* The daemon of a member's mount: a member and a filesystem on its kv, in one process. */
#ifndef FS_PROGRAM_MEMBER_MOUNT_H
#define FS_PROGRAM_MEMBER_MOUNT_H

#include "fs/program/mount_arguments.h"

/* Checks the data folder, and runs the daemon as daemon_run does. Returns the exit status. Both
 * paths are absolute. joined is the text that --join names; empty: it was not read. */
int member_mount_start(struct mount_arguments *arguments, const char *mountpoint,
                       const char *data_path, struct bytes joined);

#endif
