/* The RPC server: listeners on a net (cluster/net/net.h), and one connection (rpc.h) per stream.
 *
 * Nothing is written inside a callback. rpc_server_flush sends the output of a loop iteration in
 * one write per client. At most RPC_STREAM_UNSENT_MAX is queued in a stream. Further output stays
 * queued in the calls, which also withhold the window updates that would let the client send more
 * requests.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_RPC_SERVER_H
#define CLUSTER_RPC_SERVER_H

#include "cluster/net/net.h"
#include "cluster/rpc/budget.h"
#include "cluster/rpc/rpc.h"

#define RPC_CONNECTIONS_MAX 10000 /* of one member; then the next is closed at once */
/* Further connections that have not authenticated yet, with rpc_host.requires_authentication.
 * Beyond that, the oldest of them is closed. */
#define RPC_UNAUTHENTICATED_MAX 2048
#define RPC_TRUSTED_MAX 256 /* connections of root on the local socket, in addition */
#define RPC_LISTENERS_MAX 16
#define RPC_STREAM_UNSENT_MAX (256 * KIB)

struct rpc_server;

struct rpc_server_options {
    struct net *net;     /* borrowed until closed */
    const char *address; /* HOST:PORT, or several with commas; NULL: only rpc_server_accept */
    struct budgets budgets;
    struct rpc_host host;
    int64_t (*now_ms)(void); /* monotonic */
    /* Requests a call of rpc_server_tick at that time at the latest, in place of an earlier
     * request. */
    void (*set_alarm)(void *context, int64_t at_ms);
    /* Requests a call of rpc_server_flush at the end of the loop iteration. */
    void (*want_flush)(void *context);
    /* Appends the common name of a client's certificate; NULL: they have none. */
    void (*certificate)(const struct net_stream *stream, struct buf *ret);
    /* Logs a warning. May be NULL. */
    void (*warn)(void *context, const char *line);
    void *context; /* of set_alarm, want_flush, warn and closed */
};

/* Begins to listen. Errors as net_listen. */
enum err_code rpc_server_open(struct rpc_server **ret, const struct rpc_server_options *options,
                              struct err *err) MUST_USE;
/* Takes a stream that did not come through the server's listeners, such as one of the local socket.
 * The result and ret_handler are as in net_acceptor.accepted. process: the client, if it is local. */
bool rpc_server_accept(struct rpc_server *server, struct net *net, struct net_stream *stream,
                       const struct rpc_process *process, struct net_handler *ret_handler);
/* While a server starts, it does not complete the handshake of HTTP/2. A gRPC client then sends its
 * calls to other servers, or keeps them until this one has started; after a refusal it would pause
 * first. Clients that call without waiting, and probes over HTTP/1.1, are served as usual. */
void rpc_server_set_starting(struct rpc_server *server, bool is_starting);
void rpc_server_tick(struct rpc_server *server);
void rpc_server_flush(struct rpc_server *server);
/* Takes no new clients, and lets open calls end until grace_ms have passed. closed runs once,
 * later, in a tick or when the last stream is gone; the server is freed before it. */
void rpc_server_close(struct rpc_server *server, int64_t grace_ms, void (*closed)(void *context));

#endif
