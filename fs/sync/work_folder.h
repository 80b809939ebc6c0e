/* The private folders that --render and --check-uses-candidate read and fill.
 *
 * They hold copies, so a command may do anything to them. No link in them is followed. Nothing is
 * flushed. The folders that a command reads are kept between runs (source_folder.h).
 *
 * Errors: IO, NO_SPACE. Blocking; any thread.
 */
#ifndef FS_SYNC_WORK_FOLDER_H
#define FS_SYNC_WORK_FOLDER_H

#include "fs/sync/objects.h"

/* Replaces whatever is at path by an empty folder, which only this user can enter. */
enum err_code work_folder_create(const char *path, struct err *err) MUST_USE;
/* Adds a renderer's output to objects. INVALID: it has no file, a special one, or a bad name. */
enum err_code work_folder_read(const char *path, struct objects *objects, struct file_set **ret,
                               struct err *err) MUST_USE;
/* Removes whatever is at path, which may be nothing. */
enum err_code work_folder_remove(const char *path, struct err *err) MUST_USE;
/* Does the same below the folder parent. Returns 0 or an errno. */
int work_folder_remove_at(int parent, const char *name) MUST_USE;

/* INVALID: a link leads out of source, so a publisher could make its renderer read or write any
 * file of the host. */
enum err_code work_folder_validate_links(const struct file_set *source, struct objects *objects,
                                         struct err *err) MUST_USE;
/* Returns true if some user may not read all of source, apart from its rules. Its renderer needs
 * launch.is_private. */
bool work_folder_is_private(const struct file_set *source);
/* Creates entry below the folder root, with access for this user only. The parent of entry must
 * exist. */
enum err_code work_folder_add(int root, const struct file_entry *entry, struct objects *objects,
                              struct err *err) MUST_USE;
/* Like work_folder_add, but gives the entry its own mode, plus the access that this user needs. */
enum err_code work_folder_add_with_mode(int root, const struct file_entry *entry,
                                        struct objects *objects, struct err *err) MUST_USE;

#endif
