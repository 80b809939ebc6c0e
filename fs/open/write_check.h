/* Refuses a WRITE whose save is bound to fail. Shells notice the errors of write(2), and never
 * those of close(2). Loop thread only. */
#ifndef FS_OPEN_WRITE_CHECK_H
#define FS_OPEN_WRITE_CHECK_H

#include "fs/open/handles.h"

/* After so long, a WRITE checks again for a quorum and for its folder. */
#define CHECK_AGAIN_MS 1000

/* Checks the WRITE op through file_steps_of(op)->handle. Returns true if it has taken op over: then op
 * is refused (refusal.h), or step follows with OK.
 *
 *   EROFS    there is no quorum, or the feature level is held
 *   ENOENT   the folder of a new file is gone
 */
bool write_check(struct fs_op *op, op_step step);
/* Returns true if the save of the WRITE op is bound to fail. Either another host has changed the
 * file, and the WRITE cannot be merged with that change (save.h), or the WRITE is output to a file
 * whose lock is lost (fs/lock/fence.h). The caller then still stages the WRITE before it refuses it
 * with ESTALE, so that the conflict includes its data. */
bool write_check_is_doomed(const struct fs_op *op);

#endif
