/* Fencing: a host whose lock has expired must not change what that lock protected. A host that
 * was paused does not know yet, so its transactions compare that the key of the lock exists.
 *
 * A lock protects its file and the companions of that file: NAME-journal, NAME-wal and NAME-shm,
 * and all files of a database with shared memory (shared.h). That of a lock file (lock_file.h)
 * protects all files, as each lock does with the mount option fence=mount.
 *
 * A process that still has NAME open on the mount of a dead daemon has lost its locks too, and
 * cannot change the companions of NAME until it closes that descriptor or locks NAME again.
 *
 * Loop thread only.
 */
#ifndef FS_LOCK_FENCE_H
#define FS_LOCK_FENCE_H

#include "fs/lock/table.h"

/* Sets the hooks of fs. */
void fence_open(struct fs *fs);
/* Returns true if name in folder is a companion of file. */
bool fence_is_companion(const struct locked *file, const struct node *folder, struct bytes name);
/* Returns true if a companion of file is open, other than by shared memory. */
bool fence_has_companions(const struct locked *file);
/* Prepares the end of a write lock on file. If it may have expired, what is still unsaved in the
 * files that it protects can no longer replace another version. */
void fence_unsaved(const struct locked *file);

#endif
