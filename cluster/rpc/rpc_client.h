/* The client counterpart of rpc.h: one connection with many concurrent calls. It does no I/O. The
 * caller passes in received bytes and takes the bytes to send.
 *
 *     struct rpc_ask ask = {.message = on_message, .ended = on_ended};
 *     rpc_client_call(client, &ask, "/etcdserverpb.KV/Put");
 *     rpc_client_send(client, &ask, request, true);
 *     ...                                         rpc_client_take, rpc_client_receive
 *
 * Invariants
 *   - ended runs exactly once for each call, and returns ownership of the struct to the caller. It
 *     may start the next call, except during rpc_client_free.
 *   - Callbacks run in rpc_client_receive, rpc_client_take and rpc_client_free.
 */
#ifndef CLUSTER_RPC_CLIENT_H
#define CLUSTER_RPC_CLIENT_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/list.h"

struct rpc_client;

/* One call. The caller embeds it, zeroes it, and sets the two callbacks. */
struct rpc_ask {
    /* One message of the answer; borrowed for the call. NULL: messages are discarded. */
    void (*message)(struct rpc_ask *ask, struct bytes message);
    /* The end. text: what the server said; borrowed. UNAVAILABLE: the connection is gone. */
    void (*ended)(struct rpc_ask *ask, enum grpc_status status, struct bytes text);
    enum err_cause cause; /* of a failure, for ended; only a concordfs server sends one */

    /* the implementation's */
    struct rpc_client *client; /* NULL when it has ended */
    struct list link;
    int32_t stream_id;
    struct buf out, in, text;
    size_t sent;              /* of out */
    bool is_last, is_waiting; /* nothing more is sent; nghttp2 waits for more */
    enum grpc_status status;
};

/* authority: "host:port", as servers want to hear it; copied. */
struct rpc_client *rpc_client_new(const char *authority);
/* Ends all calls with UNAVAILABLE. Not inside a callback. NULL is fine. */
void rpc_client_free(struct rpc_client *client);

/* Every later call has that header, such as "token"; again: with the new value. name is static and
 * in lower case, value is copied. An empty value is not sent. */
void rpc_client_set_header(struct rpc_client *client, const char *name, struct bytes value);
/* path: lives as long as the call. */
void rpc_client_call(struct rpc_client *client, struct rpc_ask *ask, const char *path);
/* Sends one message behind the others; is_last: none follows. */
void rpc_client_send(struct rpc_client *client, struct rpc_ask *ask, struct bytes message,
                     bool is_last);
/* Ends it soon with CANCELLED. */
void rpc_client_cancel(struct rpc_client *client, struct rpc_ask *ask);
/* Sends a PING. Returns false and sends none if no call is open, because etcd forbids that. */
bool rpc_client_ping(struct rpc_client *client);

/* Other codes than OK: the connection is of no further use. */
enum err_code rpc_client_receive(struct rpc_client *client, struct bytes from,
                                 struct err *err) MUST_USE;
/* Appends all that is to be sent now. Returns false if there was nothing. */
bool rpc_client_take(struct rpc_client *client, struct buf *to);

#endif
