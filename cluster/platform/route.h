/* Asks the kernel for the route to an address, without waiting. */
#ifndef CLUSTER_ROUTE_H
#define CLUSTER_ROUTE_H

#include "cluster/platform/net_address.h"

/* Finds the local address from which this host would reach target; of IPv6, a stable one. Returns
 * 0 or an errno. SOCK_DGRAM sends nothing; SOCK_STREAM sends a SYN, and gives EINPROGRESS. */
int route_find_source(const union net_sockaddr *target, int type, union net_sockaddr *ret);

#endif
