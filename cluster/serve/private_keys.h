/* Sets client_keys to "private" in a new cluster whose port has --client-ca, so that local users
 * cannot read on a mount what only clients with a certificate may read on the port.
 *
 * The store does not record whether a client has written a key, and a service may rely on reading
 * such a key on a mount. So a cluster that has ever had a key only gets a warning.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_SERVE_PRIVATE_KEYS_H
#define CLUSTER_SERVE_PRIVATE_KEYS_H

#include "cluster/member/node.h"
#include "cluster/start/start.h"

/* Zero it, and set the first two fields. */
struct private_keys {
    void (*say)(void *context, enum log_level level, const char *line);
    void *context;
    struct kv_request request;
};

/* Call it before the node's first request from a client, which then follows the setting in the log.
 * self must outlive the node's requests. */
void private_keys_start(struct private_keys *self, struct node *node, const struct start *start);
/* Gives up if the setting is still waiting for a quorum. The next start tries again. */
void private_keys_stop(struct private_keys *self);

#endif
