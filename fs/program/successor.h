/* The start of a daemon that takes a mount over, after a crash or an upgrade.
 *
 * The mount's programs wait meanwhile. So a successor that makes no progress (mount_progress) is
 * ended: by its keeper, or without one by an alarm. Loop thread only.
 */
#ifndef FS_PROGRAM_SUCCESSOR_H
#define FS_PROGRAM_SUCCESSOR_H

#include "fs/program/mount.h"

/* Starts that time limit, and waits until the previous daemon has released the data folder. */
void successor_begin(struct mount *mount);
/* Loads the table into mount->fs, and takes the connection. Errors: IO. */
enum err_code successor_resume(struct mount *mount, const struct kernel_options *options,
                               struct err *err) MUST_USE;
/* Call it with the result of a start. If a successor has failed for lack of space, it yields to the
 * next one: it exits here without ending the mount, and its keeper starts another daemon later. In
 * all other cases, also without a keeper, this returns and does nothing. */
void successor_yield(struct mount *mount, enum err_code code);
/* Cancels the alarm, and takes the requests that the previous daemon has left. */
void successor_serve(struct mount *mount);
/* Cancels the alarm, if there is one, for a daemon that stops. */
void successor_end(void);

#endif
