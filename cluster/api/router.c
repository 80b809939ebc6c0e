/* Maps a request path to its method. The most frequently used methods are tried first. */
#include "cluster/api/services.h"

static const struct service *const services[] = {
    &kv_service,       &watch_service,       &lease_service,    &lock_service,
    &election_service, &maintenance_service, &cluster_service,  &health_service,
    &hash_service,     &auth_service,        &snapshot_service,
};

const struct rpc_method *api_find(void *context, struct bytes path)
{
    (void)context;
    for (size_t i = 0; i < ARRAY_COUNT(services); i++)
        for (size_t k = 0; k < services[i]->count; k++)
            if (bytes_equal(path, bytes_of_text(services[i]->methods[k].path)))
                return &services[i]->methods[k];
    return NULL;
}
