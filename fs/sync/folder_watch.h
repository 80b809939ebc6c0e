/* Finds out in constant time that nothing in a local folder has been modified, with inotify.
 *
 * Each entry needs its own watch: a folder's watch misses writes through a hard link elsewhere.
 * After any failure, the watches are released and the folder always counts as modified.
 *
 * All functions accept NULL, which watches nothing. Blocking; one thread at a time.
 */
#ifndef FS_SYNC_FOLDER_WATCH_H
#define FS_SYNC_FOLDER_WATCH_H

#include <stdbool.h>
#include <stddef.h>

struct folder_watch;

/* Returns how many entries a watched folder may have. The limit leaves most of the user's inotify
 * watches to other programs. */
size_t folder_watch_count_max(void);

/* Borrows folder, and watches it without its entries. */
struct folder_watch *folder_watch_new(const char *folder);
void folder_watch_free(struct folder_watch *self);

/* Watches the inode that is now at path, below the folder, until the inode is deleted. */
void folder_watch_add(struct folder_watch *self, const char *path);
/* Discards the events since the last call. Returns true if something may have been modified, or
 * covered by a mount. */
bool folder_watch_take_events(struct folder_watch *self);

#endif
