/* Where a sync client writes: DIR, its PATHs and the data folder. */
#ifndef FS_PROGRAM_SYNC_TARGET_H
#define FS_PROGRAM_SYNC_TARGET_H

#include "cluster/command/daemon/daemon.h"
#include "fs/sync/scope.h"

/* Zeroed memory may be released. */
struct sync_target {
    char *directory, *data_path; /* absolute; the first has no symbolic links */
    struct scope scope;
    bool has_given_paths; /* otherwise the remembered ones apply */
};

/* Takes the operands DIR [PATH...], and --data, which may be NULL. The PATH "." alone means
 * all of DIR. Changes nothing. INVALID; IO: a mount is frozen. */
enum err_code sync_target_init(struct sync_target *target, const struct command_line *line,
                               const char *data, struct err *err) MUST_USE;
/* Recalls or remembers the PATHs in the locked folder. INVALID; BUSY: another client writes them.
 */
enum err_code sync_target_prepare(struct sync_target *target, const struct datadir *folder,
                                  const struct daemon *daemon, struct err *err) MUST_USE;
/* Replaces the data folder by data_path, after reading the PATHs that it remembers. Errors: as
 * above. */
enum err_code sync_target_redirect(struct sync_target *target, const char *data_path,
                                   struct err *err) MUST_USE;
/* Appends the PATHs as they are typed, with separator between them. */
void sync_target_format_paths(const struct sync_target *target, const char *separator,
                              struct buf *ret);
/* Returns true if PATHs are given, and are not the remembered ones. Needs no lock. */
bool sync_target_changes_paths(const struct sync_target *target);
/* Returns the device and inode of DIR, which are the same in all containers that share it. The
 * caller frees the text. */
char *sync_target_directory_id(const struct sync_target *target);
void sync_target_release(struct sync_target *target);

#endif
