/* Saves the other files that a write lock has guarded, before it ends. With a separate lock file,
 * the next holder on another host would otherwise read their old content.
 *
 * Only files that were opened after the lock was granted count. Companions (fence.h) have their own
 * rule. Of the others, it saves:
 *   - the written rewrites and new files that the opener of the lock file has begun and still
 *     uses, unless that process was killed. A lock file is empty, or is locked up to its end and
 *     not by another thread than the one that began them;
 *   - those that are finished, but whose save no close has waited for (verdict.h, orphans.h).
 *     They may be a stranger's, so their failure is not reported.
 *
 * Loop thread only.
 */
#ifndef FS_LOCK_GUARDED_H
#define FS_LOCK_GUARDED_H

#include "fs/lock/table.h"

/* Saves the next such file of the write locks on file that op ends. Returns true if step follows
 * with the result, which must then call this again. Content that fails is kept as a conflict, and
 * can no longer replace a newer version. */
bool guarded_save_next(struct fs_op *op, const struct locked *file, op_step step);

#endif
