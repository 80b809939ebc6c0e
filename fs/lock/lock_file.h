/* Lock files. A write lock on an empty file, as of "flock FILE COMMAND", is there for the sake of
 * other files. The mount cannot know which, so such a lock protects all of them (fence.h).
 *
 * To keep a mere pause from stopping all saves, the mount takes an expired lock again if no other
 * mount can have had it:
 *
 *     held ── the lease expires ──▶ lapsed ── a key of another mount has changed ──▶ lost
 *       ▲                             │       since then, or may have
 *       └──── published again ────────┘
 *
 * A mount publishes each lock before it grants it, and this one observes all changes of lock keys
 * in their order. So nobody has had the lock if the deletion of its own key is the last change that
 * it has observed. A gap, such as a restart or the transfer of a store, leaves that in doubt.
 *
 * Invariants
 *   - A lapsed lock is also lost (locked.is_lost), and stays so for the next daemon.
 *   - No change is committed while a lock is lapsed. Changes are repeated for up to timeo.
 *   - With fence=file, no file is a lock file.
 *
 * Loop thread only.
 */
#ifndef FS_LOCK_LOCK_FILE_H
#define FS_LOCK_LOCK_FILE_H

#include "fs/lock/table.h"

/* Decides whether file is a lock file. Call it when its locks have changed, or were restored. One
 * whose locks are lost remains a lock file until all are released. */
void lock_file_classify(struct locked *file);
/* Notes that the key of file with that lease was changed by no request of this mount. Lease 0
 * reports a gap. */
void lock_file_on_changed(struct locked *file, int64_t lease);
/* Makes the locks of a lock file lapsed. Call it when their lease has expired, before they are
 * marked as lost. */
void lock_file_on_expired(struct locked *file);
/* Ends the lapse of file. Its locks are held again if is_untouched is set, which requires that they
 * are published. Otherwise they stay lost. */
void lock_file_end_lapse(struct locked *file);
/* Returns true if changes should still wait for the end of a lapse. */
bool lock_file_is_awaited(const struct locked *file);

#endif
