/* Permissions in old revisions.
 *
 * The result does not depend on where .snapshot was entered. The caller needs permission to search
 * each folder from the root of the mount down, and to read the file or folder that it opens:
 *
 *   - at that revision. The kernel checks only the part of the path that it walks below
 *     .snapshot/REV, so all folders are checked here. A file's own old mode is left to the kernel.
 *   - now, at the same keys in the live tree. If a key no longer exists, the permissions of
 *     the last file or folder at that key apply.
 *   - in the last state of each file or folder that has since been removed, moved or replaced.
 *   - at the successor of each of these that no longer has its key: the name that it was
 *     renamed to, or the file whose backup it was (mvcc/history/successor.h).
 *
 * Suppose that after that revision a chmod, chown or change of the ACL shut a user out, then the
 * file was written, and then another such change let the user in again. The old version stays
 * closed to that user (mvcc/history/permissions.h). The owner is exempt, because the owner could
 * have changed the mode at any time.
 *
 * The superuser and callers with the corresponding capabilities bypass the check
 * (fs/tree/access.h). It costs two or three local lookups per path component.
 *
 * A pin outlives the history that has the last permissions of removed files. So only root and the
 * member's user may access it, and only its own modes apply, which the kernel checks. As with a
 * closed folder on a local disk, a process of another user that is inside already, through its
 * working directory or a bind mount, can use what the kernel has cached. It can open nothing.
 *
 * The check reads state after the mount's read barrier, so a mount with strict reads needs a quorum
 * for it. Some requests share the barrier of an earlier one (fs/tree/barrier.h).
 */
#ifndef FS_PAST_ACCESS_H
#define FS_PAST_ACCESS_H

#include "fs/tree/op.h"

/* Calls next for op, a request on a node of an old revision, if the caller has the permissions.
 * Otherwise responds with EACCES, with ESTALE if the path was renamed meanwhile, or with the kv's
 * error. Reads and listings through a handle are not checked: their open was. Clears op->keep. */
void past_access(struct fs_op *op, void (*next)(struct fs_op *op));

struct past_question {
    const struct node *node; /* gives the key; the caller keeps it referenced */
    kv_rev revision;         /* 0: the newest */
    bool is_directory;
    int wants;       /* R_OK or X_OK; 0: only the folders above it are checked */
    bool is_current; /* op has passed the read barrier */
    bool for_all;    /* asks whether every user may search the directory, whoever the caller is */
};

/* Makes the same check without responding. step gets OK, DENIED, CONFLICT if the path was renamed,
 * or the kv's error, and may run before this returns. Overwrites op->keep and op->task.file. */
void past_access_test(struct fs_op *op, const struct past_question *question, op_step step);

/* Finds out from local state whether every user may search op->node, a directory, and notes that
 * for cache_is_public. Then calls next, maybe before it returns. Overwrites op->keep and
 * op->task.file. */
void past_access_note_public(struct fs_op *op, void (*next)(struct fs_op *op));

/* Returns true if op is the GETATTR of an open file whose revision was compacted, as code says. Its
 * attributes stay available, because the kernel asks for them before it reads (fs/open/rescue.h).
 * No path leads to the file any more. */
bool past_access_is_kept_open(const struct fs_op *op, enum err_code code);

/* Returns true if the caller may create, release, list and enter pins. */
bool past_access_allows_pins(const struct fs_op *op);

#endif
