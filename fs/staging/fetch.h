/* Reads bytes of a rope, and gets the pieces that are not here from the member's own store: it
 * needs no quorum. Loop thread alone. */
#ifndef FS_FETCH_H
#define FS_FETCH_H

#include "fs/staging/rope.h"
#include "fs/tree/task.h"

/* bytes are borrowed until the step returns, or changes a rope. COMPACTED: a piece was replaced or
 * deleted, and history does not have it any more. */
typedef void (*fetch_step)(struct fs_task *task, enum err_code code, struct bytes bytes);

/* Reads up to size bytes at offset, as rope has them now. step may run before this returns. */
void fetch_range(struct fs_task *task, const struct rope *rope, uint64_t offset, uint64_t size,
                 fetch_step step);

#endif
