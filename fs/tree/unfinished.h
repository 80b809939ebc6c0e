/* Lists the unfinished files below the mount (fs/open/mark.h), for inotify and for the status, which
 * names those that have been so for long. Their writer may be on another host, or may have died with
 * its daemon.
 *
 * The observer keeps the list current. Marks that are older than the mount are found by one slow
 * scan of the records.
 *
 * Loop thread only, except for unfinished_is_listed.
 */
#ifndef FS_TREE_UNFINISHED_H
#define FS_TREE_UNFINISHED_H

#include "fs/tree/fs.h"

#define UNFINISHED_LONG_MS 10000

/* Returns true if file has a mark that counts for its value. */
bool unfinished_is_marked(const struct fs_file *file);

void unfinished_open(struct fs *fs);
void unfinished_stop(struct fs *fs);
bool unfinished_is_idle(const struct fs *fs);
void unfinished_close(struct fs *fs);

/* Empties the list, and fills it by a scan that begins after UNFINISHED_LONG_MS. */
void unfinished_rescan(struct fs *fs);
void unfinished_on_changed(struct fs *fs, const struct kv_changed *changed);
/* If this returns true, the observer has yet to get the change that finishes the file. */
bool unfinished_is_listed(const struct fs *fs, struct bytes key);

/* Writes the line "unfinished", if there are such files. Only root and the mount's user get their
 * names. */
void unfinished_write_status(const struct fs *fs, const struct status_writer *to);

#endif
