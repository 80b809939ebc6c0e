/* Notices lost mounts below a mount point. The kernel detaches a mount when another host removes
 * or replaces its folder, and it stays away when the folder returns. A mount that goes without such
 * a change was unmounted on purpose.
 *
 * Their list outlasts the daemon, so those that it has lost, or that went with it, stay lost. */
#ifndef FS_PROGRAM_INNER_MOUNTS_H
#define FS_PROGRAM_INNER_MOUNTS_H

#include "proto/host_report.h"

/* Zero it first. */
struct inner_mounts {
    struct inner_mount *first;
    char problem[HOST_REPORT_TEXT_SIZE];
};

/* Reads the mount table. A mount is no longer lost when its path has a mount again. */
void inner_mounts_update(struct inner_mounts *mounts, const char *mountpoint, struct bytes prefix);
/* Notes that the name at key was removed or replaced. */
void inner_mounts_endanger(struct inner_mounts *mounts, struct bytes key);
/* Appends the names of all mounts below the mount point, one per line. */
void inner_mounts_format(const struct inner_mounts *mounts, const char *mountpoint,
                         struct buf *ret);
/* Adds the mounts of such a text, as lost ones. */
void inner_mounts_parse(struct inner_mounts *mounts, const char *mountpoint, struct bytes text);
/* Forgets those that are not lost, when the mount point was unmounted on purpose. */
void inner_mounts_forget_mounted(struct inner_mounts *mounts);
/* Returns a text that names a lost mount, or NULL. It is valid until the next call. */
const char *inner_mounts_problem(struct inner_mounts *mounts);
/* Returns false if none is lost. */
bool inner_mounts_forget_lost(struct inner_mounts *mounts);
void inner_mounts_release(struct inner_mounts *mounts);

#endif
