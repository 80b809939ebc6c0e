/* The lock of a data folder: flock(2) on a file that has the process id of its holder.
 *
 * A killed process keeps its locks until its last thread has returned from the kernel, which takes
 * as long as a flush. A start that follows "kill -9" at once waits for that. It also waits for a
 * daemon that has ended its own mount, which "concordfs umount" can no longer ask for its folder.
 * Blocking; any thread.
 */
#ifndef CLUSTER_PLATFORM_FOLDER_LOCK_H
#define CLUSTER_PLATFORM_FOLDER_LOCK_H

#include "proto/base/err.h"

#define FOLDER_LOCK_WAIT_MS 30000 /* for a holder that is ending */

/* Locks the open file fd, and writes this process's id into it. Messages call the file path, and
 * its folder folder. Errors: BUSY (the text names the holder), IO, NO_SPACE. */
enum err_code folder_lock_take(int fd, const char *path, const char *folder,
                               struct err *err) MUST_USE;
/* Returns the process id in the open file fd, which stays there after the unlock, or 0. */
long folder_lock_holder(int fd);

#endif
