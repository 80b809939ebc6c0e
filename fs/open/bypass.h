/* Notices that a program bypasses a rewrite: it reads the file or its attributes, and gets another
 * version than the unsaved rewrite.
 *
 * This matters to inotify. The kernel reports each write of a rewrite at once, but a watcher that
 * reacts gets the old version. If that write was the last one, no further event would lead the
 * watcher to the new content. So the save has to raise one (fs/kernel/local_events.h). The
 * functions here set open_file.is_bypassed for that purpose.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_BYPASS_H
#define FS_OPEN_BYPASS_H

#include "fs/open/handles.h"

/* Notes that the caller of op sees the image shown at node. If shown is NULL, it sees the saved
 * version. */
void bypass_on_shown(const struct fs_op *op, const struct node *node, const struct image *shown);
/* Calls bypass_on_shown if op reads its file, or opens it for reading. */
void bypass_on_request(const struct fs_op *op);

#endif
