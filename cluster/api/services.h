/* The gRPC services. Each file in this folder that implements one exports its method table here. */
#ifndef CLUSTER_API_SERVICES_H
#define CLUSTER_API_SERVICES_H

#include "cluster/api/api.h"

struct service {
    const struct rpc_method *methods;
    size_t count;
};

#define SERVICE(methods)                                                                           \
    {                                                                                              \
        (methods), ARRAY_COUNT(methods)                                                            \
    }

extern const struct service auth_service, cluster_service, election_service, hash_service,
    health_service, kv_service, lease_service, lock_service, maintenance_service, snapshot_service,
    watch_service;

#endif
