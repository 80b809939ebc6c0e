/* Downloads a backup from an etcd API server to a file. Blocking. */
#ifndef CLUSTER_DOWNLOAD_H
#define CLUSTER_DOWNLOAD_H

#include "cluster/client/remote.h"

/* Saves a backup as path, with mode 0600. An older file there is replaced only by a complete,
 * checked and durable one. "-" is standard output; that, a pipe or a device is written directly.
 * progress gets the bytes so far. Without history it is compacted in a temporary folder beside
 * path, or in $TMPDIR. Errors: those of remote.h;
 * CORRUPT (wrong checksum), IO, NO_SPACE, DENIED. */
enum err_code download_backup(struct remote *remote, const char *path, bool has_history,
                              void (*progress)(uint64_t size), struct err *err) MUST_USE;

#endif
