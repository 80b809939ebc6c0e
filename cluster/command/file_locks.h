/* The files on which mounts have published locks. The only member of a cluster publishes them only
 * from KV_ADMIT_MS after a SOCKET_LEASE until SOCKET_LEASE_LOCKS_S after the last one. */
#ifndef CLUSTER_COMMAND_FILE_LOCKS_H
#define CLUSTER_COMMAND_FILE_LOCKS_H

#include "cluster/client/client.h"

/* Finds whether any host has a lock on any file. Errors: those of client_call. */
enum err_code file_locks_exist(struct client *client, bool *ret, struct err *err) MUST_USE;
/* Finds whether the file at key is locked, or the file whose companion it is (proto/companion.h).
 */
enum err_code file_locks_protect(struct client *client, struct bytes key, bool *ret,
                                 struct err *err) MUST_USE;

#endif
