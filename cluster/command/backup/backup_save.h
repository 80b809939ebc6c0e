/* "concordfs snapshot save". The steps, each only after the one before has succeeded:
 *
 *     check the place ─▶ download ─▶ sync ─▶ verify ─▶ name ─▶ record ─▶ with keep: prune
 *
 * It verifies only with keep, or if the name is in use. A file is replaced or pruned only if it
 * precedes the new backup (ancestry.h).
 * Only a durable backup outside the cluster is recorded. A failure to record is only a warning.
 * A backup that may lack acknowledged writes is kept, but the command fails.
 * No message goes to a descriptor that carries the backup.
 */
#ifndef CLUSTER_COMMAND_BACKUP_SAVE_H
#define CLUSTER_COMMAND_BACKUP_SAVE_H

#include "cluster/command/arguments/flags.h"

struct backup_save {
    const char *path; /* see backup_file.h; with keep, a folder */
    bool has_history;
    uint64_t keep; /* see backup_series.h; 0: path is a file */
};

/* Completes flags, saves, prints the result, and returns the exit status. */
int backup_save_run(const struct backup_save *options, struct flags *flags,
                    struct command_line *line);

#endif
