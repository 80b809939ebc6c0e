/* The option --join of publish, wait and rollout: a publishing credential instead of a local
 * member. */
#ifndef CLUSTER_COMMAND_PUBLISHER_JOIN_H
#define CLUSTER_COMMAND_PUBLISHER_JOIN_H

#include "cluster/client/client.h"
#include "cluster/command/options.h"

/* The row of the option. field is a const char *. */
#define OPTION_JOIN(type, field)                                                                   \
    "join", 0, "FILE",                                                                             \
        "use the credential in FILE (-: standard input), from \"concordfs host invite "            \
        "--publish\"; folders are then keys",                                                      \
        OPTION_TEXT(type, field), .since = 4

/* Reads the credential in file, and connects to one of its members. data is the value of --data,
 * and must be NULL. Prints errors, and returns an exit status (cmd.h). Close client in any case. */
int publisher_join(struct client *client, const char *command, const char *file, const char *data);
/* As publisher_join, or if file is NULL, connects to the local member of options. */
int publisher_join_or_open(struct client *client, const char *command, const char *file,
                           const struct remote_options *options);

#endif
