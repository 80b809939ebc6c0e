/* Properties of a request, collected in one pass over all its operations. Any thread. */
#ifndef CLUSTER_API_REQUEST_INFO_H
#define CLUSTER_API_REQUEST_INFO_H

#include "proto/kv.h"

struct request_info {
    kv_rev oldest;    /* the lowest revision that is read; INT64_MAX: the newest alone */
    bool is_large;    /* the answer may be long: it is kept until the client has taken it */
    bool is_inside;   /* it reads, or compares, keys inside of the system range */
    bool is_of_fleet; /* it names a record of client mounts (proto/fleet_range.h) */
};

/* For a request that is neither a range nor a txn, all flags are false and oldest is INT64_MAX. */
struct request_info request_info_of(const struct kv_request *request);

#endif
