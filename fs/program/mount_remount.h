/* "mount -o remount". ro, noexec and sync can change. Any other option must have its present value,
 * and keeps that if it is not named.
 *
 * The command has the daemon check the options, sets the flags of the kernel's mount, and has the
 * daemon apply the options. If that fails, it restores the flags.
 *
 * The next daemon gets the first command line, so the changes are also in DATA/remounted, a
 * textfile.h with mount options. They last until the mount ends.
 */
#ifndef FS_PROGRAM_MOUNT_REMOUNT_H
#define FS_PROGRAM_MOUNT_REMOUNT_H

#include "fs/program/mount.h"
#include "fs/program/mount_arguments.h"

/* The command (cmd_remount.c). Returns its exit status. */
int cmd_remount(const struct mount_arguments *arguments);

/* The daemon's side. Loop thread only. */

/* Answers SOCKET_MOUNT_REMOUNT with the flags of mount(2) before and after, as two numbers. Errors:
 * CONFLICT an option cannot change; BUSY; NO_SPACE, IO. Nothing has changed then. */
enum err_code mount_remount(struct mount *mount, const struct socket_mount *request,
                            struct buf *ret, struct err *err) MUST_USE;
/* Applies the changes of earlier daemons to mount->options. Precedes fs_open. */
void mount_remount_recall(struct mount *mount);
/* Forgets them, at the end of a mount and at the start of another one. */
void mount_remount_forget(const struct mount *mount);

#endif
