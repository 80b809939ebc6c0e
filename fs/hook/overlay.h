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

/* What the mount of an OVERLAY_LAYER contains. */
#define OVERLAY_CHANGES                                                                            \
    "changes"                   /* the upper layer of an overlayfs; it takes the command's writes */
#define OVERLAY_EXEMPT "exempt" /* relative paths that are not covered, each with a NUL */

enum overlay_kind {
    OVERLAY_TREE,  /* the mount has all files, and hides the others */
    OVERLAY_LAYER, /* it has changes, which are merged with the others */
};

/* Returns KIND. */
const char *overlay_kind_name(enum overlay_kind kind);

/* Returns the folder that an OVERLAY_LAYER for the absolute directory covers, without links, or
 * NULL with errno. The caller frees it. If directory is missing, that is its parent, and
 * *ret_missing becomes its name. */
char *overlay_find_covered(const char *directory, const char **ret_missing);

/* Enters a private mount namespace, in which the detached mount covers the mount point and its bind
 * mounts. Mounts below the mount point stay visible if their folders still exist. Then executes
 * command. Returns an exit status only after a failure, which it prints. */
int overlay_run(const char *kind, const char *mountpoint, char **command);

#endif
