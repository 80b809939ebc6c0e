/* "concordfs snapshot mount": a read-only mount that reads a backup file in place.
 *
 * It has no member, network, hook or keeper. Its data folder is a scratch folder, which has only
 * the log and the socket for "log" and "diff".
 */
#ifndef FS_PROGRAM_BACKUP_MOUNT_H
#define FS_PROGRAM_BACKUP_MOUNT_H

#include <stdbool.h>

#include "proto/base/err.h"

struct backup_mount_arguments {
    const char *file, *directory;
    const char *options; /* of -o; may be NULL */
    bool foreground;
    bool salvages; /* a damaged file is mounted too (salvage.h) */
};

/* Verifies the file, and runs the daemon. Returns the exit status. */
int backup_mount_start(const struct backup_mount_arguments *arguments);
/* Appends the advice to use --salvage to err, which is about a damaged backup. Returns code. */
enum err_code backup_mount_suggest_salvage(enum err_code code, struct err *err);

#endif
