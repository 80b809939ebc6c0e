/* A net (net.h) with encrypted streams: TLS 1.2 or later over the streams of another net.
 *
 * An incoming connection is accepted only after a successful handshake, so unauthenticated peers
 * never reach the acceptor. After the peer's certificate expires, the stream is closed on the next
 * send or receive.
 *
 * With want_turn, handshakes are queued: at most TLS_QUEUED_ACTIVE_MAX are in progress, and a few
 * start or continue in each loop iteration. The place of a stalled handshake goes to the newest
 * one in the queue, so that many peers that stall do not delay the next client. Once the oldest has
 * waited for half of busy_handshake_max_ms, every place goes to the newest, or each client would
 * give up during its handshake. Without want_turn there is no queue, and the oldest handshake is
 * aborted above TLS_HANDSHAKES_MAX. Members use that, because they reconnect at once.
 *
 * With a member's key pair, the net supports keys (net.h, tls_identity.h). Without want_turn, a
 * listener then also accepts plaintext streams, which it recognizes by their first bytes.
 *
 * The address that a client connects to is also the name that the server's certificate must have.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_NET_TLS_H
#define CLUSTER_NET_TLS_H

#include "cluster/net/net.h"
#include "cluster/net/tls_context.h"

#define TLS_HANDSHAKES_MAX 256
#define TLS_QUEUED_ACTIVE_MAX 512
#define TLS_BUSY_HANDSHAKE_MAX_MS 30000 /* while other handshakes wait */
#define TLS_HANDSHAKE_MAX_MS 60000      /* otherwise, and until the first byte */

struct net_tls_options {
    struct net *below;              /* borrowed; outlives this one and its streams */
    const struct tls_files *server; /* for listeners; NULL: it does not listen */
    const struct tls_files *client; /* for connects; NULL: it does not connect */
    /* Logs a line for the operator, such as which peer was refused and why, or that a new
     * certificate is unusable. May be NULL. */
    void (*say)(void *context, const char *line);
    void *say_context;
    /* Reports a refused peer in place of say. May be NULL. */
    void (*refused)(void *context, const char *address, const char *why);
    /* The keys of a member, in place of server and client. If it is NULL, the net does not support
     * keys (net.h). */
    const struct tls_member *member;
    /* Requests a call of net_tls_turn at the end of the loop iteration; gets say_context. */
    void (*want_turn)(void *context);
    int64_t (*now_ms)(void);       /* monotonic; with want_turn */
    int64_t busy_handshake_max_ms; /* 0: TLS_BUSY_HANDSHAKE_MAX_MS */
};

/* Errors as tls_context_new. */
enum err_code net_tls_new(struct net **ret, const struct net_tls_options *options,
                          struct err *err) MUST_USE;
/* All listeners and streams must have ended. NULL is fine. */
void net_tls_free(struct net *net);
/* Starts queued handshakes and aborts late ones. Call it after want_turn, and once a second. */
void net_tls_turn(struct net *net);
/* Replaces the key pair that this side proves, from the next handshake on. Only with member. */
void net_tls_replace_key(struct net *net, const struct key_secret *secret);
/* As tls_context_validity. Returns zeros if net is NULL. */
struct tls_validity net_tls_validity(struct net *net);
/* Appends the last common name of the peer's certificate in UTF-8, or nothing if it has none. */
void net_tls_peer_name(const struct net_stream *stream, struct buf *ret);
/* Appends the fingerprint of the key that the peer has proved. Only with member and want_turn. */
void net_tls_peer_fingerprint(const struct net_stream *stream, struct buf *ret);

#endif
