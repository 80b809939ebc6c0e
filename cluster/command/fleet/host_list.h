/* concordfs host list: the hosts with their latest reports. */
#ifndef CLUSTER_COMMAND_FLEET_HOST_LIST_H
#define CLUSTER_COMMAND_FLEET_HOST_LIST_H

#include "cluster/client/client.h"

struct host_list_options {
    const char *group;   /* NULL: all */
    uint64_t invitation; /* only the hosts that have enrolled with it; 0: all */
    bool is_long, is_json;
};

/* Prints the list and its errors, and returns an exit status (cmd.h). */
int host_list(struct client *client, const struct host_list_options *options);

#endif
