/* concordfs host list: the hosts with their latest reports. */
#ifndef CLUSTER_COMMAND_HOST_LIST_H
#define CLUSTER_COMMAND_HOST_LIST_H

#include "cluster/client/client.h"

/* Prints the list and its errors, and returns an exit status (cmd.h). group may be NULL. */
int host_list(struct client *client, const char *group, bool is_json);

#endif
