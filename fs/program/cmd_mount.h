/* The commands of this folder: mount, sync, umount, upgrade, conflicts and snapshot. As cluster/command/cmd.h says
 * of commands; mount in the background returns in the parent once the mount serves, and in the
 * daemon when it ends. */
#ifndef FS_CMD_MOUNT_H
#define FS_CMD_MOUNT_H

#include "cluster/command/cmd.h"

extern const struct command cmd_mount, cmd_sync, cmd_umount, cmd_upgrade, cmd_conflicts, cmd_snapshot;
extern const struct command cmd_mount_helper;   /* as mount.concordfs */

/* Runs both mount commands. state is a struct mount_arguments, which it releases. */
int cmd_mount_run(void *state, struct command_line *line);
/* The same for sync. */
int cmd_sync_run(void *state, struct command_line *line);

#endif
