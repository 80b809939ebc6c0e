/* Commands that send one request to an etcd API server and print the response, such as "lease grant
 * 60" and "user add NAME". Their output matches etcdctl's.
 *
 *     static const struct rpc_command_action actions[] = {
 *         {"grant", "TTL", 1, 1, "/etcdserverpb.Lease/LeaseGrant",
 *          &kv__lease_grant_response__descriptor, grant_fill, grant_print}};
 *     COMMAND(lease, .., help, options, RPC_COMMAND(actions));
 */
#ifndef CLUSTER_COMMAND_RPC_COMMAND_PB_H
#define CLUSTER_COMMAND_RPC_COMMAND_PB_H

#include "cluster/client/remote_pb.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/flags.h"

struct rpc_command {
    struct flags flags;
    enum cmd_format format;
    bool is_prefix, is_from_key, wants_keys, is_once, wants_detail, has_no_password, is_interactive;
    const char *new_password;
    int64_t lease; /* the LEASE operand, once it is parsed */
    int count;     /* of words: what follows the action's name */
    char **words;
    struct remote *remote;
    struct buf request;   /* packed */
    const void *response; /* of the action's type, in arena */
    struct arena arena;
};

struct rpc_command_action {
    const char *name, *words; /* words: its operands, for a usage message */
    int least, most;          /* the number of operands */
    /* of the method; NULL: print sends the requests itself */
    const char *path;
    const ProtobufCMessageDescriptor *type; /* of the response */
    /* Encodes the request into command->request, and returns a status of cmd.h. NULL: the request
     * is empty. */
    int (*fill)(struct rpc_command *command);
    /* Prints the response as plain text, and returns a status of cmd.h. */
    int (*print)(struct rpc_command *command);
};

/* The options that all of these commands have. */
extern const struct option_row rpc_command_rows[];

/* The fields of a struct command from run on, for an array of struct rpc_command_action. */
#define RPC_COMMAND(array)                                                                         \
    rpc_command_run, CMD_DEFAULTS(struct rpc_command, .is_interactive = true), CMD_ACTIONS(array), \
        .operands_max = INT_MAX, .always_logs_in = true
int rpc_command_run(void *state, struct command_line *line);

/* ---- for actions ---- */

/* Sends a further request within an action, as remote_call does. The response is in the arena. */
void *rpc_command_call(struct rpc_command *command, const char *path,
                       const ProtobufCMessage *request, enum remote_repeat repeat,
                       const ProtobufCMessageDescriptor *type, struct err *err);

/* Returns a word of the action as a field of a request. */
static inline ProtobufCBinaryData rpc_command_word(const struct rpc_command *command, int index)
{
    return message_field(bytes_of_text(command->words[index]));
}

/* ---- shared by "user" and "role" ---- */

/* Fills a request that has only the name of a user or role. */
int rpc_command_fill_name(struct rpc_command *command);
/* Prints the names in a list of roles, one a line. */
int rpc_command_print_names(struct rpc_command *command);
void rpc_command_print_role(struct bytes name, const Api__AuthRoleGetResponse *role);

#endif
