/* Which requests of a strict mount wait for the leader, and the two cases that need not.
 *
 * A read barrier is that wait: it ends when this host has all changes that were committed before
 * it began. A barrier covers a system call if it begins after the call has begun. A request does
 * not show which call it belongs to: stat("d/f") sends the same LOOKUPs as stat("d") followed by
 * stat("f") with d as the working directory. So no request relies on the barrier of an earlier one
 * if a call can also begin with it.
 *
 *     request             waits  reason
 *     LOOKUP              yes    a call can begin at any directory, and can end with any name
 *     OPEN, OPENDIR,      yes    a call can reach the file without a LOOKUP: by a bind mount, by
 *     READLINK, user             ".", or by a descriptor
 *     attributes
 *     GETXATTR of others  no     the LOOKUP or GETATTR before it is new enough (op_attr.c)
 *     CREATE              no     the kernel sends it only after a LOOKUP of that name
 *     first READDIR       no     the OPENDIR has waited
 *     READ, WRITE, and    no     an open file stays at its version. A WRITE checks the quorum once
 *     GETATTR of a handle        a second (fs/open/write_check.h)
 *     other GETATTR       yes    except as follows
 *
 * Each walk begins with a permission check of the root or the working directory. The kernel caches
 * their attributes for one tick, so on a distant member they expire during every LOOKUP, and each
 * call would wait once more. A GETATTR of a directory is therefore answered from the local store if
 * the same thread has waited for a slow barrier until a moment ago. That is correct because:
 *
 *   B1  If that barrier was part of the same call, the attributes are current.
 *   B2  If the call goes on to look up a name there, the LOOKUP checks the permission again behind
 *       its own barrier (node.is_unconfirmed), and so does an OPENDIR.
 *   B3  Attributes that would refuse the caller are not used, because no request would follow.
 *   B4  Otherwise the call reads attributes without a name lookup, which may be old
 *       (concordfs(7)). They are as new as those that the kernel has cached from the same barrier.
 *
 * An old revision never changes. There, the barrier serves only to check the caller's present
 * permissions (fs/special/past_access.h), and LOOKUP, GETATTR and LISTXATTR rely on such a recent
 * barrier too. So a user who has just lost access can see names and attributes for a moment longer.
 * Requests for content (OPEN, OPENDIR, READLINK, GETXATTR) and all refusals have their own.
 *
 * Loop thread only.
 */
#ifndef FS_TREE_BARRIER_H
#define FS_TREE_BARRIER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "proto/base/limits.h"

/* A barrier that takes this long is slow, and is recent for this long after its end. */
#define BARRIER_MOMENT_NS (2 * NS_PER_MS)
#define BARRIER_THREADS 16

/* The last slow barrier of some threads. Zeroed memory has none. */
struct barriers {
    struct barrier {
        pid_t thread;
        int64_t ended_ns;
    } last[BARRIER_THREADS];
};

/* Notes that thread has passed a barrier. Ignores a thread that is invisible, and so has id 0. */
void barriers_note(struct barriers *barriers, pid_t thread, int64_t began_ns, int64_t ended_ns);
/* Returns true if thread has passed a slow barrier just before now_ns. */
bool barriers_has_recent(const struct barriers *barriers, pid_t thread, int64_t now_ns);

#endif
