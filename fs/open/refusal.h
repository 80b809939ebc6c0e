/* Decides what remains of a file after a write was refused, its writer was killed, or the mount
 * stopped while it was being written. A part of a rewrite or of a new file never remains. Loop
 * thread only. */
#ifndef FS_OPEN_REFUSAL_H
#define FS_OPEN_REFUSAL_H

#include "fs/open/handles.h"

/* Responds to the WRITE op with error. Programs check write(2), but few check close(2), so later
 * writes to the handle get the same error, its unsaved changes are discarded, and a file that it
 * has created is removed, unless another handle has it open for writing. An appender loses only the
 * refused write. Changes that are staged together with those of another handle are kept. */
void refusal_answer(struct fs_op *op, int error);

/* Responds to a change of size through handle, which may be NULL, with error. If the size was the
 * reason, a rewrite or a new file is refused as for a WRITE. */
void refusal_answer_resize(struct fs_op *op, struct handle *handle, int error);
/* Discards the interrupted rewrite (closing.h) that the FLUSH or RELEASE op closes. step runs with
 * OK once its content is a conflict. */
void refusal_on_killed(struct fs_op *op, op_step step);

/* Keeps image as a conflict, and returns true, if it is an unfinished rewrite. */
bool refusal_on_stop(struct image *image);

#endif
