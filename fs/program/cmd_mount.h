/* The commands of this folder: mount, umount, upgrade and conflicts. As cluster/command/cmd.h says
 * of commands; mount in the background returns in the parent once the mount serves, and in the
 * daemon when it ends. */
#ifndef FS_CMD_MOUNT_H
#define FS_CMD_MOUNT_H

int cmd_mount(int argc, char **argv);
int cmd_mount_helper(int argc, char **argv);    /* as mount.concordfs */
int cmd_umount(int argc, char **argv);
int cmd_upgrade(int argc, char **argv);
int cmd_conflicts(int argc, char **argv);

#endif
