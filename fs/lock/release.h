/* Releases a lock, after saving what was written under it (fs/open/coherence.h): its file,
 * the companions of that file (fence.h), and the files that it guards (release.c). The files of a
 * database with shared memory are saved when the last lock of the host ends. Loop thread only. */
#ifndef FS_LOCK_RELEASE_H
#define FS_LOCK_RELEASE_H

#include "fs/lock/table.h"

/* Saves, and gives up op->locking->lock unless keeps_lock is set. Then calls next;
 * op->locking->error is the errno of a save that has failed. */
void release_request(struct fs_op *op, void (*next)(struct fs_op *op));
/* Notes that the host holds no lock on file any more. */
void release_on_last(struct locked *file);

#endif
