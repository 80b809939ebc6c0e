/* A private folder that a command reads: the source of --render, or the candidate of
 * --check-uses-candidate. It is kept between runs, so that only changes are written.
 *
 * Invariants
 *   - A run finds exactly its source, whatever an earlier run has done to the folder. Only the
 *     times of files, and their order in a listing, depend on earlier sources.
 *   - What a run has written there, such as a decrypted file, stays only until the next call.
 *   - Nothing is flushed, so the folder of an earlier process is never used.
 *
 * source_folder_clean needs a stat for each unchanged file, and on a tmpfs also a read.
 * source_folder_prepare has the same cost, unless the folder is watched with inotify and
 * nothing has modified it.
 *
 * Errors: IO, NO_SPACE. Blocking; one thread at a time.
 */
#ifndef FS_SYNC_SOURCE_FOLDER_H
#define FS_SYNC_SOURCE_FOLDER_H

#include "fs/sync/objects.h"

struct source_folder;

/* Borrows path and objects. Neither function accesses the disk. */
struct source_folder *source_folder_new(const char *path, struct objects *objects);
void source_folder_free(struct source_folder *self);

/* Makes the folder equal to source, for one run. CORRUPT: an object is damaged. */
enum err_code source_folder_prepare(struct source_folder *self, struct file_set *source,
                                    struct err *err) MUST_USE;
/* Removes what a run or an earlier process has left, if anything. */
enum err_code source_folder_clean(struct source_folder *self, struct err *err) MUST_USE;
/* Removes the whole folder. */
enum err_code source_folder_remove(struct source_folder *self, struct err *err) MUST_USE;

#endif
