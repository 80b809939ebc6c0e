/* The part of the system range that has the records of client mounts (cluster/fleet/records.h).
 * It contains secrets. A range or watch shows it only if it begins inside, which no client of
 * etcd's API may do over the network. */
#ifndef PROTO_FLEET_RANGE_H
#define PROTO_FLEET_RANGE_H

#include "proto/kv.h"

#define KV_FLEET_PREFIX KV_SYSTEM_PREFIX "fleet/"
#define KV_FLEET_END KV_SYSTEM_PREFIX "fleet0"

static inline bool fleet_range_contains(struct bytes key)
{
    return key.size && key.data[0] == '.' && bytes_starts_with(key, BYTES_LITERAL(KV_FLEET_PREFIX));
}

#endif
