/* Handles a close: finds out who still has the file (user_search.h), updates its users (users.h),
 * and passes the facts to verdict.h. The caller acts on the verdict.
 *
 * For a rewrite or a new file:
 *
 *   FLUSH     A closer that has another descriptor of the handle stays, or becomes, a user.
 *             Otherwise it leaves, and its descendants that have the file become users. If that is
 *             unknown, it stays as a doubtful user. One that is the only user counts as certain
 *             afterwards, because otherwise RELEASE follows. The opener does not wait for users
 *             that are already ending, except for the only writer.
 *   RELEASE   removes all users of the handle.
 *
 * When a process leaves by exiting or by closing its standard output, its descendants among the
 * users become orphans, unless they have written. So do their later children, and the jobs that a
 * leaving shell has just ended. Orphans delay a written rewrite only briefly (orphans.h), and their
 * death does not interrupt it. If a signal ends the opener or the only writer, its descendants may
 * still be at work, and do not become orphans. An orphan has no output of its own, so its close
 * saves nothing in doubt, and reports no failed save.
 *
 * An unfinished rewrite is interrupted if a process is killed that has opened it, is its last user
 * or its only writer, or loses a lock on it. Unless a change follows, it is not saved. If the
 * process was only assumed to be the last user, a close by its parent takes the interruption back.
 *
 * Once a lock through the handle has ended its rewrite, each close of the opener saves too, unless
 * the file is its standard output or error.
 *
 * Any other handle is saved by the FLUSH of a user, and by the opener's.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_CLOSING_H
#define FS_OPEN_CLOSING_H

#include "fs/open/handles.h"
#include "fs/open/verdict.h"

/* ends_lock: the FLUSH op ends a lock, which saves the file unless it is discarded now. */
enum verdict closing_on_flush(struct handle *handle, struct fs_op *op, bool ends_lock);
enum verdict closing_on_release(struct handle *handle);

#endif
