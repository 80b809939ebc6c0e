/* Finds out whether every user of a host can read a file.
 *
 * As in snapshots, the file and all folders above it must allow that both at the revision and now,
 * or when that name last had a file. An access ACL counts as a restriction.
 */
#ifndef CLUSTER_COMMAND_WEB_PRIVACY_H
#define CLUSTER_COMMAND_WEB_PRIVACY_H

#include "cluster/client/client.h"

/* Fill in client, and zero the rest. */
struct privacy {
    struct client *client;
    bool is_known, has_private_keys, has_private_folders; /* those without a mode of their own */
};

/* Sets *is_public to false if it is not so. A state that does not exist hides nothing. */
enum err_code privacy_check(struct privacy *privacy, struct bytes key, kv_rev revision,
                            const struct history_state *state, bool *is_public,
                            struct err *err) MUST_USE;

#endif
