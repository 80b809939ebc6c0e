/* HTTP/2 by nghttp2: what came. A call begins when all its headers are there, and is gone when
 * nghttp2 closes its stream. Frames that ask for nothing are counted, and a client that sends many
 * more of them than it gets answers loses its connection. */
#include "cluster/rpc/rpc_internal.h"

#include <nghttp2/nghttp2.h>
#include <stdio.h>

#include "cluster/rpc/headers.h"

/* ---- floods ---- */

/* Counts a frame without a request (RPC_IDLE_FRAMES_MAX). Returns 0, or above the limit the error
 * with which nghttp2 ends the connection. */
static int count_idle_frame(struct rpc *rpc)
{
    int64_t forgotten = (rpc->now_ms - rpc->idle_frames_ms) * RPC_IDLE_FRAMES_PER_S / 1000;
    if (forgotten > 0) {
        rpc->idle_frames_ms = rpc->now_ms;
        rpc->idle_frames = rpc->idle_frames > forgotten ? rpc->idle_frames - forgotten : 0;
    }
    return ++rpc->idle_frames > RPC_IDLE_FRAMES_MAX ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
}

/* Window updates follow what was sent; headers and data are requests, unless they are empty. */
static int on_begin_frame(nghttp2_session *session, const nghttp2_frame_hd *head, void *context)
{
    struct rpc *rpc = context;
    (void)session;
    rpc->has_greeted = true;
    bool is_work =
        head->type == NGHTTP2_HEADERS || head->type == NGHTTP2_WINDOW_UPDATE ||
        (head->type == NGHTTP2_DATA && (head->length || head->flags & NGHTTP2_FLAG_END_STREAM));
    return is_work ? 0 : count_idle_frame(rpc);
}

/* Invalid frames count as idle. They include calls beyond RPC_CALLS_MAX, which nghttp2 refuses one
 * by one until the client has acknowledged that limit. */
static int on_invalid_frame(nghttp2_session *session, const nghttp2_frame *frame, int error,
                            void *context)
{
    (void)session, (void)frame, (void)error;
    return count_idle_frame(context);
}

/* ---- headers ---- */

/* Resets the stream of a malformed request. Returns the result of a header callback. */
static int reset_malformed(struct rpc *rpc, const nghttp2_frame *frame)
{
    (void)nghttp2_submit_rst_stream(rpc->session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                    NGHTTP2_PROTOCOL_ERROR);
    int error = count_idle_frame(rpc);
    return error ? error : NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    if (frame->headers.cat == NGHTTP2_HCAT_REQUEST)
        (void)nghttp2_session_set_stream_user_data(session, frame->hd.stream_id,
                                                   rpc_call_new(context, frame->hd.stream_id));
    else if (!(frame->hd.flags & NGHTTP2_FLAG_END_STREAM)) /* trailers end a request */
        return reset_malformed(context, frame);
    return 0;
}

/* "application/grpc", alone or with a suffix or parameters. */
static bool is_grpc(struct bytes type)
{
    struct bytes grpc = BYTES_LITERAL("application/grpc");
    return bytes_starts_with(type, grpc) &&
           (type.size == grpc.size || type.data[grpc.size] == '+' || type.data[grpc.size] == ';');
}

/* Interprets a header, or stores it for rpc_header. To save memory, one that is interpreted here is
 * stored only if a plain request or an error message may need it, and those that nobody reads are
 * dropped. */
static void read_header(struct rpc_call *call, struct bytes name, struct bytes value)
{
    if (bytes_equal(name, BYTES_LITERAL(":path"))) {
        call->method = call->rpc->host.find(call->rpc->host.context, value);
        if (!call->method)
            headers_add(&call->headers, name, value);
    } else if (bytes_equal(name, BYTES_LITERAL(":method"))) {
        call->is_post = bytes_equal(value, BYTES_LITERAL("POST"));
        if (!call->is_post)
            headers_add(&call->headers, name, value);
    } else if (bytes_equal(name, BYTES_LITERAL("content-type"))) {
        call->is_grpc = is_grpc(value);
    } else if (bytes_equal(name, BYTES_LITERAL("grpc-timeout"))) {
        rpc_call_set_timeout(call, value);
        if (!call->method) /* for the gateway */
            headers_add(&call->headers, name, value);
    } else if (name.size && name.data[0] != ':' && !bytes_equal(name, BYTES_LITERAL("te")) &&
               !bytes_equal(name, BYTES_LITERAL("user-agent"))) {
        headers_add(&call->headers, name, value);
    }
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *context)
{
    (void)flags;
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (!call || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    if (!nghttp2_check_header_name(name, name_size) ||
        !nghttp2_check_header_value(value, value_size))
        return reset_malformed(context, frame);
    /* HTTP/2 counts 32 bytes of overhead for each header (RFC 9113, 6.5.2). */
    call->headers_size += name_size + value_size + 32;
    if (call->headers_size > RPC_HEADERS_SIZE_MAX)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    size_t capacity = call->headers.capacity;
    read_header(call, bytes_of(name, name_size), bytes_of(value, value_size));
    if (call->headers.capacity != capacity)
        rpc_call_account(call);
    return 0;
}

/* ---- calls ---- */

static void refuse_unknown(struct rpc_call *call)
{
    struct bytes path = rpc_header(call, ":path");
    char text[200];
    (void)snprintf(text, sizeof(text), "unknown method %.*s",
                   (int)(path.size < 150 ? path.size : 150), path.data);
    rpc_finish(call, GRPC_UNIMPLEMENTED, text);
}

static void refuse_encoding(struct rpc_call *call, struct bytes encoding)
{
    char text[200];
    (void)snprintf(text, sizeof(text),
                   "grpc: Decompressor is not installed for grpc-encoding \"%.*s\"",
                   (int)(encoding.size < 50 ? encoding.size : 50), encoding.data);
    rpc_finish(call, GRPC_UNIMPLEMENTED, text);
}

static void begin(struct rpc_call *call)
{
    struct bytes encoding = rpc_header(call, "grpc-encoding");
    call->is_gzip = bytes_equal(encoding, BYTES_LITERAL("gzip"));
    if (!call->method && !rpc_header(call, ":path").size) {
        http2_refuse(call, "400");
    } else if (!call->is_grpc && !call->method && call->rpc->host.http) {
        rpc_http_open(call);
    } else if (!call->is_post) {
        http2_refuse(call, "405");
    } else if (!call->is_grpc) {
        http2_refuse(call, "415");
    } else if (!call->method) {
        refuse_unknown(call);
    } else if (encoding.size && !call->is_gzip &&
               !bytes_equal(encoding, BYTES_LITERAL("identity"))) {
        refuse_encoding(call, encoding);
    } else {
        rpc_call_start(call);
    }
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    (void)context;
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
        return 0;
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (!call)
        return 0;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST)
        begin(call);
    if (frame->hd.flags & NGHTTP2_FLAG_END_STREAM)
        rpc_frame_half_closed(call);
    return 0;
}

/* The connection's window is given back at once: a call that does not go on does not hold up
 * others. */
static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t size, void *context)
{
    (void)flags, (void)context;
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    (void)nghttp2_session_consume_connection(session, size);
    if (call)
        rpc_frame_received(call, bytes_of(data, size));
    return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t stream_id, uint32_t error,
                            void *context)
{
    (void)error, (void)context;
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call)
        rpc_call_end(call);
    return 0;
}

void http2_set_received_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, on_begin_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
}
