/* Commands that are one question to a server of etcd's API, and the print of its answer: "lease grant 60", "user add NAME".
 * They print what etcdctl prints.
 *
 *     static const struct ask_action actions[] = {
 *         {"grant", "TTL", 1, 1, "/etcdserverpb.Lease/LeaseGrant", &schema_lease_grant_response, grant_fill, grant_print},
 *         {0}};
 *     static const struct ask_command command = {"lease", help, options, actions};
 *     int cmd_lease(int argc, char **argv) { return ask_run(&command, argc, argv); }
 */
#ifndef CLUSTER_COMMAND_ASK_H
#define CLUSTER_COMMAND_ASK_H

#include "cluster/command/cmd_print.h"
#include "cluster/command/flags.h"
#include "cluster/api/gateway/json.h"
#include "proto/base/wire.h"

/* Options that a command may have beside FLAGS; each lists its own. */
enum { ASK_PREFIX = 256, ASK_FROM_KEY, ASK_KEYS, ASK_ONCE, ASK_DETAIL, ASK_NO_PASSWORD, ASK_NEW_PASSWORD, ASK_INTERACTIVE };

struct ask {
    struct flags flags;
    enum cmd_format format;
    bool is_prefix, is_from_key, wants_keys, is_once, wants_detail, has_no_password, is_interactive;
    const char *new_password;
    int count;                          /* of words: what follows the action's name */
    char **words;
    struct remote *remote;
    struct buf request, answer;
};

struct ask_action {
    const char *name, *words;           /* words: for the usage: "USER ROLE" */
    int least, most;                    /* how many of them */
    const char *path;                   /* NULL: print does all of it */
    const struct schema *schema;        /* of the answer */
    int (*fill)(struct ask *ask);       /* the request; returns a status of cmd.h. NULL: it is empty */
    int (*print)(struct ask *ask);      /* in the simple form; returns a status of cmd.h */
};

struct ask_command {
    const char *name, *help;
    const struct option *options;
    const struct ask_action *actions;
};

int ask_run(const struct ask_command *command, int argc, char **argv);

/* ---- for actions ---- */

/* A further question within an action. */
enum err_code ask_more(struct ask *ask, const char *path, struct bytes request, struct buf *ret, struct err *err) MUST_USE;

/* Prints the names in an answer, one a line; a role with its permissions. */
int ask_print_names(struct ask *ask);
void ask_print_role(struct bytes name, struct bytes answer);

/* ---- cmd_print.c: answers in the forms of etcdctl ---- */

/* One message in JSON or as fields, with the newline. */
void answer_print(const struct schema *schema, struct bytes message, enum cmd_format format);
/* Appends a quoted string, as Go's %q has it. */
void answer_quote(struct bytes from, struct buf *to);
/* A KeyValue, as its key and its value in lines of their own. */
void answer_print_pair(struct bytes key_value);

#endif
