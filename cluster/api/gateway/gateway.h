/* The etcd API over HTTP and JSON. For example, POST /v3/kv/range with a JSON body calls KV.Range.
 *
 * Each request becomes a local call (rpc_local.h) on the client's connection, so limits,
 * authentication and semantics are the same as for any other client.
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
