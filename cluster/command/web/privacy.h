/* Finds out whether every user of a host can read a file.
 *
 * As in snapshots, the file and all folders above it must allow that both at the revision and now,
 * or when that name last had a file. An access ACL counts as a restriction.
 *
 * "cp -a" and tar keep a new folder closed until it is complete. So the folders may instead be open
 * at the last revision that has the file unchanged: a snapshot of that shows it to every user. A
 * version that was replaced or deleted while a folder was closed stays private.
 */
#ifndef CLUSTER_COMMAND_WEB_PRIVACY_H
#define CLUSTER_COMMAND_WEB_PRIVACY_H

#include "cluster/client/client.h"

/* Fill in client, and zero the rest. */
struct privacy {
    struct client *client;
    /* These two say whether files and folders without a mode of their own are private. They are
     * read from the status on first use, which sets is_known. */
    bool is_known, has_private_keys, has_private_folders;
};

/* Clears *is_public unless everyone can read the file that key has at revision, whose attributes
 * are in state. It never sets it, so the caller begins with true, and can check several files. A
 * state that does not exist hides nothing. */
enum err_code privacy_check(struct privacy *privacy, struct bytes key, kv_rev revision,
                            const struct history_state *state, bool *is_public,
                            struct err *err) MUST_USE;

#endif
