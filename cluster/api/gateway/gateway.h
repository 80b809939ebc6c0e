/* etcd's API over HTTP/1.1: POST /v3/kv/range with a message of JSON asks for KV.Range.
 *
 * The gateway is a client of the services, over gRPC in memory: each request has a connection of
 * its own with the same host, so limits, users and semantics are those of every client. Its answers
 * are translated. Streams (/v3/watch, ...) are one object on each line, in chunks, for as long as
 * both sides want.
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
