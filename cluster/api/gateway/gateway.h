/* The etcd API over HTTP/1.1. For example, POST /v3/kv/range with a JSON body calls KV.Range.
 *
 * The gateway is an in-memory gRPC client of the services. Each request gets its own connection to
 * the same rpc_host, so limits, authentication and semantics are the same as for any other client.
 * Responses are translated to JSON. Streams (/v3/watch, ...) use chunked encoding with one object
 * per line, and stay open until either side ends them.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_GATEWAY_H
#define CLUSTER_GATEWAY_H

#include "cluster/rpc/rpc.h"

struct gateway;

struct gateway_options {
    struct rpc_host host; /* whose methods are called; its http is not used */
    int64_t (*now_ms)(void);
    /* Has gateway_flush called soon, and then that of the server. */
    void (*want_flush)(void *context);
    void *context;
};

struct gateway *gateway_new(const struct gateway_options *options);
/* All connections whose requests it had are gone. NULL is fine. */
void gateway_free(struct gateway *gateway);
/* Takes a request of rpc_host.http. Returns false if its path is not the gateway's. */
bool gateway_http(struct gateway *gateway, struct rpc *rpc, uint64_t token,
                  const struct rpc_http *request);
/* Translates what services have sent since. */
void gateway_flush(struct gateway *gateway);

#endif
