/* inotify events for this mount's own changes, where those of the kernel are not enough:
 *
 *   - The kernel reports each write of a rewrite, but a watcher that reacts gets the old version.
 *     So the save raises one more modify event, if a program has looked (fs/open/bypass.h).
 *   - The kernel reports a change at the node that it was made through. A file has several nodes
 *     once programs have held several versions, and a watch stays with its node. So the change is
 *     replayed at the other ones.
 *
 * Only a change of the store raises an event, so a watcher that reads causes no further ones.
 * Loop thread only.
 */
#ifndef FS_KERNEL_LOCAL_EVENTS_H
#define FS_KERNEL_LOCAL_EVENTS_H

#include "fs/kernel/notify.h"

/* Notes the node through which a program's request changes a file. */
void local_events_on_request(const struct fs_op *op);
/* Queues the events for a change of the content or the attributes at place, at fs->own_revision.
 * changes has kv_change bits. */
void local_events_on_changed(struct fs *fs, const struct notify_place *place, unsigned changes);

#endif
