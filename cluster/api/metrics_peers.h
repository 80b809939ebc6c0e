/* etcd's metrics of the traffic between members. Loop thread only. */
#ifndef CLUSTER_API_METRICS_PEERS_H
#define CLUSTER_API_METRICS_PEERS_H

#include "cluster/peer/peer.h"

/* Appends one series per peer for each metric, and nothing if there is no peer. As in etcd, the
 * labels are member ids in hexadecimal; local is that of this member. peers may be NULL. */
void metrics_peers_write(const struct peers *peers, raft_id local, struct buf *ret);

#endif
