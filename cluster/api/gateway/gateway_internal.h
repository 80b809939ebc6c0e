/* Declarations shared by the gateway's source files. */
#ifndef CLUSTER_GATEWAY_INTERNAL_H
#define CLUSTER_GATEWAY_INTERNAL_H

#include "cluster/api/gateway/schema.h"

struct gateway_method {
    const char *path;   /* behind "/v3/" */
    const char *method; /* "/etcdserverpb.KV/Range" */
    const struct ProtobufCMessageDescriptor *request, *response;
    bool is_stream;
};

/* NULL: there is none. */
const struct gateway_method *gateway_find(struct bytes path);

#endif
