/* The pager makes the kernel update the size of an inode, write back its dirty pages, or drop its
 * pages. These calls wait for READ and WRITE requests, so each job runs on a thread of its own
 * while the loop keeps serving. Only the request that started the job waits for it.
 *
 * A job opens ".fs/pager-N" on our own mount, which resolves to the node for that thread only:
 *
 *     LOOKUP   reports the size      OPEN   drops the pages      close   writes them back
 *
 * No notification can shrink an inode, and a thread that is blocked in one keeps /dev/fuse open.
 * The thread of a job has closed that descriptor, so "kill -9" ends the connection and wakes it.
 * Only if the mount point is unreachable or the file is unreadable does a notification drop the
 * pages.
 *
 * Invariants
 *   - No page WRITE waits for a job, and no page READ waits while its node is being dropped.
 *   - A request waits for at most `timeo` after the last page that its job wrote back.
 *
 * Loop thread only.
 */
#ifndef FS_KERNEL_PAGER_H
#define FS_KERNEL_PAGER_H

#include "fs/tree/op.h"

#define PAGER_JOBS_MAX 64 /* threads; further jobs wait */

enum pager_action {
    PAGER_SIZE = 1 << 0,       /* set the size to that of fs->hooks.inode_attr */
    PAGER_WRITE_BACK = 1 << 1, /* keeps the pages; takes the inode's lock */
    PAGER_DROP = 1 << 2,       /* writes back dirty pages first */
};

/* Sets fs->pager, if the loop has threads. */
void pager_open(struct fs *fs);
/* Joins all threads. The connection to the kernel must have ended. Can be repeated. */
void pager_close(struct fs *fs);

/* Returns the pager_action bits for node. */
typedef unsigned (*pager_choice)(const struct fs_op *op, const struct node *node);
/* Runs a job on the nodes of file. Returns false if choose selects nothing. Otherwise step runs
 * with OK, TIMEOUT, CANCELED, or IO if a page could not be written or the size not be set. */
bool pager_run(struct fs_op *op, const struct open_file *file, pager_choice choose, op_step step);
/* The same for one node, whose file need not be open. */
bool pager_run_on_node(struct fs_op *op, struct node *node, unsigned actions, op_step step);

/* Returns true if no job runs. */
bool pager_is_idle(const struct fs *fs);

/* Responds to op, and returns true, if it is a job's request for its node. */
bool pager_take(struct fs_op *op);

#endif
