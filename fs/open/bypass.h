/* Notices that a program bypasses a rewrite: it looks at the file and gets another version. That
 * may be its reaction to the last inotify event, so the save has to raise another one
 * (fs/kernel/local_events.h). The functions set open_file.is_bypassed.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_BYPASS_H
#define FS_OPEN_BYPASS_H

#include "fs/open/handles.h"

/* Notes that the caller of op gets shown at node; NULL stands for the saved version. */
void bypass_on_shown(const struct fs_op *op, const struct node *node, const struct image *shown);
/* Calls bypass_on_shown if op reads its file, or opens it for reading. */
void bypass_on_request(const struct fs_op *op);

#endif
