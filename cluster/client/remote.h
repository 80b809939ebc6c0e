/* The etcd API client used by commands. The server is a concordfs member or etcd itself, reached
 * over TCP or a local socket.
 *
 *     remote_open(&remote, &options, &err);
 *     remote_ask(remote, "/etcdserverpb.KV/Range", request, REMOTE_REPEATED, &answer, &err);
 *
 * The client uses the first endpoint that responds, and fails over to another when the connection
 * breaks. A request that may change state is sent only once; if no response arrives, its outcome is
 * unknown.
 *
 * A stream (watch, keep-alive) belongs to one connection. Call remote_turn to run the connection,
 * then remote_stream_take to read the messages.
 *
 * A silent server is pinged. If it is frozen (patience.h), its connection ends like a broken one.
 * With several endpoints, a request that may be repeated waits only the dial timeout for the ping.
 *
 * If the server rejects the token (login.h), the next call logs in again. remote_ask then repeats
 * its request, which had no effect; a stream ends with BUSY, and its owner opens it again.
 *
 * Errors carry the server's message without the "etcdserver: " prefix, and one of these codes:
 *   NO_LEADER   no endpoint responds, or there is no leader; the request had no effect
 *   IO          no endpoint responds, and one is frozen; the request had no effect
 *   TIMEOUT     no response in time, or the connection broke; the outcome is unknown
 *   NOT_FOUND, EXISTS, INVALID, DENIED, COMPACTED, FUTURE, NO_SPACE, BUSY, NOT_CAPABLE
 *               as reported by the server
 *
 * Single-threaded.
 */
#ifndef CLUSTER_REMOTE_H
#define CLUSTER_REMOTE_H

#include <signal.h>

#include "cluster/client/channel.h"
#include "cluster/rpc/rpc_client.h"

#define REMOTE_DIAL_MS 2000 /* etcdctl's default of --dial-timeout */
#define REMOTE_COMMAND_MS 5000

struct remote;

struct remote_options {
    /* Separated by commas, each as channel_open accepts it. NULL: the local socket of the member
     * that data names. */
    const char *endpoints;
    const char *data;                          /* a data folder or mount; see client_find */
    const char *authority, *certificate, *key; /* files, as in struct channel_options */
    bool skips_verification;
    /* If user is NULL, there is no login. The server may still identify the client by its
     * certificate, or by its user id on the local socket. */
    const char *user, *password;
    /* 0 selects the defaults above. A negative command_timeout_ms means no limit. */
    int dial_timeout_ms, command_timeout_ms;
};

/* Connects, and logs in if options have a user. options are borrowed until the close. */
enum err_code remote_open(struct remote **ret, const struct remote_options *options,
                          struct err *err) MUST_USE;
/* Ends all streams. NULL is fine. */
void remote_close(struct remote *remote);
/* Removes the default limit on the wait for a response. A timeout from the options stays. */
void remote_be_patient(struct remote *remote);
/* Streams that begin from now on end when their server has no leader. */
void remote_want_leader(struct remote *remote);
/* Connects unless there is a connection. Dialing ends after timeout_ms, for all endpoints together.
 */
enum err_code remote_connect(struct remote *remote, int timeout_ms, struct err *err) MUST_USE;
/* Ends the connection: the next one goes to the next endpoint. */
void remote_move_on(struct remote *remote);
/* Returns true if there is more than one endpoint. */
bool remote_has_alternative(const struct remote *remote);
/* Returns true if a stream or connection that failed with code may succeed when it is opened again.
 */
bool remote_is_transient(enum err_code code);
/* Returns true if there is a connection now. Requests and new streams connect by themselves. */
bool remote_is_connected(const struct remote *remote);
/* Returns the endpoint that is in use. */
const char *remote_endpoint(const struct remote *remote);
/* Sets the signal mask for waits, and so the signals that end them (channel_turn). mask is
 * borrowed. */
void remote_set_mask(struct remote *remote, const sigset_t *mask);

enum remote_repeat {
    REMOTE_ONCE,        /* it may change state, so it is repeated only if it had no effect */
    REMOTE_NO_FAILOVER, /* only the current endpoint is asked, even if it has no leader */
    /* Repeating the request is harmless, so it may be sent again to another endpoint. */
    REMOTE_REPEATED,
};
/* Sends request to the gRPC method at path, waits for the response, and appends it to ret. */
enum err_code remote_ask(struct remote *remote, const char *path, struct bytes request,
                         enum remote_repeat repeat, struct buf *ret, struct err *err) MUST_USE;

struct remote_stream {
    /* for the caller */
    bool has_ended; /* no more messages come than those that wait; code and err say why */
    enum err_code code;
    struct err err;
    bool needs_login;  /* it ended because the token was rejected */
    bool is_abandoned; /* it ended on this side only: the server may notice that much later */
    /* private */
    struct rpc_ask ask;
    struct remote *remote;
    struct buf in; /* received messages, each preceded by its size */
    size_t taken;
};

/* Begins a call of the method at path, and connects first if necessary. stream must not be open. */
enum err_code remote_stream_open(struct remote *remote, struct remote_stream *stream,
                                 const char *path, struct err *err) MUST_USE;
void remote_stream_send(struct remote_stream *stream, struct bytes message, bool is_last);
/* Returns true and the next message, if one has arrived. It is borrowed until the next call of a
 * function of this header. */
bool remote_stream_take(struct remote_stream *stream, struct bytes *ret);
/* Zeroed memory is fine. */
void remote_stream_close(struct remote_stream *stream);
/* Runs the connection until something has come, timeout_ms are over (negative: no limit) or a
 * signal was caught. Streams that end with the connection know it by has_ended. */
void remote_turn(struct remote *remote, int timeout_ms);

#endif
