/* Keeps the lease of a lock or an election alive, through the etcd API (session.h). */
#include "cluster/command/keys/session.h"

#include "cluster/client/patience.h"
#include "cluster/client/remote_pb.h"
#include "cluster/command/process/signals.h"

#define LEASE(method) "/etcdserverpb.Lease/" method
#define AGAIN_MS 200          /* after a connection broke */
#define AGAIN_REFUSED_MS 2000 /* after a failed login, which costs the server a password hash */
#define RESPONSE_WAIT_MIN_MS 500

static void note_renewal(struct lease_session *session, int64_t sent_ms, int64_t ttl_s)
{
    session->ttl_s = ttl_s < 0 ? 0 : ttl_s;
    int64_t ttl_ms = (session->ttl_s < INT_MAX ? session->ttl_s : INT_MAX) * 1000;
    session->alive_until_ms = ttl_ms ? sent_ms + ttl_ms : 0;
    session->next_ms = sent_ms + ttl_ms / 3;
    session->sent_ms = 0;
    session->failure = (struct err){0};
}

enum err_code session_open(struct lease_session *session, struct remote *remote, int64_t ttl_s,
                           struct err *err)
{
    struct arena arena = {0};
    Kv__LeaseGrantRequest request = KV__LEASE_GRANT_REQUEST__INIT;
    request.ttl = ttl_s;
    int64_t sent_ms = deadline_now_ms();
    const Kv__LeaseGrantResponse *response =
        remote_call(remote, LEASE("LeaseGrant"), &request.base, REMOTE_ONCE,
                    &kv__lease_grant_response__descriptor, &arena, err);
    enum err_code code = response ? ERR_OK : err->code;
    if (response) {
        *session = (struct lease_session){.lease = response->id, .remote = remote};
        note_renewal(session, sent_ms, response->ttl);
    }
    arena_release(&arena);
    return code;
}

/* A response is to the last renewal that was sent: there is never more than one. */
static enum err_code take_response(struct lease_session *session, struct bytes message,
                                   struct err *err)
{
    struct arena arena = {0};
    const Kv__LeaseKeepAliveResponse *response =
        remote_unpack(&kv__lease_keep_alive_response__descriptor, message, &arena, err);
    enum err_code code = response ? ERR_OK : ERR_CORRUPT;
    if (response) {
        buf_assign(&session->response, message);
        note_renewal(session, session->sent_ms, response->ttl);
    }
    arena_release(&arena);
    return code;
}

enum err_code session_adopt(struct lease_session *session, struct remote *remote, int64_t lease,
                            struct err *err)
{
    struct buf packed = {0}, response = {0};
    Kv__LeaseKeepAliveRequest request = KV__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = lease;
    message_append(&request.base, &packed);
    *session =
        (struct lease_session){.lease = lease, .remote = remote, .sent_ms = deadline_now_ms()};
    enum err_code code = remote_ask(remote, LEASE("LeaseKeepAlive"), buf_bytes(&packed),
                                    REMOTE_REPEATED, &response, err);
    if (code == ERR_OK)
        code = take_response(session, buf_bytes(&response), err);
    buf_release(&packed);
    buf_release(&response);
    return code;
}

/* Returns when the renewal that was sent is given up for another endpoint. Two thirds of the TTL
 * are left when it is sent, which is enough for four attempts. */
static int64_t response_deadline_ms(const struct lease_session *session)
{
    if (!remote_has_alternative(session->remote))
        return DEADLINE_NONE;
    int64_t wait_ms = session->ttl_s < 6 * REMOTE_COMMAND_MS / 1000 ? session->ttl_s * 1000 / 6
                                                                    : REMOTE_COMMAND_MS;
    return session->sent_ms + (wait_ms > RESPONSE_WAIT_MIN_MS ? wait_ms : RESPONSE_WAIT_MIN_MS);
}

/* Takes the response to the last renewal, or notes that none will come. */
static void check_renewal(struct lease_session *session)
{
    struct remote_stream *stream = &session->stream;
    struct bytes message;
    while (stream->remote && remote_stream_take(stream, &message))
        if (session->sent_ms)
            (void)take_response(session, message, &session->failure);
    if (!session->sent_ms)
        return;
    bool is_failing = stream->has_ended
                          ? stream->code == ERR_NO_LEADER || stream->code == ERR_TIMEOUT
                          : !deadline_left_ms(response_deadline_ms(session));
    if (is_failing && remote_has_alternative(session->remote))
        remote_move_on(session->remote);
    if (stream->has_ended) {
        session->failure = stream->err;
        session->sent_ms = 0;
    }
}

static enum err_code open_stream(struct lease_session *session, struct err *err)
{
    /* Dialing must not delay the news that the lease is lost. */
    enum err_code code =
        remote_connect(session->remote, deadline_left_ms(session->alive_until_ms), err);
    if (code == ERR_OK)
        code = remote_stream_open(session->remote, &session->stream, LEASE("LeaseKeepAlive"), err);
    return code;
}

static void renew(struct lease_session *session)
{
    struct remote_stream *stream = &session->stream;
    if (session->sent_ms || deadline_left_ms(session->next_ms) ||
        !deadline_left_ms(session->alive_until_ms))
        return;
    if (!stream->remote || stream->has_ended)
        session->failure.code = open_stream(session, &session->failure);
    int64_t now_ms = deadline_now_ms();
    bool is_refused = session->failure.code == ERR_DENIED;
    session->next_ms = now_ms + (is_refused ? AGAIN_REFUSED_MS : AGAIN_MS); /* without a response */
    if (!stream->remote || stream->has_ended)
        return;
    Kv__LeaseKeepAliveRequest request = KV__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = session->lease;
    remote_stream_send_message(stream, &request.base, false);
    session->sent_ms = now_ms;
}

bool session_turn(struct lease_session *session, int timeout_ms)
{
    check_renewal(session); /* other calls on the remote may have received the response */
    renew(session);
    int64_t until_ms = session->sent_ms ? response_deadline_ms(session) : session->next_ms;
    until_ms = deadline_earlier(until_ms, session->alive_until_ms);
    until_ms = deadline_earlier(until_ms, deadline_after_ms(timeout_ms));
    if (remote_is_connected(session->remote))
        remote_turn(session->remote, deadline_left_ms(until_ms));
    else
        signals_wait(deadline_left_ms(deadline_earlier(until_ms, deadline_after_ms(AGAIN_MS))));
    check_renewal(session);
    return deadline_now_ms() < session->alive_until_ms;
}

void session_release(struct lease_session *session)
{
    remote_stream_close(&session->stream);
    buf_release(&session->response);
    session->remote = NULL;
}

void session_close(struct lease_session *session)
{
    struct remote *remote = session->remote;
    struct arena arena = {0};
    struct err ignored;
    if (!remote)
        return;
    session_release(session);
    Kv__LeaseRevokeRequest request = KV__LEASE_REVOKE_REQUEST__INIT;
    request.id = session->lease;
    (void)remote_call(remote, LEASE("LeaseRevoke"), &request.base, REMOTE_REPEATED,
                      &api__response__descriptor, &arena, &ignored);
    arena_release(&arena);
}
