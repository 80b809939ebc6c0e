/* Plain HTTP requests (rpc.h), over HTTP/1 or HTTP/2. Each is a call of an internal method, so that
 * its response is queued and charged like any other. The token that names a request is the stream
 * id of its call. */
#include "cluster/rpc/rpc_internal.h"

#include "cluster/rpc/percent.h"

static void on_drained(struct rpc_call *call)
{
    if (call->answerer && !call->answerer->is_brief)
        call->answerer->drained(call->user);
}

static void on_ended(struct rpc_call *call)
{
    if (call->answerer)
        call->answerer->gone(call->user);
}

void rpc_http_open(struct rpc_call *call)
{
    static const struct rpc_method method = {
        .drained = on_drained, .ended = on_ended, .is_unary = true};
    call->kind = RPC_CALL_HTTP;
    call->method = &method;
}

void rpc_http_dispatch(struct rpc_call *call)
{
    struct rpc *rpc = call->rpc;
    struct bytes target = rpc_header(call, ":path"), method = rpc_header(call, ":method");
    const uint8_t *mark = target.size ? memchr(target.data, '?', target.size) : NULL;
    struct buf path = {0};
    buf_append(&path, bytes_of(target.data, mark ? (size_t)(mark - target.data) : target.size));
    /* To save memory, HTTP/2 does not store the header :method if it is POST. */
    struct rpc_http request = {.method = call->is_post ? BYTES_LITERAL("POST") : method,
                               .query = bytes_skip(target, path.size + 1),
                               .body = buf_bytes(&call->body),
                               .headers = buf_bytes(&call->headers),
                               .is_local = rpc->is_local};
    request.path = bytes_of(path.data, percent_decode(path.data, path.size));
    call->is_head = bytes_equal(method, BYTES_LITERAL("HEAD"));
    rpc->host.http(rpc->host.context, rpc, (uint64_t)call->stream_id, &request);
    buf_release(&path);
    /* The body stays valid if the host has called rpc_http_keep. */
    if (!call->answerer)
        buf_release(&call->body);
    rpc_frame_release(call);
}

/* Returns the call if it still waits for its response, else NULL. */
static struct rpc_call *find(const struct rpc *rpc, uint64_t token)
{
    struct rpc_call *call =
        rpc->protocol == RPC_HTTP2 ? http2_find(rpc, (int32_t)token) : http1_current(rpc);
    bool is_open = call && (uint64_t)call->stream_id == token && !call->is_finished;
    return is_open ? call : NULL;
}

static void send_head(struct rpc_call *call, int status, const char *type, size_t size)
{
    call->has_headers = true;
    if (call->rpc->protocol == RPC_HTTP2)
        http2_send_head(call, status, type, size);
    else
        http1_send_head(call, status, type, size);
}

/* Queues head, which is the framing of an HTTP/1 chunk or empty, and then body. The response to a
 * HEAD request gets neither. */
static void send_body(struct rpc_call *call, struct bytes head, struct bytes body)
{
    if (call->is_head || !(head.size + body.size))
        return;
    struct blob *blob = blob_copy(body);
    rpc_call_push(call, head, blob);
    blob_unref(blob);
}

static void finish(struct rpc_call *call)
{
    call->answerer = NULL;
    call->is_finished = true;
    rpc_call_wake(call);
}

void rpc_http_answer(struct rpc *rpc, uint64_t token, int status, const char *type,
                     struct bytes body)
{
    struct rpc_call *call = find(rpc, token);
    if (!call)
        return;
    send_head(call, status, type, body.size);
    send_body(call, BYTES_EMPTY, body);
    finish(call);
}

void rpc_http_keep(struct rpc *rpc, uint64_t token, const struct rpc_http_answerer *answerer,
                   void *context)
{
    struct rpc_call *call = find(rpc, token);
    CHECK(call);
    call->answerer = answerer;
    call->user = context;
}

void rpc_http_begin(struct rpc *rpc, uint64_t token, const char *type)
{
    struct rpc_call *call = find(rpc, token);
    if (call)
        send_head(call, 200, type, RPC_SIZE_UNKNOWN);
}

void rpc_http_part(struct rpc *rpc, uint64_t token, struct bytes part)
{
    struct rpc_call *call = find(rpc, token);
    struct buf size = {0};
    if (!call)
        return;
    if (call->is_chunked)
        buf_append_format(&size, "%zx\r\n", part.size);
    send_body(call, buf_bytes(&size), part);
    if (call->is_chunked)
        send_body(call, BYTES_LITERAL("\r\n"), BYTES_EMPTY);
    buf_release(&size);
}

void rpc_http_end(struct rpc *rpc, uint64_t token)
{
    struct rpc_call *call = find(rpc, token);
    if (!call)
        return;
    if (call->is_chunked)
        send_body(call, BYTES_LITERAL("0\r\n\r\n"), BYTES_EMPTY);
    finish(call);
}

size_t rpc_http_unsent(const struct rpc *rpc, uint64_t token)
{
    const struct rpc_call *call = find(rpc, token);
    return call ? rpc_unsent(call) : 0;
}
