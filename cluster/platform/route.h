/* Asks the kernel for the route to an address. Nothing is sent, and nothing waits. */
#ifndef CLUSTER_ROUTE_H
#define CLUSTER_ROUTE_H

#include "cluster/platform/net_address.h"

/* Finds the local address from which this host would reach target; of IPv6, a stable one. Returns
 * 0, or the errno of the probe. It uses UDP, which a policy may forbid although TCP has a route. */
int route_find_source(const union net_sockaddr *target, union net_sockaddr *ret);

#endif
