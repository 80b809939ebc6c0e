/* The commands of a client mount, which it keeps in DATA/commands, so that a mount without options
 * neither shows unchecked changes nor reports changes that no service has loaded.
 *
 * The file is a textfile.h of commands_text.h. Until a first mount has succeeded, its commands are
 * in DATA/first-commands. Like its invitation, they count only for a mount that names no source.
 */
#ifndef FS_PROGRAM_REMEMBERED_H
#define FS_PROGRAM_REMEMBERED_H

#include "cluster/command/daemon.h"
#include "cluster/platform/datadir.h"
#include "fs/program/mount_options.h"

/* Adds each stored command that options lack, unless forgets_commands is set, and announces it.
 * CORRUPT, DENIED, IO: options have no command, and the file is damaged or not this user's. */
enum err_code remembered_recall(const struct datadir *folder, const struct daemon *daemon,
                                struct mount_options *options, bool names_source,
                                struct err *err) MUST_USE;
/* These store the commands of options: before a first mount, and after any that has succeeded. A
 * failure is announced. */
void remembered_store_first(const struct datadir *folder, const struct daemon *daemon,
                            const struct mount_options *options);
void remembered_store(const struct datadir *folder, const struct daemon *daemon,
                      const struct mount_options *options);

#endif
