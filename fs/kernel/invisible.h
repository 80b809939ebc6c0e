/* Invisible callers: programs that the daemon cannot find in /proc. Their requests have pid 0
 * because they run outside its PID namespace, or /proc is not usable (proto/base/proc.h).
 *
 * fs->has_invisible_callers is set once and stays set, also for the next daemon. From then on:
 *   - inotify events are replayed whether or not a watch is known (replay.h);
 *   - on a writable mount, the kernel caches no name of a live file other than a directory, so
 *     each access by path begins with a LOOKUP (fs/tree/cache.c). The notifier expires the names
 *     that are cached already;
 *   - the status has a warning.
 *
 * The last two also apply once /proc refuses to show a part of a visible caller (fs->sight).
 *
 * Loop thread only.
 */
#ifndef FS_INVISIBLE_H
#define FS_INVISIBLE_H

#include "fs/tree/fs.h"

/* Sets fs->has_invisible_callers, and logs the warning the first time. */
void invisible_note(struct fs *fs);
/* Reduces fs->sight to that level, and logs the missing right the first time. */
void invisible_note_refusal(struct fs *fs, enum fs_sight sight);
/* Notes what the daemon's rights will hide. Call it before the kernel caches any name. */
void invisible_check_rights(struct fs *fs);
/* Calls invisible_note if a program has made request, and its pid is 0. */
void invisible_check_request(struct fs *fs, const struct kernel_request *request);
/* Has the kernel forget the cached names of all live files other than directories. */
void invisible_expire_file_names(struct fs *fs);
/* Returns the warning as static text, or NULL if /proc has shown everything so far. */
const char *invisible_warning(const struct fs *fs);

#endif
