/* The commands of a client mount, which it keeps in DATA/commands, so that a mount without options
 * neither shows unchecked changes nor reports changes that no service has loaded.
 *
 * The file is a textfile.h of commands_text.h. Until a first mount has succeeded, its commands are
 * in DATA/first-commands. Like its invitation, they count only for a mount that names no source.
 *
 * DATA/view has, in the same format, the options that decide which files a service finds and may
 * read, such as owner=.
 *
 * A start never lacks an option because its file is unusable. It fails instead:
 *   DENIED       another user can write the file, and it has something that is not given again
 *   CORRUPT, IO  it cannot be read
 *   OUTDATED     it has an unknown option
 */
#ifndef FS_PROGRAM_REMEMBERED_H
#define FS_PROGRAM_REMEMBERED_H

#include "cluster/command/daemon/daemon.h"
#include "cluster/platform/datadir.h"
#include "fs/program/mount_options.h"

/* Adds each stored command that options lack, unless forgets_commands is set, and announces it.
 * Only forgets_render drops --render, because that replaces the files by their sources.
 * With both, the file is not needed. */
enum err_code remembered_recall(const struct datadir *folder, const struct daemon *daemon,
                                struct mount_options *options, bool names_source,
                                struct err *err) MUST_USE;
/* These store the commands of options: before a first mount, and after any that has succeeded. The
 * latter makes the folder private again if others can write to it. A failure is announced. */
void remembered_store_first(const struct datadir *folder, const struct daemon *daemon,
                            const struct mount_options *options);
void remembered_store(const struct datadir *folder, const struct daemon *daemon,
                      const struct mount_options *options);

/* Adds the stored options of the view that options lack. If is_complete, the command line is meant
 * as it is: only SELinux labels and a sync client's prefix are added, and the loss of any other
 * option is announced. The file is then needed only for that prefix. Further errors: those of
 * shown_owner_resolve. */
enum err_code remembered_recall_view(const struct datadir *folder, const struct daemon *daemon,
                                     struct mount_options *options, bool is_complete,
                                     struct err *err) MUST_USE;
/* Stores the view of a mount that has succeeded. A failure is announced. */
void remembered_store_view(const struct datadir *folder, const struct daemon *daemon,
                           const struct mount_options *options);

/* These read and write DATA/paths: the PATHs of a sync client, one per line. Without the file there
 * are none. */
enum err_code remembered_recall_paths(const struct datadir *folder, struct buf *ret,
                                      struct err *err) MUST_USE;
enum err_code remembered_store_paths(const struct datadir *folder, struct bytes paths,
                                     struct err *err) MUST_USE;
/* Reads them without a lock, only to compare them. Returns false if they are unknown. */
bool remembered_peek_paths(const char *data_path, struct buf *ret);
/* Returns true if a sync client that started with options would store the same commands and view as
 * the folder has, apart from those that --forget-commands drops. Needs no lock. */
bool remembered_has_options(const char *data_path, const struct mount_options *options);

#endif
