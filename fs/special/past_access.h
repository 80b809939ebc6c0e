/* Applies current permissions to old revisions.
 *
 * An old revision shows the modes and owners at that revision, and the kernel checks those. In
 * addition, the caller needs current permission to search each directory on the path from
 * .snapshot/REV down, including that directory, and to read the file it opens. Current permissions
 * are those of the same keys in the live tree. A file or directory that has since been removed,
 * moved or replaced keeps its last permissions. If a key no longer exists, the permissions of the
 * last file or directory at that key also apply. The superuser and callers with the corresponding
 * capabilities bypass the check (fs/tree/access.h).
 *
 * The check reads state after the mount's read barrier, so a mount with strict reads needs a quorum
 * for it.
 */
#ifndef FS_PAST_ACCESS_H
#define FS_PAST_ACCESS_H

#include "fs/tree/op.h"

/* Calls next for op, a request on a node of the past, if the caller may do today what it asks for.
 * Otherwise answers with EACCES, or the kv's error. Reads and listings by a handle are not asked
 * about: their open was. */
void past_access(struct fs_op *op, void (*next)(struct fs_op *op));

#endif
