/* The commands of a client mount, which it keeps in DATA/commands, so that a mount without options
 * neither shows unchecked changes nor reports changes that no service has loaded.
 *
 * The file is a textfile.h of mount options, one per line, with "\n" and "\\" as escapes.
 */
#ifndef FS_PROGRAM_REMEMBERED_H
#define FS_PROGRAM_REMEMBERED_H

#include "cluster/command/daemon.h"
#include "cluster/platform/datadir.h"
#include "fs/program/mount_options.h"

/* Adds each stored command that options lack, unless forgets_commands is set, and announces it.
 * CORRUPT, DENIED, IO: options have no command, and the file is damaged or not this user's. */
enum err_code remembered_recall(const struct datadir *folder, const struct daemon *daemon,
                                struct mount_options *options, struct err *err) MUST_USE;
/* Stores the commands of options. A failure is announced. */
void remembered_store(const struct datadir *folder, const struct daemon *daemon,
                      const struct mount_options *options);

#endif
