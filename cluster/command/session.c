#include "cluster/command/session.h"

#include <stdlib.h>

#include "cluster/client/patience.h"
#include "cluster/command/signals.h"
#include "proto/base/limits.h"
#include "proto/base/wire.h"

#define LEASE(method) "/etcdserverpb.Lease/" method
#define AGAIN_MS 200 /* after a connection broke */

enum err_code session_open(struct session *session, struct remote *remote, int64_t ttl_s,
                           struct err *err)
{
    struct buf request = {0}, answer = {0};
    int64_t began_ms = deadline_now_ms();
    wire_put_some_u64(&request, 1, (uint64_t)ttl_s);
    enum err_code code =
        remote_ask(remote, LEASE("LeaseGrant"), buf_bytes(&request), REMOTE_ONCE, &answer, err);
    if (code == ERR_OK) {
        *session = (struct session){.lease = (int64_t)wire_find_u64(buf_bytes(&answer), 2),
                                    .remote = remote,
                                    .ttl_ms = (int64_t)wire_find_u64(buf_bytes(&answer), 3) * 1000};
        session->alive_until_ms = began_ms + session->ttl_ms;
        session->next_ms = began_ms + session->ttl_ms / 3;
    }
    buf_release(&request);
    buf_release(&answer);
    return code;
}

/* An answer is to the last renewal that was sent: there is never more than one. */
static void take_answers(struct session *session)
{
    struct bytes answer;
    while (session->stream.remote && remote_stream_take(&session->stream, &answer)) {
        int64_t ttl_ms = (int64_t)wire_find_u64(answer, 3) * 1000;
        session->alive_until_ms = ttl_ms ? session->sent_ms + ttl_ms : 0;
        session->next_ms = session->sent_ms + ttl_ms / 3;
        session->sent_ms = 0;
    }
}

static void renew(struct session *session)
{
    struct remote_stream *stream = &session->stream;
    struct buf request = {0};
    bool is_open = stream->remote && !stream->has_ended;
    int64_t now = deadline_now_ms();
    if (now < session->next_ms || (is_open && session->sent_ms))
        return;
    /* Dialing must not delay the news that the lease is lost. */
    if (!is_open &&
        (remote_connect(session->remote, deadline_left_ms(session->alive_until_ms), NULL) !=
             ERR_OK ||
         remote_stream_open(session->remote, stream, LEASE("LeaseKeepAlive"), NULL) != ERR_OK)) {
        session->next_ms = deadline_now_ms() + AGAIN_MS;
        return;
    }
    wire_put_u64(&request, 1, (uint64_t)session->lease);
    remote_stream_send(stream, buf_bytes(&request), false);
    session->sent_ms = now;
    session->next_ms = now + AGAIN_MS; /* if the stream ends without an answer */
    buf_release(&request);
}

bool session_turn(struct session *session, int timeout_ms)
{
    renew(session);
    int64_t now = deadline_now_ms();
    int64_t until_ms =
        session->sent_ms && !session->stream.has_ended ? session->alive_until_ms : session->next_ms;
    until_ms = until_ms < session->alive_until_ms ? until_ms : session->alive_until_ms;
    int64_t wait_ms = until_ms > now ? until_ms - now : 0;
    int wait = timeout_ms >= 0 && timeout_ms < wait_ms ? timeout_ms : (int)wait_ms;
    if (remote_is_connected(session->remote))
        remote_turn(session->remote, wait);
    else
        signals_wait(wait < AGAIN_MS ? wait : AGAIN_MS);
    take_answers(session);
    return deadline_now_ms() < session->alive_until_ms;
}

void session_close(struct session *session)
{
    struct buf request = {0}, answer = {0};
    if (!session->remote)
        return;
    remote_stream_close(&session->stream);
    wire_put_u64(&request, 1, (uint64_t)session->lease);
    (void)!remote_ask(session->remote, LEASE("LeaseRevoke"), buf_bytes(&request), REMOTE_REPEATED,
                      &answer, NULL);
    buf_release(&request);
    buf_release(&answer);
    session->remote = NULL;
}
