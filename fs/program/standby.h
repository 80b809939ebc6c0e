/* Lets two pods overlap on one data folder. In a rolling update, the old pod keeps the folder's
 * lock until the new one is ready, so the new one must not fail for that lock.
 *
 * This applies only if the holder is a sync client of the same DIR in another container. A second
 * start beside a visible one is a mistake, and is refused by the lock.
 *
 * Blocking; before the daemon starts.
 */
#ifndef FS_PROGRAM_STANDBY_H
#define FS_PROGRAM_STANDBY_H

#include "fs/program/mount_arguments.h"
#include "fs/program/sync_target.h"

/* Waits until no such client has the folder. With --once, it returns earlier and sets *ret_is_done
 * if that client has installed the newest files, in the same directory and with the same options.
 * BUSY: --once has waited in vain. */
enum err_code standby_wait(const struct mount_arguments *arguments,
                           const struct sync_target *target, bool *ret_is_done,
                           struct err *err) MUST_USE;

#endif
