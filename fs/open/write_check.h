/* Refuses a WRITE whose save is bound to fail. Shells notice the errors of write(2), and never
 * those of close(2). Loop thread only. */
#ifndef FS_OPEN_WRITE_CHECK_H
#define FS_OPEN_WRITE_CHECK_H

#include "fs/open/handles.h"

#define CHECK_AGAIN_MS 1000 /* then a handle checks again for a quorum and for its folder */

/* Checks the WRITE op through op->keep.file.handle. Returns true if it has taken op over: then op
 * is refused (refusal.h), or step follows with OK.
 *
 *   EROFS    there is no quorum, or the feature level is held
 *   ENOENT   the folder of a new file is gone
 */
bool write_check(struct fs_op *op, op_step step);
/* Returns true if another host has changed the file, and the WRITE op cannot be merged with that
 * (save.h), or if it is output to a file whose lock is lost (fs/lock/fence.h). It is then staged,
 * and refused with ESTALE, so that the conflict has its data too. */
bool write_check_is_doomed(const struct fs_op *op);

#endif
