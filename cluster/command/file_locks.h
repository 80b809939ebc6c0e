/* The files on which mounts have published locks. The only member of a cluster publishes none. */
#ifndef CLUSTER_COMMAND_FILE_LOCKS_H
#define CLUSTER_COMMAND_FILE_LOCKS_H

#include "cluster/client/client.h"

/* Finds whether any host has a lock on this file; with file_id 0, on any file. Errors: those of
 * client_call. */
enum err_code file_locks_exist(struct client *client, uint64_t file_id, bool *ret,
                               struct err *err) MUST_USE;

#endif
