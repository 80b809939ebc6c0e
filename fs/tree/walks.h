/* Tells a request by name from one by descriptor, where /proc does not show the caller's system
 * call. The kernel then caches no names of files (fs/kernel/invisible.h), so a call by name begins
 * with a LOOKUP by the same thread:
 *
 *   stat(2)       LOOKUP, GETATTR
 *   open(2)       LOOKUP, GETATTR, OPEN; then SETATTR for O_TRUNC
 *   truncate(2)   LOOKUP, GETATTR, SETATTR
 *   rename(2)     LOOKUP, LOOKUP, RENAME; one more LOOKUP for a name whose file has changed
 *
 * This is an inference: an fstat(2) right after a readlink(2) of the file looks like a stat(2).
 * Loop thread only.
 */
#ifndef FS_TREE_WALKS_H
#define FS_TREE_WALKS_H

#include "fs/tree/kernel.h"

#define WALKS_THREADS 1024 /* each has one place, by its number */

struct walk {
    uint64_t node;    /* that the last LOOKUP has found; 0: none, or another call has followed */
    uint64_t moves;   /* nodes.moves at that time */
    uint64_t earlier; /* node, as it was before the last request, if that was a LOOKUP */
    pid_t thread;
    bool has_attributes; /* a GETATTR has followed */
};

struct walks {
    struct walk last[WALKS_THREADS];
};

/* Notes that a LOOKUP of thread has found node. */
void walks_begin(struct walks *walks, pid_t thread, uint64_t node, uint64_t moves);
/* Notes request, and returns the walk of its thread as it was before. */
struct walk walks_advance(struct walks *walks, const struct kernel_request *request);

/* Returns true if the LOOKUP of node was the last request of the walk. */
static inline bool walk_has_just_found(struct walk walk, uint64_t node)
{
    return walk.node == node && !walk.has_attributes;
}

#endif
