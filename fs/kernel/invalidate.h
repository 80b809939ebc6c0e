/* Kernel cache invalidation. Observes the kv and, through the notifier, invalidates the names and
 * attributes that other clients have changed. Loop thread only. */
#ifndef FS_INVALIDATE_H
#define FS_INVALIDATE_H

#include "fs/tree/fs.h"

/* Starts to observe the kv of fs, if that can be observed. The notifier is open. */
void invalidate_start(struct fs *fs);
/* Ends that. Calling it again is harmless. */
void invalidate_stop(struct fs *fs);
/* Frees what an observer held. */
void invalidate_release(struct fs *fs);
/* Creates the state of this whole folder, which invalidate_release frees. */
void invalidate_init(struct fs *fs);
/* Continues after an earlier daemon, whose nodes had followed the renames up to moved. */
void invalidate_resume(struct fs *fs, kv_rev moved);
/* Notifies the kernel of a change below the mount's prefix, as if another host had made it. */
void invalidate_changed(struct fs *fs, const struct kv_changed *changed);

#endif
