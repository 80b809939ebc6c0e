/* Mounting where a mount stands whose daemon died, so that the folder below is never visible: a
 * program that saves in between gets ENOTCONN, and no file lands where no mount shows it.
 *
 *     folder <- dead               "<-": is covered by
 *     folder <- new <- dead        move_mount(2) puts the new mount beneath the dead one: Linux 6.5
 *     folder <- new                the dead one is taken away
 *
 * An older kernel gets the new mount on top: folder <- dead <- new. Taking the dead one away would
 * take the new one along, so it stays until the new one is unmounted.
 */
#ifndef FS_REMOUNT_H
#define FS_REMOUNT_H

#include <stdbool.h>

/* Whether the daemon of the mount at path has died. */
bool remount_is_dead(const char *path);

/* Replaces the dead mount at mountpoint, an absolute path. do_mount(context) mounts there and
 * returns 0 if it did. It runs on another thread, in a mount namespace where the dead mount is
 * gone. False: it failed, or the system refuses (no CAP_SYS_ADMIN, Linux before 5.2); the dead
 * mount is still there. */
bool remount_over_dead(const char *mountpoint, int (*do_mount)(void *context), void *context);

#endif
