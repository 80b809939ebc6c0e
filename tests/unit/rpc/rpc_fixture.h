/* An nghttp2 client session connected in memory to an rpc.h connection, and test methods that
 * record their input. pump transfers data in both directions until both sides are idle; the server
 * receives it in chunks of client.piece bytes. */
#ifndef TESTS_RPC_FIXTURE_H
#define TESTS_RPC_FIXTURE_H

#include "tests/test.h"

#include <nghttp2/nghttp2.h>

#include "cluster/rpc/rpc_internal.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define ANSWERS_MAX 20000

/* One stream. The first four fields are the request, and the others record the response. */
struct answer {
    struct buf request;
    size_t sent;      /* bytes of request that nghttp2 has taken */
    bool ends;        /* the client half-closes behind request */
    bool is_deferred; /* nghttp2 waits for more of request */
    /* The headers :status, content-type, grpc-status, grpc-message and grpc-accept-encoding. */
    char status[8], type[40], grpc_status[8], text[200], encodings[20];
    struct buf data;
    size_t header_frames;
    bool is_closed;
    uint32_t error; /* the HTTP/2 code with which the stream was closed */
};

/* Both ends of one connection. A test may set piece, now_ms and is_deaf. The fields after those
 * record results. */
struct client {
    struct rpc *rpc; /* the server's end, which is under test */
    nghttp2_session *session;
    struct answer *answers; /* by stream id / 2 */
    size_t piece;           /* bytes per call of rpc_receive; 0: all at once */
    int64_t now_ms;
    bool is_deaf;      /* it does not read */
    bool is_gone_away; /* it has received a GOAWAY */
    uint32_t goaway_error;
    enum err_code code; /* of rpc_receive */
    size_t pings;       /* that the server has sent */
};

/* What the server's methods have recorded since client_open. */
static struct seen {
    size_t begun, messages, half_closed, drained, ended, served; /* numbers of callbacks */
    struct buf last;                                             /* the last message */
    struct rpc_call *call; /* the newest call, until it ends */
    int64_t time_left;     /* this and token: of the newest call, when it began */
    char token[20];
} seen;

/* ---- methods ---- */

static void on_begin(struct rpc_call *call)
{
    seen.begun++;
    seen.call = call;
    seen.time_left =
        call->deadline_ms == INT64_MAX ? INT64_MAX : call->deadline_ms - call->rpc->now_ms;
    struct bytes token = rpc_header(call, "token");
    (void)snprintf(seen.token, sizeof(seen.token), "%.*s", (int)token.size,
                   token.data ? (const char *)token.data : "");
    assert_null(*rpc_user(call));
    *rpc_user(call) = mem_xstrdup("user");
}

static void on_ended(struct rpc_call *call)
{
    seen.ended++;
    rpc_send(call, BYTES_LITERAL("dropped"), NULL); /* output after the end must be ignored */
    rpc_finish(call, GRPC_OK, NULL);
    free(*rpc_user(call));
    if (seen.call == call)
        seen.call = NULL;
}

static void on_recorded(struct rpc_call *call, struct bytes message)
{
    (void)call;
    seen.messages++;
    buf_assign(&seen.last, message);
}

static void on_echo(struct rpc_call *call, struct bytes message)
{
    on_recorded(call, message);
    rpc_send(call, message, NULL);
    rpc_finish(call, GRPC_OK, NULL);
}

static void on_chat(struct rpc_call *call, struct bytes message)
{
    on_recorded(call, message);
    struct blob *body = blob_copy(message);
    rpc_send(call, BYTES_LITERAL(">"), body);
    blob_unref(body);
}

static void on_chat_paused(struct rpc_call *call, struct bytes message)
{
    on_chat(call, message);
    rpc_pause(call);
}

static void on_chat_ended(struct rpc_call *call)
{
    seen.half_closed++;
    rpc_finish(call, GRPC_OK, NULL);
}

static void on_refused(struct rpc_call *call, struct bytes message)
{
    on_recorded(call, message);
    rpc_finish(call, GRPC_NOT_FOUND, "100% \303\244\n");
}

/* Sends a large response, once rpc_enter has given the call one of the RPC_LARGE_MAX places. */
static void on_turn(struct rpc_call *call)
{
    static const uint8_t answer[100000];
    seen.served++;
    rpc_send(call, bytes_of(answer, sizeof(answer)), NULL);
    rpc_finish(call, GRPC_OK, NULL);
}

static void on_large(struct rpc_call *call, struct bytes message)
{
    on_recorded(call, message);
    if (rpc_enter(call))
        on_turn(call);
}

static void on_drained(struct rpc_call *call)
{
    (void)call;
    seen.drained++;
}

static const struct rpc_method methods[] = {
    {"/t/Echo", on_begin, on_echo, .ended = on_ended, .is_unary = true},
    {"/t/Chat", on_begin, on_chat, on_chat_ended, on_drained, .ended = on_ended},
    {"/t/Pause", on_begin, on_chat_paused, on_chat_ended, .ended = on_ended},
    {"/t/Refuse", on_begin, on_refused, .ended = on_ended, .is_unary = true},
    {"/t/Silent", on_begin, on_recorded, .drained = on_drained, .ended = on_ended},
    {"/t/Large", on_begin, on_large, .turn = on_turn, .ended = on_ended, .is_unary = true},
};

static const struct rpc_method *find_method(void *context, struct bytes path)
{
    (void)context;
    for (size_t i = 0; i < ARRAY_COUNT(methods); i++)
        if (bytes_equal(path, bytes_of_text(methods[i].path)))
            return &methods[i];
    return NULL;
}

/* ---- the client's callbacks ---- */

static struct answer *answer_of(struct client *client, int32_t stream_id)
{
    assert_true(stream_id > 0 && stream_id / 2 < ANSWERS_MAX);
    return &client->answers[stream_id / 2];
}

static void copy_text(char *to, size_t size, const uint8_t *from, size_t from_size)
{
    (void)snprintf(to, size, "%.*s", (int)from_size, from);
}

static int client_on_header(nghttp2_session *session, const nghttp2_frame *frame,
                            const uint8_t *name, size_t name_size, const uint8_t *value,
                            size_t value_size, uint8_t flags, void *context)
{
    (void)session, (void)flags;
    struct answer *answer = answer_of(context, frame->hd.stream_id);
    struct bytes key = bytes_of(name, name_size);
    if (bytes_equal(key, BYTES_LITERAL(":status")))
        copy_text(answer->status, sizeof(answer->status), value, value_size);
    else if (bytes_equal(key, BYTES_LITERAL("content-type")))
        copy_text(answer->type, sizeof(answer->type), value, value_size);
    else if (bytes_equal(key, BYTES_LITERAL("grpc-status")))
        copy_text(answer->grpc_status, sizeof(answer->grpc_status), value, value_size);
    else if (bytes_equal(key, BYTES_LITERAL("grpc-message")))
        copy_text(answer->text, sizeof(answer->text), value, value_size);
    else if (bytes_equal(key, BYTES_LITERAL("grpc-accept-encoding")))
        copy_text(answer->encodings, sizeof(answer->encodings), value, value_size);
    return 0;
}

static int client_on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    (void)session;
    struct client *client = context;
    if (frame->hd.type == NGHTTP2_HEADERS)
        answer_of(client, frame->hd.stream_id)->header_frames++;
    if (frame->hd.type == NGHTTP2_PING && !(frame->hd.flags & NGHTTP2_FLAG_ACK))
        client->pings++;
    if (frame->hd.type == NGHTTP2_GOAWAY) {
        client->is_gone_away = true;
        client->goaway_error = frame->goaway.error_code;
    }
    return 0;
}

static int client_on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id,
                          const uint8_t *data, size_t size, void *context)
{
    (void)session, (void)flags;
    buf_append(&answer_of(context, stream_id)->data, bytes_of(data, size));
    return 0;
}

static int client_on_closed(nghttp2_session *session, int32_t stream_id, uint32_t error,
                            void *context)
{
    (void)session;
    struct answer *answer = answer_of(context, stream_id);
    answer->is_closed = true;
    answer->error = error;
    return 0;
}

static ssize_t client_on_read(nghttp2_session *session, int32_t stream_id, uint8_t *to, size_t size,
                              uint32_t *flags, nghttp2_data_source *source, void *context)
{
    (void)session, (void)source;
    struct answer *answer = answer_of(context, stream_id);
    size_t left = answer->request.size - answer->sent;
    if (!left && !answer->ends) {
        answer->is_deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    if (left > size)
        left = size;
    if (left)
        memcpy(to, answer->request.data + answer->sent, left);
    answer->sent += left;
    if (answer->ends && answer->sent == answer->request.size)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)left;
}

/* ---- the client ---- */

/* host may be NULL, for a server with the methods above. */
static void client_open(struct client *client, const struct rpc_host *host)
{
    nghttp2_session_callbacks *callbacks;
    static const struct rpc_host usual = {.find = find_method};
    buf_release(&seen.last);
    seen = (struct seen){0};
    *client = (struct client){.now_ms = 1000};
    client->answers = mem_xzalloc(ANSWERS_MAX * sizeof(*client->answers));
    client->rpc = rpc_new(host ? host : &usual, "client:1", client->now_ms);
    assert_int_equal(nghttp2_session_callbacks_new(&callbacks), 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, client_on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, client_on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, client_on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, client_on_closed);
    assert_int_equal(nghttp2_session_client_new(&client->session, callbacks, client), 0);
    nghttp2_session_callbacks_del(callbacks);
    assert_int_equal(nghttp2_submit_settings(client->session, NGHTTP2_FLAG_NONE, NULL, 0), 0);
}

static void client_close(struct client *client)
{
    rpc_free(client->rpc);
    nghttp2_session_del(client->session);
    for (size_t i = 0; i < ANSWERS_MAX; i++) {
        buf_release(&client->answers[i].request);
        buf_release(&client->answers[i].data);
    }
    free(client->answers);
    assert_int_equal(seen.begun, seen.ended);
    buf_release(&seen.last);
}

static void client_feed(struct client *client, struct bytes from)
{
    while (from.size && !client->code) {
        size_t size = client->piece && client->piece < from.size ? client->piece : from.size;
        /* A copy of its own, so that a sanitizer sees who reads it later. */
        uint8_t *copy = mem_xalloc(size);
        memcpy(copy, from.data, size);
        client->code = rpc_receive(client->rpc, bytes_of(copy, size), client->now_ms, NULL);
        free(copy);
        from = bytes_skip(from, size);
    }
}

static bool client_listen(struct client *client)
{
    struct buf taken = {0};
    while (!client->is_deaf && rpc_take(client->rpc, &taken, 10000)) {
    }
    bool has_any = taken.size > 0;
    if (has_any)
        assert_int_equal(nghttp2_session_mem_recv(client->session, taken.data, taken.size),
                         taken.size);
    buf_release(&taken);
    return has_any;
}

static void pump(struct client *client)
{
    const uint8_t *data;
    bool is_busy = true;
    while (is_busy) {
        ssize_t size = nghttp2_session_mem_send(client->session, &data);
        assert_true(size >= 0);
        client_feed(client, bytes_of(data, (size_t)size));
        is_busy = client_listen(client) || size > 0;
    }
}

static nghttp2_nv header_of(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NONE};
}

/* Appends message with the prefix of gRPC: a byte for "not compressed", and the size. */
static void append_message(struct buf *to, struct bytes message)
{
    uint32_t size_be = htobe32((uint32_t)message.size);
    buf_append_u8(to, 0);
    buf_append(to, bytes_of(&size_be, sizeof(size_be)));
    buf_append(to, message);
}

/* Begins a call with one more header (NULL: none), and returns its stream. */
static int32_t client_begin(struct client *client, const char *path, const char *name,
                            const char *value)
{
    nghttp2_nv headers[] = {header_of(":method", "POST"),
                            header_of(":scheme", "http"),
                            header_of(":path", path),
                            header_of(":authority", "member"),
                            header_of("te", "trailers"),
                            header_of("content-type", "application/grpc"),
                            header_of(name ? name : "user-agent", name ? value : "test")};
    nghttp2_data_provider provider = {.read_callback = client_on_read};
    int32_t id = nghttp2_submit_request(client->session, NULL, headers, ARRAY_COUNT(headers),
                                        &provider, NULL);
    assert_true(id > 0);
    return id;
}

static void client_send(struct client *client, int32_t id, struct bytes message, bool ends)
{
    struct answer *answer = answer_of(client, id);
    append_message(&answer->request, message);
    answer->ends = ends;
    if (answer->is_deferred)
        assert_int_equal(nghttp2_session_resume_data(client->session, id), 0);
    answer->is_deferred = false;
}

static inline void client_end(struct client *client, int32_t id)
{
    struct answer *answer = answer_of(client, id);
    answer->ends = true;
    if (answer->is_deferred)
        assert_int_equal(nghttp2_session_resume_data(client->session, id), 0);
    answer->is_deferred = false;
}

/* One unary call, to its end. */
static struct answer *client_call(struct client *client, const char *path, struct bytes message)
{
    int32_t id = client_begin(client, path, NULL, NULL);
    client_send(client, id, message, true);
    pump(client);
    return answer_of(client, id);
}

static void assert_message(struct answer *answer, struct bytes message)
{
    struct buf expected = {0};
    append_message(&expected, message);
    assert_bytes_equal(buf_bytes(&answer->data), buf_bytes(&expected));
    buf_release(&expected);
}

#endif
