/* Shows a command other files at the mount point than all other processes see.
 *
 * The daemon runs its own program as "OVERLAY_PROGRAM MOUNTPOINT PROGRAM ARGUMENT..", with a
 * detached mount at OVERLAY_FD. A thread could not do this: it has to look up paths in the daemon's
 * own mount, and a killed daemon would then never end.
 */
#ifndef FS_HOOK_OVERLAY_H
#define FS_HOOK_OVERLAY_H

#define OVERLAY_PROGRAM "concordfs-check"
#define OVERLAY_FD 4

/* Enters a private mount namespace, in which the detached mount covers the mount point and its bind
 * mounts. Mounts below the mount point stay visible if their folders still exist. Then executes
 * command. Returns an exit status only after a failure, which it prints. */
int overlay_run(const char *mountpoint, char **command);

#endif
