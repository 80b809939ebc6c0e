/* Reads a byte range of a rope. Chunks that the mount does not hold are fetched from the member's
 * local store, which needs no quorum. Loop thread only. */
#ifndef FS_FETCH_H
#define FS_FETCH_H

#include "fs/staging/rope.h"
#include "fs/tree/task.h"

/* bytes are borrowed until the step returns, or changes a rope. COMPACTED: a piece was replaced or
 * deleted, and history does not have it any more. */
typedef void (*fetch_step)(struct fs_task *task, enum err_code code, struct bytes bytes);

/* Submits the read of a stored piece. The response has no item if it was compacted. */
void fetch_piece(struct fs_task *task, const struct piece *piece, task_step step);
/* Reads up to size bytes at offset, as rope has them now. step may run before this returns. */
void fetch_range(struct fs_task *task, const struct rope *rope, uint64_t offset, uint64_t size,
                 fetch_step step);

#endif
