/* Permissions in old revisions.
 *
 * The result does not depend on where .snapshot was entered. The caller needs permission to search
 * each folder from the root of the mount down, and to read the file or folder that it opens:
 *
 *   - at that revision. The kernel checks only the part of the path that it walks below
 *     .snapshot/REV, so all folders are checked here. A file's own old mode is left to the kernel.
 *   - now, at the same keys in the live tree. If a key no longer exists, the permissions of the
 * last file or folder at that key apply.
 *   - in the last state of each file or folder that has since been removed, moved or replaced.
 *
 * The superuser and callers with the corresponding capabilities bypass the check
 * (fs/tree/access.h). It costs two or three local lookups per path component.
 *
 * The check reads state after the mount's read barrier, so a mount with strict reads needs a quorum
 * for it.
 */
#ifndef FS_PAST_ACCESS_H
#define FS_PAST_ACCESS_H

#include "fs/tree/op.h"

/* Calls next for op, a request on a node of an old revision, if the caller has the permissions.
 * Otherwise responds with EACCES, with ESTALE if the path was renamed meanwhile, or with the kv's
 * error. Reads and listings through a handle are not checked: their open was. Clears op->keep. */
void past_access(struct fs_op *op, void (*next)(struct fs_op *op));
/* Does the same for the LOOKUP of revision in a .snapshot, which reveals the attributes of the
 * folder. */
void past_access_enter(struct fs_op *op, kv_rev revision, void (*next)(struct fs_op *op));

#endif
