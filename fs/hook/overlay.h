/* Shows a command other files at the mount point than all other processes see.
 *
 * The daemon runs its own program as "OVERLAY_PROGRAM KIND MOUNTPOINT PROGRAM ARGUMENT..", with a
 * detached mount at OVERLAY_FD. A thread could not do this: it has to look up paths in the daemon's
 * own mount, and a killed daemon would then never end.
 */
#ifndef FS_HOOK_OVERLAY_H
#define FS_HOOK_OVERLAY_H

#define OVERLAY_PROGRAM "concordfs-check"
#define OVERLAY_FD 4

enum overlay_kind {
    OVERLAY_TREE,  /* the mount has all files, and hides the others */
    OVERLAY_LAYER, /* it has changes, as a layer of overlayfs does; the result is read-only */
};

/* Returns KIND. */
const char *overlay_kind_name(enum overlay_kind kind);

/* Enters a private mount namespace, in which the detached mount covers the mount point and its bind
 * mounts. Mounts below the mount point stay visible if their folders still exist. Then executes
 * command. Returns an exit status only after a failure, which it prints. */
int overlay_run(const char *kind, const char *mountpoint, char **command);

#endif
