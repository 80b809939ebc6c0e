/* gRPC's framing: a stream's bytes are messages, each behind a prefix of five bytes that says
 * whether it is compressed, and its size. A message that lies whole in what rpc_receive was given
 * is not copied. */
#define ZLIB_CONST
#include <stdio.h>
#include <zlib.h>

#include "cluster/rpc/rpc_internal.h"
#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/err.h"

/* ---- gzip ---- */

/* Decompresses gzip (RFC 1952) with zlib. Any thread. */

#define GZIP_FORMAT (16 + MAX_WBITS)

/* Appends the content of from to ret, which the caller releases also after an error.
 * Errors: TOO_BIG ret would exceed size_max; INVALID from is damaged or incomplete. */
static enum err_code gzip_inflate(struct bytes from, size_t size_max, struct buf *ret)
{
    uint8_t chunk[16384];
    z_stream stream = {.next_in = from.data, .avail_in = (uInt)from.size};
    CHECK(stream.avail_in == from.size);
    CHECK(inflateInit2(&stream, GZIP_FORMAT) == Z_OK);
    int result = Z_OK;
    bool fits = true;
    while (result == Z_OK && fits) {
        stream.next_out = chunk;
        stream.avail_out = sizeof(chunk);
        result = inflate(&stream, Z_NO_FLUSH);
        size_t size = sizeof(chunk) - stream.avail_out;
        fits = ret->size + size <= size_max;
        if (fits)
            buf_append(ret, bytes_of(chunk, size));
        if (result == Z_STREAM_END && stream.avail_in) /* another member follows */
            result = inflateReset(&stream);
    }
    (void)inflateEnd(&stream);
    if (!fits)
        return ERR_TOO_BIG;
    return result == Z_STREAM_END ? ERR_OK : ERR_INVALID;
}

/* ---- frames ---- */

/* Inflating costs time on the loop. Output above the usual ratio is limited per connection. */
#define INFLATE_RATIO_FREE 32
#define INFLATE_BYTES_PER_S ((size_t)64 * MIB)

void rpc_frame_prefix(size_t size, uint8_t ret[RPC_PREFIX_SIZE])
{
    uint32_t size_be = htobe32((uint32_t)size);
    ret[0] = 0;
    memcpy(ret + 1, &size_be, sizeof(size_be));
}

uint32_t rpc_frame_size(const uint8_t prefix[RPC_PREFIX_SIZE])
{
    uint32_t size_be;
    memcpy(&size_be, prefix + 1, sizeof(size_be));
    return be32toh(size_be);
}

/* ---- windows ---- */

/* Admits a large message: extends the call's window by size bytes, and charges them to the budget.
 * rpc_internal.h describes this flow control. */
static void let_in(struct rpc_call *call, size_t size)
{
    call->let_in += size;
    call->rpc->let_in += size;
    rpc_call_account(call);
    http2_grant(call, size);
}

static bool may_let_in(struct rpc *rpc, size_t size)
{
    return rpc->let_in + size <= RPC_LET_IN_MAX && budget_admit(&rpc->share, rpc->let_in > 0);
}

/* Makes sure that the client can send the missing bytes of a message. If they exceed its window,
 * the message is admitted now, or waits behind the others. A local call has no window. */
static void ask_for_window(struct rpc_call *call, size_t missing)
{
    if (missing <= call->window || call->to_let_in || call->kind == RPC_CALL_LOCAL)
        return;
    size_t size = missing - call->window;
    if (list_is_empty(&call->rpc->waiting) && may_let_in(call->rpc, size)) {
        let_in(call, size);
        return;
    }
    call->to_let_in = size;
    list_push_back(&call->rpc->waiting, &call->waits);
}

void rpc_frame_admit_waiting(struct rpc *rpc)
{
    while (!list_is_empty(&rpc->waiting)) {
        struct rpc_call *call = container_of(rpc->waiting.next, struct rpc_call, waits);
        if (!may_let_in(rpc, call->to_let_in))
            return;
        list_remove(&call->waits);
        let_in(call, call->to_let_in);
        call->to_let_in = 0;
    }
}

void rpc_frame_release(struct rpc_call *call)
{
    call->rpc->let_in -= call->let_in;
    call->let_in = call->to_let_in = 0;
    list_remove(&call->waits);
    if (call->rpc->lent == call)
        call->rpc->lent = NULL;
    rpc_call_account(call);
    rpc_frame_admit_waiting(call->rpc);
}

void rpc_frame_return_window(struct rpc_call *call)
{
    if (call->is_paused || call->held.size)
        return;
    if (call->kind == RPC_CALL_GRPC && !call->method->is_unary && call->unsent <= RPC_UNSENT_LOW &&
        call->window < RPC_WINDOW_SIZE / 2)
        http2_grant(call, RPC_WINDOW_SIZE - call->window);
}

/* ---- messages ---- */

/* Keeps the message of a unary call until the end of the stream, which usually follows in the same
 * read. If the message lies in the bytes that rpc_receive was given, it is only borrowed ("lent").
 * One call at a time may borrow, so an earlier one must copy its message now. */
static void keep_unary(struct rpc_call *call, struct bytes message)
{
    call->has_message = true;
    call->message = message;
    if (!call->body.size && message.size) {
        rpc_frame_keep_lent(call->rpc);
        call->rpc->lent = call;
    }
}

void rpc_frame_keep_lent(struct rpc *rpc)
{
    struct rpc_call *call = rpc->lent;
    if (!call)
        return;
    rpc->lent = NULL;
    buf_assign(&call->body, call->message);
    call->message = buf_bytes(&call->body);
    rpc_call_account(call);
}

/* Returns false after finishing the call. */
static bool decompress(struct rpc_call *call, struct bytes message, struct buf *ret)
{
    struct rpc *rpc = call->rpc;
    if (rpc->now_ms - rpc->inflated_ms >= 1000) {
        rpc->inflated_ms = rpc->now_ms;
        rpc->inflated = 0;
    }
    if (rpc->inflated > INFLATE_BYTES_PER_S) {
        rpc_finish(call, GRPC_RESOURCE_EXHAUSTED, "etcdserver: too many requests");
        return false;
    }
    enum err_code code = gzip_inflate(message, RPC_MESSAGE_SIZE_MAX, ret);
    if (ret->size > message.size * INFLATE_RATIO_FREE)
        rpc->inflated += ret->size - message.size * INFLATE_RATIO_FREE;
    if (code == ERR_TOO_BIG)
        rpc_finish(call, GRPC_RESOURCE_EXHAUSTED,
                   "grpc: received message after decompression larger than max");
    else if (code != ERR_OK)
        rpc_finish(call, GRPC_INTERNAL, "grpc: failed to decompress the received message");
    return code == ERR_OK && rpc_reserve(call, ret->size);
}

static void deliver(struct rpc_call *call, struct bytes message)
{
    struct buf plain = {0};
    bool is_compressed = call->prefix[0];
    if (!is_compressed || decompress(call, message, &plain)) {
        if (is_compressed)
            message = buf_bytes(&plain);
        call->request_size = call->method->is_unary ? message.size : 0;
        call->method->message(call, message);
    }
    buf_release(&plain);
    buf_release(&call->body);
    rpc_frame_release(call);
}

static void on_message(struct rpc_call *call, struct bytes message)
{
    call->prefix_size = 0;
    if (call->rpc->host.traffic)
        call->rpc->host.traffic->received_bytes += message.size;
    if (call->method->is_unary) {
        keep_unary(call, message);
        return;
    }
    deliver(call, message);
    rpc_frame_return_window(call);
}

/* Validates a message's prefix, whose first byte is 1 if it is compressed. Returns false after
 * finishing the call. */
static bool check_prefix(struct rpc_call *call)
{
    char text[100];
    uint32_t size = rpc_frame_size(call->prefix);
    if (!call->rpc->is_authenticated &&
        (call->prefix[0] || size > RPC_UNAUTHENTICATED_MESSAGE_MAX)) {
        rpc_hang_up(call, GRPC_RESOURCE_EXHAUSTED,
                    "a large or compressed message needs authentication");
        return false;
    }
    if (call->prefix[0] > 1) {
        rpc_finish(call, GRPC_INTERNAL, "grpc: received unexpected payload format");
        return false;
    }
    if (call->prefix[0] && !call->is_gzip) {
        rpc_finish(call, GRPC_INTERNAL,
                   "grpc: compressed flag set with identity or empty encoding");
        return false;
    }
    if (size > RPC_MESSAGE_SIZE_MAX) {
        (void)snprintf(text, sizeof(text), "grpc: received message larger than max (%u vs. %d)",
                       size, RPC_MESSAGE_SIZE_MAX);
        rpc_finish(call, GRPC_RESOURCE_EXHAUSTED, text);
        return false;
    }
    return true;
}

/* Takes bytes of the prefix; true: it is there, and valid. */
static bool take_prefix(struct rpc_call *call, struct bytes *chunk)
{
    if (call->prefix_size == RPC_PREFIX_SIZE)
        return true;
    size_t size = RPC_PREFIX_SIZE - (size_t)call->prefix_size;
    if (size > chunk->size)
        size = chunk->size;
    memcpy(call->prefix + call->prefix_size, chunk->data, size);
    call->prefix_size = (uint8_t)(call->prefix_size + size);
    *chunk = bytes_skip(*chunk, size);
    return call->prefix_size == RPC_PREFIX_SIZE && check_prefix(call);
}

/* Takes bytes of the message; true: it is whole. */
static bool take_body(struct rpc_call *call, struct bytes *chunk, struct bytes *ret_message)
{
    size_t missing = rpc_frame_size(call->prefix) - call->body.size;
    struct bytes part = bytes_of(chunk->data, missing < chunk->size ? missing : chunk->size);
    *chunk = bytes_skip(*chunk, part.size);
    if (part.size == missing && !call->body.size) {
        *ret_message = part;
        return true;
    }
    buf_append(&call->body, part);
    *ret_message = buf_bytes(&call->body);
    ask_for_window(call, missing - part.size);
    return part.size == missing;
}

/* Splits chunk into messages and delivers them. Returns the rest of chunk if the call is held or
 * paused. */
static struct bytes take(struct rpc_call *call, struct bytes chunk)
{
    struct bytes message;
    while (chunk.size && !call->is_finished) {
        if (call->is_held || call->is_paused)
            return chunk;
        if (call->has_message)
            rpc_finish(call, GRPC_INTERNAL, "a unary call must have exactly one message");
        else if (take_prefix(call, &chunk) && take_body(call, &chunk, &message))
            on_message(call, message);
    }
    return BYTES_EMPTY;
}

/* The body of a plain request over HTTP/2 is admitted like a message of the largest size. */
static void take_plain(struct rpc_call *call, struct bytes chunk)
{
    if (call->is_finished)
        return;
    if (call->body.size + chunk.size > RPC_BODY_SIZE_MAX) {
        http2_refuse(call, "413");
        return;
    }
    buf_append(&call->body, chunk);
    if (call->window < RPC_WINDOW_SIZE / 2 && !call->let_in)
        /* One byte more lets a body that is too large get status 413, instead of stalling. */
        ask_for_window(call, RPC_BODY_SIZE_MAX + 1 - call->body.size);
}

void rpc_frame_received(struct rpc_call *call, struct bytes chunk)
{
    call->window -= chunk.size < call->window ? chunk.size : call->window;
    call->rpc->share.moved += chunk.size;
    if (call->kind == RPC_CALL_HTTP)
        take_plain(call, chunk);
    else
        buf_append(&call->held, take(call, chunk));
    rpc_call_account(call);
}

void rpc_frame_go_on(struct rpc_call *call)
{
    struct bytes rest = take(call, bytes_skip(buf_bytes(&call->held), call->held_offset));
    rpc_frame_keep_lent(call->rpc);
    if (!rest.size)
        buf_release(&call->held);
    call->held_offset = call->held.size - rest.size;
    rpc_call_account(call);
    if (!call->is_finished)
        rpc_frame_return_window(call);
    if (call->is_half_closed)
        rpc_frame_half_closed(call);
}

void rpc_frame_half_closed(struct rpc_call *call)
{
    call->is_half_closed = true;
    if (call->is_finished || call->is_held || call->is_paused)
        return;
    if (call->kind == RPC_CALL_HTTP) {
        rpc_http_dispatch(call);
        return;
    }
    if (call->prefix_size || (call->method->is_unary && !call->has_message)) {
        rpc_finish(call, GRPC_INTERNAL, "the call ended before its message");
        return;
    }
    if (!call->method->is_unary) {
        if (call->method->half_closed)
            call->method->half_closed(call);
        return;
    }
    if (call->rpc->lent == call)
        call->rpc->lent = NULL;
    if (call->rpc->unsent > RPC_ANSWERS_MAX)
        rpc_finish(call, GRPC_RESOURCE_EXHAUSTED, "the client does not read its answers");
    else
        deliver(call, call->message);
    buf_release(&call->body);
    rpc_frame_release(call);
}
