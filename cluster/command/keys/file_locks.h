/* Finds the files on which mounts have locks, from the keys that they publish in the store.
 *
 * The mount of a member that is alone keeps its locks to itself. A client can make it publish them
 * by granting a lease with SOCKET_LEASE. They are then visible from KV_ADMIT_MS after the grant
 * until SOCKET_LEASE_LOCKS_S after the last one. */
#ifndef CLUSTER_COMMAND_FILE_LOCKS_H
#define CLUSTER_COMMAND_FILE_LOCKS_H

#include "cluster/client/client.h"

/* Finds whether any host has a lock on any file. Errors: those of client_call. */
enum err_code file_locks_exist(struct client *client, bool *ret, struct err *err) MUST_USE;
/* Finds with few requests which of count keys no lock protects, and clears may_be_locked for them.
 * It clears nothing if the member does not know the query. Errors: those of client_call. */
enum err_code file_locks_rule_out(struct client *client, const struct bytes *keys, size_t count,
                                  bool *may_be_locked, struct err *err) MUST_USE;
/* Finds whether the file at key is locked, or the file whose companion it is (proto/companion.h).
 * known_id saves requests: it is the id of the file at key, or 0 if there is none. May be NULL. */
enum err_code file_locks_protect(struct client *client, struct bytes key, const uint64_t *known_id,
                                 bool *ret, struct err *err) MUST_USE;

#endif
