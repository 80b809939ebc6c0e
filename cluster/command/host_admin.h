/* What the actions of "concordfs host" share: options, and access to the records. */
#ifndef CLUSTER_COMMAND_HOST_ADMIN_H
#define CLUSTER_COMMAND_HOST_ADMIN_H

#include "cluster/client/client.h"
#include "cluster/command/flags.h"
#include "cluster/fleet/fleet_txn.h"
#include "cluster/fleet/records.h"

enum host_option {
    HOST_OPTION_PREFIX,
    HOST_OPTION_USES,
    HOST_OPTION_TTL,
    HOST_OPTION_GROUP,
    HOST_OPTION_INVITATION,
    HOST_OPTION_FINISH,
    HOST_OPTION_JSON,
    HOST_OPTION_COUNT
};

struct host_admin {
    const char *values[HOST_OPTION_COUNT]; /* NULL: not given */
    const char *word;                      /* the argument; NULL: none */
    struct flags flags;
    struct client client;
    struct socket_response response; /* of the last request */
    struct err err;
};

struct host_action {
    unsigned options; /* 1 << each host_option that it takes */
    bool takes_word;
    int (*run)(struct host_admin *admin); /* returns the exit status */
};

/* Parses the command line, and runs action. */
int host_admin_run(const struct host_action *action, int argc, char **argv);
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
