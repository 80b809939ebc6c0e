/* Acquires a lock, and makes its file coherent (fs/open/coherence.h). For a database with shared
 * memory, the first lock of a host does that for all its files. Loop thread only. */
#ifndef FS_LOCK_GRANT_H
#define FS_LOCK_GRANT_H

#include "fs/lock/table.h"

/* Serves op, a GETLK or a request for op->locking->lock, and responds to it. */
void grant_request(struct fs_op *op);

#endif
