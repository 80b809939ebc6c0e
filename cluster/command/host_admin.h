/* What the actions of "concordfs host" share: options, and access to the records. */
#ifndef CLUSTER_COMMAND_HOST_ADMIN_H
#define CLUSTER_COMMAND_HOST_ADMIN_H

#include "cluster/client/client.h"
#include "cluster/command/flags.h"
#include "cluster/fleet/fleet_txn.h"
#include "cluster/fleet/records.h"

struct host_admin {
    const char *prefix, *uses, *ttl, *group, *invitation; /* NULL: not given */
    bool finishes, is_json;
    const char *word; /* the argument; NULL: none */
    struct flags flags;
    struct client client;
    struct socket_response response; /* of the last request */
    struct err err;
};

/* Prints admin->err unless code is OK, and returns the exit status. */
int host_admin_finish(struct host_admin *admin, enum err_code code);

/* Opens admin->client, unless it is open. The next three call it. */
enum err_code host_admin_connect(struct host_admin *admin) MUST_USE;
/* Runs and releases txn. CONFLICT: a comparison has failed. */
enum err_code host_admin_commit(struct host_admin *admin, struct fleet_txn *txn) MUST_USE;
/* Reads one record, which lives until the next call. *ret is NULL if there is none. */
enum err_code host_admin_get(struct host_admin *admin, const char *key,
                             const struct kv_item **ret) MUST_USE;
/* Calls each for all records below prefix. */
enum err_code host_admin_walk(struct host_admin *admin, const char *prefix,
                              enum err_code (*each)(void *context, const struct kv_item *item),
                              void *context) MUST_USE;

kv_time host_admin_now(void);

#endif
