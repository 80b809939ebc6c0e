/* Downloads a backup from an etcd API server to a file. Blocking. */
#ifndef CLUSTER_DOWNLOAD_H
#define CLUSTER_DOWNLOAD_H

#include "cluster/client/remote.h"
#include "cluster/command/backup/backup_file.h"

/* Writes a whole backup to file, and checks its checksum. progress gets the bytes so far. Without
 * history it is compacted in a temporary folder beside file, or in $TMPDIR. Errors: those of
 * remote.h; CORRUPT (wrong checksum), IO, NO_SPACE, DENIED. */
enum err_code download_backup(struct remote *remote, struct backup_file *file, bool has_history,
                              void (*progress)(uint64_t size), struct err *err) MUST_USE;

#endif
