/* A gRPC connection that reconnects with back-off and jitter. It carries one request at a time and
 * one stream. Its owner (etcd_link.h, member_link.h) chooses the addresses and handles messages.
 *
 *     WAITING -> CONNECTING -> CONNECTED -> ESTABLISHED
 *
 * A failure or a restart leads from each of these to WAITING, and grpc_link_close to CLOSING.
 * A round is one failed attempt for each address, and some more if a lookup is slow. The
 * pause grows with each round, and with each established connection that is lost within ten seconds.
 *
 * Invariants
 *   - There is a connection exactly in CONNECTING, CONNECTED and ESTABLISHED. Its calls, timeout
 *     and alarm end with it, and it causes no event afterwards.
 *   - Nothing is sent before the event connected, in which the owner can check the server's key.
 *
 * Events may call any function. Only lost runs inside a call: of grpc_link_fail, grpc_link_request
 * or grpc_link_send. Loop thread only.
 */
#ifndef CLUSTER_MIRROR_GRPC_LINK_H
#define CLUSTER_MIRROR_GRPC_LINK_H

#include "cluster/net/net_tls.h"

struct grpc_link;
struct uv_loop_s;

enum grpc_link_state {
    GRPC_LINK_WAITING,
    GRPC_LINK_CONNECTING,
    GRPC_LINK_CONNECTED,
    GRPC_LINK_ESTABLISHED, /* the owner has found that the server works */
    GRPC_LINK_CLOSING,
};

/* A pause doubles with each failure up to max_ms. Jitter shortens it by up to half. */
struct grpc_backoff {
    uint64_t first_ms, max_ms;
};

struct grpc_target {
    const char *address; /* copied */
    bool is_encrypted;
    size_t address_count; /* the length of a round */
    unsigned timeout_s;   /* as grpc_link_set_timeout */
};

struct grpc_loss {
    enum { GRPC_LOST_BY_OWNER, GRPC_LOST_BY_NET, GRPC_LOST_BY_PROTOCOL } cause;
    struct err why; /* its text names the address only with GRPC_LOST_BY_NET */
    bool was_established;
    bool is_last; /* it ends a round, or is a refusal */
};

/* The owner's policy and events. Their arguments are borrowed. */
struct grpc_link_owner {
    void *context;
    const char *stream_path;  /* the gRPC method of the stream */
    uint64_t next_address_ms; /* the pause within a round */
    /* The texts of two losses: the timeout has passed (NO_LEADER), and the server does not read
     * what is sent (IO). */
    const char *silent_text, *unread_text; /* for a timeout (NO_LEADER), and a full socket (IO) */
    /* Returns the target of the next attempt. round_count rounds have failed in a row. */
    struct grpc_target (*choose)(void *context, unsigned round_count);
    void (*connected)(void *context, const struct member_key *key); /* NULL: none was proved */
    /* Ends a request; text belongs to status. May be NULL if the owner sends none. */
    void (*response)(void *context, struct bytes message, enum grpc_status status,
                     struct bytes text);
    void (*stream_message)(void *context, struct bytes message);
    void (*stream_ended)(void *context, enum grpc_status status, struct bytes text);
    void (*alarm)(void *context); /* the delay of grpc_link_set_alarm has passed */
    void (*lost)(void *context, struct grpc_loss *loss);
    void (*release)(void *context); /* frees the owner, when the link has closed */
};

/* Makes the first attempt in the next loop iteration. */
struct grpc_link *grpc_link_new(struct uv_loop_s *loop, struct grpc_link_owner owner);
/* Allows encrypted targets. The link sets options.below. Errors: as net_tls_new. */
enum err_code grpc_link_use_tls(struct grpc_link *link, struct net_tls_options options,
                                struct err *err) MUST_USE;
/* As net_tls_validity. */
struct tls_validity grpc_link_validity(const struct grpc_link *link);
/* No event follows but release, and then closed, which may be NULL. */
void grpc_link_close(struct grpc_link *link, void (*closed)(void *context), void *context);

enum grpc_link_state grpc_link_state(const struct grpc_link *link);
/* Returns true in CONNECTED and ESTABLISHED. */
bool grpc_link_is_connected(const struct grpc_link *link);
/* Returns the address of the current or last attempt. */
const char *grpc_link_address(const struct grpc_link *link);
uint64_t grpc_link_now_ms(const struct grpc_link *link);

/* These require grpc_link_is_connected. Messages and values are copied. */
void grpc_link_set_header(struct grpc_link *link, const char *name, struct bytes value);
void grpc_link_request(struct grpc_link *link, const char *path, struct bytes message);
/* Sends on the stream, which the first message opens. */
void grpc_link_send(struct grpc_link *link, struct bytes message);
/* Fails the connection after so many seconds without input, not counting pauses. 0: never. */
void grpc_link_set_timeout(struct grpc_link *link, unsigned timeout_s);
/* Replaces the connection after a pause, without the event lost. */
void grpc_link_replace(struct grpc_link *link, const struct grpc_backoff *backoff,
                       unsigned failure_count);

/* These do nothing unless grpc_link_is_connected. */
void grpc_link_establish(struct grpc_link *link); /* reports that the server works */
/* Requests the event alarm after delay_ms, in place of an earlier request. */
void grpc_link_set_alarm(struct grpc_link *link, uint64_t delay_ms);
/* Stops or resumes reading. Messages that were read already still arrive. */
void grpc_link_pause(struct grpc_link *link, bool is_paused);

/* Ends the connection, if there is one, and calls lost. refusal is NULL, or the back-off for a
 * failure that the other addresses would repeat. */
void grpc_link_fail(struct grpc_link *link, const struct err *why,
                    const struct grpc_backoff *refusal);
/* Reconnects at once and resets the back-off, without the event lost. Does nothing in CLOSING. */
void grpc_link_restart(struct grpc_link *link);

#endif
