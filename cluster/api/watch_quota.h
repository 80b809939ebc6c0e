/* The share of a member's watches that network clients may use, for the Watch service, waiting
 * locks and elections together. The rest is reserved for mounts and for trusted clients of the
 * local socket, which are not charged. Loop thread only. */
#ifndef CLUSTER_API_WATCH_QUOTA_H
#define CLUSTER_API_WATCH_QUOTA_H

#include "cluster/api/api.h"

#define WATCH_QUOTA_RESERVE 4096
#define WATCH_QUOTA_WATCHES (WATCHES_MAX - WATCH_QUOTA_RESERVE)
#define WATCH_QUOTA_BYTES (16 * MIB) /* of keys, and of the values of waiting candidates */

/* Zeroed memory is no charge. */
struct watch_charge {
    struct api *api;
    size_t size;
};

/* Charges one watch and size bytes to the client of call. Returns false if the quota is used up. */
bool watch_quota_charge(struct rpc_call *call, size_t size, struct watch_charge *ret);
/* Call at the latest when the call ends, since the api may end with it. Twice is fine. */
void watch_quota_release(struct watch_charge *charge);
/* Returns true if more than half is in use. The watches of a client that has vanished might then
 * leave no room for those of its successor. */
bool watch_quota_is_tight(const struct api *api);

#endif
