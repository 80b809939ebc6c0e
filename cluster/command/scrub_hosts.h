/* The last step of a scrub: waits until the client mounts have replaced their copies
 * (cluster/mirror/mirror.h), and names those that have not. */
#ifndef CLUSTER_COMMAND_SCRUB_HOSTS_H
#define CLUSTER_COMMAND_SCRUB_HOSTS_H

#include "cluster/client/client.h"

/* revision: of the scrub. begun_ms: when it was requested, by deadline_now_ms. Prints its result
 * and its errors. The exit status does not depend on it: each host cleans itself when it can. */
void scrub_hosts_wait(struct client *client, const char *command, kv_rev revision,
                      int64_t begun_ms);

#endif
