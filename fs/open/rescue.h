/* Keeps open files readable when a compaction deletes their versions.
 *
 * An open file may have been removed or replaced, on any host, and its version is then history.
 * Before this member deletes history in a compaction, the mount checks the version of each open
 * file, and copies what would be lost. For a small file, that is its value. For a large file, it is
 * the list of chunks, and the chunks that no newer version uses. The other members do not wait, and
 * nothing is replicated.
 *
 * The copies are charged to one share (fs/staging/share.h), so they go to the spill file beyond a
 * bounded amount of memory. They are freed when the file is closed.
 *
 * A read of a version that was not copied fails with ESTALE. That happens if the share or the disk
 * has no space, or if the member was so far behind that it received a new store.
 *
 * Loop thread only.
 */
#ifndef FS_RESCUE_H
#define FS_RESCUE_H

#include "proto/kv.h"

/* Implements kv_observer.may_compact for fs->observer. */
bool rescue_may_compact(struct kv_observer *observer, kv_rev revision);

#endif
