/* HTTP/2 by nghttp2: the session, and what is sent. An answer is HEADERS, DATA, and HEADERS again
 * with the status (the trailers); HEADERS alone when there was no message. Messages are copied
 * once, from their call to the buffer that is written (NGHTTP2_DATA_FLAG_NO_COPY). */
#include "cluster/rpc/rpc_internal.h"

#include <nghttp2/nghttp2.h>
#include <stdio.h>

/* Names and values that live as long as the program; nghttp2 does not copy them. */
#define STATIC_HEADER(name, value)                                                                 \
    {                                                                                              \
        (uint8_t *)(name), (uint8_t *)(value), sizeof(name) - 1, sizeof(value) - 1,                \
            NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE                           \
    }

#define FRAME_HEAD_SIZE 9
#define STATUS_HEADERS_MAX 3
#define QUEUED_FRAME_SIZE 256 /* nghttp2's memory for a frame that waits */

/* ---- what is sent ---- */

static nghttp2_nv text_header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

/* grpc-status, and grpc-message if there is a text. digits: room for the number; both are copied by
 * nghttp2. */
static size_t status_headers(const struct rpc_call *call, char digits[2][12], nghttp2_nv *to)
{
    to[0] = (nghttp2_nv)STATIC_HEADER("grpc-status", "0");
    if (call->status != GRPC_OK) {
        (void)snprintf(digits[0], 12, "%d", call->status);
        to[0] = text_header("grpc-status", digits[0]);
    }
    size_t count = 1;
    if (call->text)
        to[count++] = text_header("grpc-message", call->text);
    if (call->cause) {
        (void)snprintf(digits[1], 12, "%d", call->cause);
        to[count++] = text_header(RPC_CAUSE_HEADER, digits[1]);
    }
    return count;
}

static void submit_trailer(struct rpc_call *call)
{
    char digits[2][12];
    nghttp2_nv headers[STATUS_HEADERS_MAX];
    size_t count = status_headers(call, digits, headers);
    (void)nghttp2_submit_trailer(call->rpc->session, call->stream_id, headers, count);
}

/* Returns the size of the call's next DATA frame, whose bytes on_send_data then copies. The last
 * frame ends the stream of a plain request, but not that of a gRPC call, whose trailers follow. */
static ssize_t on_read(nghttp2_session *session, int32_t stream_id, uint8_t *room, size_t size,
                       uint32_t *ret_flags, nghttp2_data_source *source, void *context)
{
    (void)session, (void)stream_id, (void)room, (void)context;
    struct rpc_call *call = source->ptr;
    if (!call->unsent && !call->is_finished) {
        call->is_deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    *ret_flags = NGHTTP2_DATA_FLAG_NO_COPY;
    if (size < call->unsent)
        return (ssize_t)size;
    if (call->is_finished && call->kind == RPC_CALL_HTTP) {
        *ret_flags |= NGHTTP2_DATA_FLAG_EOF;
    } else if (call->is_finished) {
        *ret_flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        submit_trailer(call);
    }
    return (ssize_t)call->unsent;
}

/* Grows the output once for the frames of a large response, as far as the client's windows admit.
 */
static void reserve_frames(struct rpc *rpc, const struct rpc_call *call, size_t frame_size)
{
    int32_t stream = nghttp2_session_get_stream_remote_window_size(rpc->session, call->stream_id);
    int32_t connection = nghttp2_session_get_remote_window_size(rpc->session);
    int32_t window = stream < connection ? stream : connection;
    size_t size = rpc->to_size - rpc->to->size + frame_size;
    if (size > call->unsent)
        size = call->unsent;
    if (window > 0)
        buf_reserve(rpc->to, size < (size_t)window ? size : (size_t)window);
}

static int on_send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *head,
                        size_t size, nghttp2_data_source *source, void *context)
{
    (void)session, (void)frame;
    struct rpc *rpc = context;
    struct rpc_call *call = source->ptr;
    if (rpc->to->size >= rpc->to_size)
        return NGHTTP2_ERR_WOULDBLOCK;
    if (size < call->unsent)
        reserve_frames(rpc, call, size);
    buf_append(rpc->to, bytes_of(head, FRAME_HEAD_SIZE));
    rpc_call_take(call, rpc->to, size);
    return 0;
}

static void submit_headers(struct rpc_call *call)
{
    static const nghttp2_nv headers[] = {STATIC_HEADER(":status", "200"),
                                         STATIC_HEADER("content-type", "application/grpc")};
    nghttp2_data_provider provider = {{.ptr = call}, on_read};
    (void)nghttp2_submit_response(call->rpc->session, call->stream_id, headers,
                                  ARRAY_COUNT(headers), &provider);
}

/* Answers with a status alone. An unknown encoding is answered with those that are known. */
static void submit_status(struct rpc_call *call)
{
    char digits[2][12];
    nghttp2_nv headers[3 + STATUS_HEADERS_MAX] = {
        STATIC_HEADER(":status", "200"), STATIC_HEADER("content-type", "application/grpc")};
    size_t count = 2 + status_headers(call, digits, headers + 2);
    if (call->status == GRPC_UNIMPLEMENTED)
        headers[count++] = (nghttp2_nv)STATIC_HEADER("grpc-accept-encoding", "identity,gzip");
    (void)nghttp2_submit_response(call->rpc->session, call->stream_id, headers, count, NULL);
}

void http2_send(struct rpc_call *call)
{
    /* The first output submits the headers. A call that is finished by then has no message. */
    if (!call->has_headers) {
        call->has_headers = true;
        if (call->is_finished)
            submit_status(call);
        else
            submit_headers(call);
    } else if (call->is_deferred) {
        call->is_deferred = false;
        (void)nghttp2_session_resume_data(call->rpc->session, call->stream_id);
    }
    rpc_has_output(call->rpc);
}

void http2_send_head(struct rpc_call *call, int status, const char *type, size_t size)
{
    char status_text[12], size_text[24];
    (void)snprintf(status_text, sizeof(status_text), "%d", status);
    (void)snprintf(size_text, sizeof(size_text), "%zu", size);
    nghttp2_nv headers[] = {text_header(":status", status_text), text_header("content-type", type),
                            text_header("content-length", size_text)};
    nghttp2_data_provider provider = {{.ptr = call}, on_read};
    (void)nghttp2_submit_response(call->rpc->session, call->stream_id, headers,
                                  ARRAY_COUNT(headers) - (size == RPC_SIZE_UNKNOWN), &provider);
    rpc_has_output(call->rpc);
}

struct rpc_call *http2_find(const struct rpc *rpc, int32_t stream_id)
{
    return nghttp2_session_get_stream_user_data(rpc->session, stream_id);
}

void http2_refuse(struct rpc_call *call, const char *http_status)
{
    nghttp2_nv header = text_header(":status", http_status);
    call->is_finished = call->has_headers = true;
    (void)nghttp2_submit_response(call->rpc->session, call->stream_id, &header, 1, NULL);
}

void http2_reset(struct rpc_call *call)
{
    (void)nghttp2_submit_rst_stream(call->rpc->session, NGHTTP2_FLAG_NONE, call->stream_id,
                                    NGHTTP2_CANCEL);
    rpc_has_output(call->rpc);
}

/* A client that has not ended its side of an answered call is told that the rest is not needed (RFC
 * 9113, 8.1). */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    struct rpc *rpc = context;
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
        return 0;
    rpc->idle_frames -= RPC_IDLE_FRAMES_PER_SENT;
    if (rpc->idle_frames < 0)
        rpc->idle_frames = 0;
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call && !call->is_half_closed && frame->hd.flags & NGHTTP2_FLAG_END_STREAM)
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                        NGHTTP2_NO_ERROR);
    return 0;
}

void http2_grant(struct rpc_call *call, size_t size)
{
    call->window += size;
    (void)nghttp2_submit_window_update(call->rpc->session, NGHTTP2_FLAG_NONE, call->stream_id,
                                       (int32_t)size);
    rpc_has_output(call->rpc);
}

/* ---- the session ---- */

/* nghttp2's validation of requests refuses an authority that is no host. gRPC libraries send the
 * path of a socket there, or a list of endpoints. So rpc_received_nghttp2.c validates instead. */
static nghttp2_option *new_options(void)
{
    nghttp2_option *option;
    CHECK(nghttp2_option_new(&option) == 0);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    nghttp2_option_set_no_http_messaging(option, 1);
#ifdef HAVE_NGHTTP2_OPTION_SET_STREAM_RESET_RATE_LIMIT
    /* nghttp2 has a limit of its own for resets, which gives no credit for responses. It gets the
     * same numbers as ours. */
    nghttp2_option_set_stream_reset_rate_limit(option, RPC_IDLE_FRAMES_MAX, RPC_IDLE_FRAMES_PER_S);
#endif
    return option;
}

static void submit_settings(nghttp2_session *session)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, RPC_CALLS_MAX},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, RPC_HEADERS_SIZE_MAX},
    };
    CHECK(nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings, ARRAY_COUNT(settings)) ==
          0);
    CHECK(nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0,
                                                RPC_CONNECTION_WINDOW) == 0);
}

void http2_open(struct rpc *rpc)
{
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option = new_options();
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    http2_set_received_callbacks(callbacks);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, on_send_data);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    CHECK(nghttp2_session_server_new2(&rpc->session, callbacks, rpc, option) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(option);
    submit_settings(rpc->session);
}

void http2_close(struct rpc *rpc)
{
    nghttp2_session_del(rpc->session);
    rpc->session = NULL;
}

static void account_frames(struct rpc *rpc)
{
    budget_set(&rpc->share, &rpc->frames_charged,
               nghttp2_session_get_outbound_queue_size(rpc->session) * QUEUED_FRAME_SIZE);
}

enum err_code http2_receive(struct rpc *rpc, struct bytes from, struct err *err)
{
    ssize_t size = nghttp2_session_mem_recv(rpc->session, from.data, from.size);
    account_frames(rpc);
    if (size >= 0)
        return ERR_OK;
    bool floods = rpc->idle_frames > RPC_IDLE_FRAMES_MAX || size == NGHTTP2_ERR_FLOODED;
    (void)nghttp2_session_terminate_session(rpc->session, floods ? NGHTTP2_ENHANCE_YOUR_CALM
                                                                 : NGHTTP2_PROTOCOL_ERROR);
    return err_set(err, ERR_INVALID, "%s",
                   floods ? "the client sends too many frames without a request"
                          : nghttp2_strerror((int)size));
}

void http2_take(struct rpc *rpc)
{
    const uint8_t *data;
    ssize_t size = 1;
    while (size > 0 && rpc->to->size < rpc->to_size) {
        size = nghttp2_session_mem_send(rpc->session, &data);
        if (size > 0)
            buf_append(rpc->to, bytes_of(data, (size_t)size));
    }
    rpc->is_broken |= size < 0;
    account_frames(rpc);
}

bool http2_wants_to_send(const struct rpc *rpc)
{
    return nghttp2_session_want_write(rpc->session);
}

bool http2_is_over(const struct rpc *rpc)
{
    return !nghttp2_session_want_write(rpc->session) &&
           (rpc->is_broken || !nghttp2_session_want_read(rpc->session));
}

void http2_shut_down(struct rpc *rpc)
{
    int32_t last = nghttp2_session_get_last_proc_stream_id(rpc->session);
    (void)nghttp2_submit_goaway(rpc->session, NGHTTP2_FLAG_NONE, last, NGHTTP2_NO_ERROR, NULL, 0);
}

void http2_ping(struct rpc *rpc)
{
    (void)nghttp2_submit_ping(rpc->session, NGHTTP2_FLAG_NONE, NULL);
}
