/* A lease that is kept alive during other work, for locks and elections. This process's key exists
 * for as long as the lease does.
 *
 *     session_open(&session, remote, 10, &err);
 *     while (session_turn(&session, -1)) ...      also runs other streams of the same remote
 *     session_close(&session);                    revokes the lease, which deletes its keys
 *
 * The session is considered lost as soon as the lease may have expired on the server: one TTL after
 * the last acknowledged renewal was sent. If a renewal fails or stays unanswered, and there are
 * other endpoints, the session moves the remote to the next one long before that.
 */
#ifndef CLUSTER_SESSION_H
#define CLUSTER_SESSION_H

#include "cluster/client/remote.h"

struct lease_session {
    int64_t lease;
    int64_t ttl_s;       /* of the last renewal; 0: the server reports that the lease has ended */
    struct buf response; /* the last LeaseKeepAliveResponse; the caller may clear it */
    struct err failure;  /* of the last renewal; its code is OK if that was answered */
    /* private */
    struct remote *remote;
    int64_t sent_ms; /* when the pending renewal was sent; 0: none is pending */
    int64_t alive_until_ms;
    int64_t next_ms; /* when the next renewal is due */
    struct remote_stream stream;
};

/* Grants the lease. remote is borrowed until the close. */
enum err_code session_open(struct lease_session *session, struct remote *remote, int64_t ttl_s,
                           struct err *err) MUST_USE;
/* Renews an existing lease once, and takes it over as session_open does. */
enum err_code session_adopt(struct lease_session *session, struct remote *remote, int64_t lease,
                            struct err *err) MUST_USE;
/* Renews the lease if that is due. Then waits for data from the server or for a signal, at most
 * timeout_ms (negative: until the session has work again). Returns false if the lease is lost. */
bool session_turn(struct lease_session *session, int timeout_ms);
/* Frees the session, and leaves the lease to expire. Zeroed memory is fine. */
void session_release(struct lease_session *session);
/* Ends the lease, if a server answers. Zeroed memory is fine. */
void session_close(struct lease_session *session);

#endif
