/* Finds out whether one version of a file only appends to another, where its generation
 * (proto/meta.h) does not show that. Loop thread only. */
#ifndef FS_STAGING_PREFIX_H
#define FS_STAGING_PREFIX_H

#include "fs/staging/rope.h"
#include "fs/tree/task.h"

/* Bytes that are compared at most. An append keeps all chunks but the last ones, or turns a whole
 * value into chunks, and chunks that both versions share are not compared. */
#define PREFIX_COMPARED_MAX (4 * MIB)

/* Compares the ropes as they are now. step gets OK if whole begins with prefix, CONFLICT if it does
 * not or the limit is reached, or an error of fetch_range. It may run before this returns. */
void prefix_check(struct fs_task *task, const struct rope *whole, const struct rope *prefix,
                  task_step step);

#endif
