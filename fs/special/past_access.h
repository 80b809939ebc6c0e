/* Permissions of today for the past.
 *
 * The past shows the modes and owners of then, and the kernel checks these. Beside that, the caller
 * needs the permissions of today: to search each directory on the path below .snapshot/REV, that
 * one included, and to read what it opens. They are those of what stands at the same keys in the
 * live tree. What was removed, moved or replaced since keeps the permissions it had last; where
 * nothing stands today, what stood there last counts as well. The superuser passes, as does a
 * caller with the capabilities for it (fs/tree/access.h).
 *
 * The decision is made by state behind the mount's read barrier: a mount with strict reads needs a
 * quorum for it. */
#ifndef FS_PAST_ACCESS_H
#define FS_PAST_ACCESS_H

#include "fs/tree/op.h"

/* Calls next for op, a request on a node of the past, if the caller may do today what it asks for.
 * Otherwise answers with EACCES, or the kv's error. Reads and listings by a handle are not asked
 * about: their open was. */
void past_access(struct fs_op *op, void (*next)(struct fs_op *op));

#endif
