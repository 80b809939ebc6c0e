/* A daemon's side of restarts: its link to the keeper, and taking over from the previous daemon.
 * For mount.c and mount_upgrade.c. Loop thread only. */
#ifndef FS_PROGRAM_MOUNT_RESTART_H
#define FS_PROGRAM_MOUNT_RESTART_H

#include "fs/program/mount.h"

/* Prepares a daemon that follows another one, before it opens the data folder. */
void mount_restart_begin(struct mount *mount);
/* Loads the table into mount->fs, and takes the connection. */
enum err_code mount_restart_resume(struct mount *mount, const struct kernel_options *options,
                                   struct err *err) MUST_USE;
/* Takes the requests that the previous daemon has left, and makes this one restartable if it has
 * a keeper. Call it when the mount begins to serve. */
void mount_restart_serve(struct mount *mount);
/* Brings the table up to date with token, and fills the HANDOVER_MOUNT_FDS. Errors: IO. */
enum err_code mount_restart_prepare(struct mount *mount, uint64_t token, struct err *err) MUST_USE;
/* Closes these again, and the table too if there is no keeper to use it. */
void mount_restart_unprepare(struct mount *mount);
/* Tells the keeper that no daemon is to follow. Can be repeated. */
void mount_restart_end(struct mount *mount);

#endif
