/* Read access to the parts of a member, for monitoring. Results are borrowed until the next loop
 * iteration. Loop thread only. */
#ifndef CLUSTER_NODE_METRICS_H
#define CLUSTER_NODE_METRICS_H

#include "cluster/member/node.h"
#include "cluster/peer/peer.h"
#include "proto/mount_metrics.h"

/* Returns the connections to the other members; NULL: there are none. */
const struct peers *node_peers(const struct node *node);
/* Returns the counters of the member's mount; NULL: it has no mount. */
const struct mount_metrics *node_mount_metrics(const struct node *node);
/* Gets the age of the oldest revision that .snapshot can show; 0 if nothing was ever written.
 * Returns false if it is not known, for example while the store is being replaced. */
bool node_history_age(const struct node *node, int64_t *ret_ns);

#endif
