/* Handles a close: finds out who still has the file (user_search.h), updates its users (users.h),
 * and passes the facts to verdict.h. The caller acts on the verdict.
 *
 * For a rewrite or a new file:
 *
 *     FLUSH     If the closing process has another descriptor of the handle, it stays or becomes a
 *               user. If it has none, it leaves, and its descendants that have the file become
 *               users. If /proc does not show which is the case, it stays as a doubtful user.
 *               A doubtful closer that is the only user counts as certain after this FLUSH: if it
 *               does not have the file any more, RELEASE follows and removes it anyway.
 *               The opener's close does not wait for users that are already ending, except for the
 *               only writer.
 *     RELEASE   removes all users of the handle.
 *
 * When a process leaves by exiting or by closing its standard output, its descendants among the
 * users become orphans, unless they have written. The children that orphans start later are orphans
 * too, and so are the jobs that a leaving shell has just killed. Orphans delay a written rewrite
 * only briefly (orphans.h), and their death does not interrupt the rewrite. If a signal ends the
 * opener or the only writer, its descendants may still be at work, and do not become orphans. An
 * orphan has no output of its own. So its close saves nothing while a doubtful user remains, and
 * reports no failed save.
 *
 * An unfinished rewrite is interrupted if one of these processes is killed: its opener, its last
 * user, its only writer, or a process whose lock on the file ends with its death. An interrupted
 * rewrite is not saved, unless another change follows. If the killed process was only assumed to be
 * the last user, a later close by its parent shows that it was not, and cancels the interruption.
 *
 * A lock through the handle ends its rewrite (coherence.h), as for a PID file that stays open. From
 * then on, each close by the opener saves too, unless the file is the opener's standard output or
 * error.
 *
 * A handle that changes its file in place is saved by the FLUSH of a user, and by the FLUSH of its
 * opener.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_CLOSING_H
#define FS_OPEN_CLOSING_H

#include "fs/open/handles.h"
#include "fs/open/verdict.h"

/* ends_lock: the FLUSH op also ends a lock. The end of the lock saves the file, unless this verdict
 * discards the changes first. */
enum verdict closing_on_flush(struct handle *handle, struct fs_op *op, bool ends_lock);
enum verdict closing_on_release(struct handle *handle);

#endif
