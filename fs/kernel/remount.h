/* Replaces a mount whose daemon has died, without ever exposing the underlying folder. A program
 * that saves a file in the meantime gets ENOTCONN, so no file is written where a mount would hide
 * it.
 *
 *     folder <- dead               "<-": is covered by
 *     folder <- new <- dead        move_mount(2) puts the new mount beneath the dead one: Linux 6.5
 *     folder <- new                the dead mount is detached
 *
 * On older kernels the new mount is placed on top: folder <- dead <- new. Detaching the dead mount
 * would also detach the new one, so it remains until the new one is unmounted.
 */
#ifndef FS_REMOUNT_H
#define FS_REMOUNT_H

#include <stdbool.h>
#include <sys/types.h>

/* Whether the daemon of the mount at path has died. */
bool remount_is_dead(const char *path);

/* Makes the mount at mountpoint a dead one without unmounting it: all its requests fail, including
 * those that are waiting. device is its minor number. Returns false if the system refuses. */
bool remount_abort(const char *mountpoint, unsigned device);

/* Remounts the filesystem with this device, at mountpoint, without changing an option. The kernel
 * then forgets every name and node that is not in use, as when it is short of memory. Waits for the
 * mount. Returns 0 or an errno: it needs CAP_SYS_ADMIN and Linux 5.2. */
int remount_unchanged(const char *mountpoint, dev_t device);

/* Replaces the dead mount at mountpoint, an absolute path. do_mount(context) mounts there and
 * returns 0 if it did. It runs on another thread, in a mount namespace where the dead mount is
 * gone. False: it failed, or the system refuses (no CAP_SYS_ADMIN, Linux before 5.2); the dead
 * mount is still there. */
bool remount_over_dead(const char *mountpoint, int (*do_mount)(void *context), void *context);

/* ---- detached mounts; these need CAP_SYS_ADMIN and Linux 5.2 ---- */

/* Has do_mount(context) mount at mountpoint as above, and returns a descriptor of that mount, which
 * no path leads to, or -1. */
int remount_detached(const char *mountpoint, int (*do_mount)(void *context), void *context);
/* Gives the thread its own mount namespace, from which nothing spreads to others. It still receives
 * their mounts, such as those of an automounter. */
bool remount_enter_namespace(void);
/* Returns a detached bind mount of path, with the mounts below it, or -1. */
int remount_clone(const char *path);
/* Takes tree. A failure sets errno. */
bool remount_attach(int tree, const char *mountpoint);

#endif
