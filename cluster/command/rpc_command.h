/* Commands that send one request to an etcd API server and print the response, such as "lease grant
 * 60" and "user add NAME". Their output matches etcdctl's.
 *
 *     static const struct rpc_command_action actions[] = {
 *         {"grant", "TTL", 1, 1, "/etcdserverpb.Lease/LeaseGrant", &schema_lease_grant_response,
 *          grant_fill, grant_print},
 *         {0}};
 *     static const struct rpc_command_spec command = {"lease", help, options, actions};
 *     int cmd_lease(int argc, char **argv) { return rpc_command_run(&command, argc, argv); }
 */
#ifndef CLUSTER_COMMAND_RPC_COMMAND_H
#define CLUSTER_COMMAND_RPC_COMMAND_H

#include "cluster/command/cmd_print.h"
#include "cluster/command/flags.h"
#include "cluster/api/gateway/json.h"
#include "proto/base/wire.h"

/* Options that a command may have beside FLAGS; each lists its own. */
enum {
    RPC_OPTION_PREFIX = 256,
    RPC_OPTION_FROM_KEY,
    RPC_OPTION_KEYS,
    RPC_OPTION_ONCE,
    RPC_OPTION_DETAIL,
    RPC_OPTION_NO_PASSWORD,
    RPC_OPTION_NEW_PASSWORD,
    RPC_OPTION_INTERACTIVE
};

struct rpc_command {
    struct flags flags;
    enum cmd_format format;
    bool is_prefix, is_from_key, wants_keys, is_once, wants_detail, has_no_password, is_interactive;
    const char *new_password;
    int count; /* of words: what follows the action's name */
    char **words;
    struct remote *remote;
    struct buf request, answer;
};

struct rpc_command_action {
    const char *name, *words;    /* words: for the usage: "USER ROLE" */
    int least, most;             /* how many of them */
    const char *path;            /* NULL: print does all of it */
    const struct schema *schema; /* of the answer */
    /* the request; returns a status of cmd.h. NULL: it is empty */
    int (*fill)(struct rpc_command *command);
    int (*print)(struct rpc_command *command); /* in the simple form; returns a status of cmd.h */
};

struct rpc_command_spec {
    const char *name, *help;
    const struct option *options;
    const struct rpc_command_action *actions;
};

int rpc_command_run(const struct rpc_command_spec *spec, int argc, char **argv);

/* ---- for actions ---- */

/* A further question within an action. */
enum err_code rpc_command_more(struct rpc_command *command, const char *path, struct bytes request,
                               struct buf *ret, struct err *err) MUST_USE;

/* Prints the names in an answer, one a line; a role with its permissions. */
int rpc_command_print_names(struct rpc_command *command);
void rpc_command_print_role(struct bytes name, struct bytes answer);

/* ---- cmd_print.c: answers in the forms of etcdctl ---- */

/* One message in JSON or as fields, with the newline. */
void answer_print(const struct schema *schema, struct bytes message, enum cmd_format format);
/* Appends a quoted string, as Go's %q has it. */
void answer_quote(struct bytes from, struct buf *to);
/* A KeyValue, as its key and its value in lines of their own. */
void answer_print_pair(struct bytes key_value);

#endif
