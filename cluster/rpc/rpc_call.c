/* One call, as its method sees it: headers, deadline, and a queue of messages to send. */
#include "cluster/rpc/rpc_internal.h"

#include <stdlib.h>

#include "proto/base/mem.h"

struct rpc_call *rpc_call_new(struct rpc *rpc, int32_t stream_id)
{
    struct rpc_call *call = mem_xzalloc(sizeof(*call));
    call->rpc = rpc;
    call->stream_id = stream_id;
    call->deadline_ms = INT64_MAX;
    call->window = RPC_WINDOW_SIZE;
    list_init(&call->waits);
    list_init(&call->out);
    list_init(&call->drains);
    list_init(&call->entry);
    list_push_back(&rpc->calls, &call->link);
    return call;
}

void rpc_call_begin(struct rpc_call *call)
{
    const struct rpc_host *host = &call->rpc->host;
    call->has_begun = !call->is_finished;
    if (call->has_begun && host->begun)
        call->begun = host->begun(host->context, call->method);
    if (call->has_begun)
        call->method->begin(call);
}

void rpc_admit(struct rpc_call *call)
{
    CHECK(call->is_held);
    call->is_held = false;
    call->user = NULL;
    rpc_call_begin(call);
    rpc_frame_go_on(call);
}

static void out_free(struct rpc_out *out)
{
    list_remove(&out->link);
    blob_unref(out->body);
    free(out);
}

static void drop_all(struct rpc_call *call)
{
    LIST_FOR_EACH_SAFE(link, &call->out)
        out_free(container_of(link, struct rpc_out, link));
    call->rpc->unsent -= call->unsent;
    call->unsent = call->offset = 0;
}

/* ---- large answers ---- */

bool rpc_enter(struct rpc_call *call)
{
    struct rpc *rpc = call->rpc;
    CHECK(call->method->turn && !call->has_place);
    call->has_place = rpc->large_count < RPC_LARGE_MAX && list_is_empty(&rpc->entering);
    rpc->large_count += call->has_place;
    if (!call->has_place)
        list_push_back(&rpc->entering, &call->entry);
    return call->has_place;
}

/* Gives the place of a call that ends to the next one. */
static void leave(struct rpc_call *call)
{
    struct rpc *rpc = call->rpc;
    list_remove(&call->entry);
    if (!call->has_place)
        return;
    call->has_place = false;
    rpc->large_count--;
    struct list *link = rpc->is_broken ? NULL : list_pop_front(&rpc->entering);
    if (!link)
        return;
    struct rpc_call *next = container_of(link, struct rpc_call, entry);
    next->has_place = true;
    rpc->large_count++;
    next->method->turn(next);
}

void rpc_call_end(struct rpc_call *call)
{
    const struct rpc_host *host = &call->rpc->host;
    if (call->has_begun && host->ended)
        host->ended(host->context, call->method, call->is_finished ? call->status : GRPC_CANCELLED,
                    call->begun);
    call->is_finished = true; /* ended may still call rpc_send */
    if (call->has_begun)
        call->method->ended(call);
    else if (call->is_held)
        call->rpc->host.left(call->rpc->host.context, call);
    leave(call);
    rpc_frame_release(call);
    list_remove(&call->link);
    list_remove(&call->drains);
    drop_all(call);
    buf_release(&call->headers);
    buf_release(&call->body);
    buf_release(&call->held);
    free(call->text);
    free(call);
}

/* ---- headers ---- */

void rpc_call_add_header(struct rpc_call *call, struct bytes name, struct bytes value)
{
    buf_append_le32(&call->headers, (uint32_t)name.size);
    buf_append_le32(&call->headers, (uint32_t)value.size);
    buf_append(&call->headers, name);
    buf_append(&call->headers, value);
}

struct bytes rpc_header(const struct rpc_call *call, const char *name)
{
    struct cursor cursor = cursor_of(buf_bytes(&call->headers));
    while (cursor.rest.size) {
        uint32_t name_size = cursor_le32(&cursor), value_size = cursor_le32(&cursor);
        struct bytes found = cursor_take(&cursor, name_size),
                     value = cursor_take(&cursor, value_size);
        if (bytes_equal(found, bytes_of_text(name)))
            return value;
    }
    return BYTES_EMPTY;
}

/* Nanoseconds of a unit of grpc-timeout; 0: there is no such unit. */
static int64_t unit_ns(uint8_t unit)
{
    switch (unit) {
    case 'H':
        return 3600 * NS_PER_S;
    case 'M':
        return 60 * NS_PER_S;
    case 'S':
        return NS_PER_S;
    case 'm':
        return NS_PER_MS;
    case 'u':
        return 1000;
    case 'n':
        return 1;
    default:
        return 0;
    }
}

/* "TimeoutValue TimeoutUnit": up to 8 digits, and a letter. Anything else is no deadline. */
void rpc_call_set_timeout(struct rpc_call *call, struct bytes timeout)
{
    int64_t value = 0;
    if (timeout.size < 2 || timeout.size > 9)
        return;
    for (size_t i = 0; i < timeout.size - 1; i++) {
        if (timeout.data[i] < '0' || timeout.data[i] > '9')
            return;
        value = value * 10 + (timeout.data[i] - '0');
    }
    int64_t unit = unit_ns(timeout.data[timeout.size - 1]);
    if (!unit)
        return;
    /* 99999999 hours in nanoseconds are more than 63 bits have. */
    int64_t ms =
        unit >= NS_PER_MS ? value * (unit / NS_PER_MS) : (value * unit + NS_PER_MS - 1) / NS_PER_MS;
    call->deadline_ms = call->rpc->now_ms + ms;
    if (call->deadline_ms < call->rpc->due_ms)
        call->rpc->due_ms = call->deadline_ms;
}

int64_t rpc_time_left(const struct rpc_call *call)
{
    if (call->deadline_ms == INT64_MAX)
        return INT64_MAX;
    int64_t left = call->deadline_ms - call->rpc->now_ms;
    return left > 0 ? left : 0;
}

void **rpc_user(struct rpc_call *call)
{
    return &call->user;
}
void *rpc_context(struct rpc_call *call)
{
    return call->rpc->host.context;
}
const char *rpc_peer(const struct rpc_call *call)
{
    return call->rpc->peer;
}
bool rpc_is_trusted(const struct rpc_call *call)
{
    return call->rpc->is_trusted;
}
struct bytes rpc_certificate(const struct rpc_call *call)
{
    return buf_bytes(&call->rpc->certificate);
}

/* ---- what goes ---- */

/* Queues a message, or a part of a long one: prefix (0: it has none) announces the size. */
static void push(struct rpc_call *call, size_t prefix, size_t message_size, struct bytes head,
                 struct blob *body)
{
    CHECK(message_size <= UINT32_MAX);
    struct rpc_out *out = mem_xalloc(sizeof(*out) + prefix + head.size);
    uint32_t size_be = htobe32((uint32_t)message_size);
    if (call->rpc->host.traffic)
        call->rpc->host.traffic->sent_bytes += head.size + blob_bytes(body).size;
    out->begins = prefix > 0;
    out->body = blob_ref(body);
    out->head_size = prefix + head.size;
    if (prefix) {
        out->head[0] = 0;
        memcpy(out->head + 1, &size_be, sizeof(size_be));
    }
    if (head.size)
        memcpy(out->head + prefix, head.data, head.size);
    list_push_back(&call->out, &out->link);
    call->unsent += out->head_size + blob_bytes(body).size;
    call->rpc->unsent += out->head_size + blob_bytes(body).size;
    call->was_full |= call->unsent > RPC_UNSENT_LOW || call->missing;
    http2_send(call);
}

void rpc_send(struct rpc_call *call, struct bytes head, struct blob *body)
{
    CHECK(!call->missing || call->is_finished);
    if (!call->is_finished)
        push(call, RPC_PREFIX_SIZE, head.size + blob_bytes(body).size, head, body);
}

void rpc_send_long(struct rpc_call *call, size_t size)
{
    CHECK(!call->missing || call->is_finished);
    if (call->is_finished)
        return;
    call->missing = size;
    push(call, RPC_PREFIX_SIZE, size, BYTES_EMPTY, NULL);
}

void rpc_send_part(struct rpc_call *call, struct blob *part)
{
    size_t size = blob_bytes(part).size;
    if (call->is_finished || !size)
        return;
    CHECK(size <= call->missing);
    call->missing -= size;
    push(call, 0, 0, BYTES_EMPTY, part);
}

size_t rpc_unsent(const struct rpc_call *call)
{
    return call->unsent;
}

/* Whether the client has the beginning of a message, and not all of it. */
static bool is_within(const struct rpc_call *call)
{
    if (list_is_empty(&call->out))
        return call->missing > 0;
    return call->offset || !container_of(call->out.next, struct rpc_out, link)->begins;
}

bool rpc_call_drop_unsent(struct rpc_call *call)
{
    if (is_within(call))
        return false;
    call->missing = 0;
    drop_all(call);
    return true;
}

/* What is unsent of the first message, as far as it lies in one piece. */
static struct bytes first_piece(const struct rpc_call *call, const struct rpc_out *out)
{
    if (call->offset < out->head_size)
        return bytes_of(out->head + call->offset, out->head_size - call->offset);
    return bytes_skip(blob_bytes(out->body), call->offset - out->head_size);
}

/* Moves up to size bytes of the first message; returns how many. */
static size_t take_first(struct rpc_call *call, struct buf *to, size_t size)
{
    struct list *link = list_pop_front(&call->out);
    CHECK(link);
    struct rpc_out *out = container_of(link, struct rpc_out, link);
    struct bytes piece = first_piece(call, out);
    if (piece.size > size)
        piece.size = size;
    buf_append(to, piece);
    call->offset += piece.size;
    if (call->offset < out->head_size + blob_bytes(out->body).size) {
        list_push_front(&call->out, link);
        return piece.size;
    }
    out_free(out);
    call->offset = 0;
    return piece.size;
}

void rpc_call_take(struct rpc_call *call, struct buf *to, size_t size)
{
    CHECK(size <= call->unsent);
    call->unsent -= size;
    call->rpc->unsent -= size;
    while (size)
        size -= take_first(call, to, size);
    if (call->was_full && call->unsent <= RPC_UNSENT_LOW) {
        call->was_full = false;
        list_push_back(&call->rpc->drained, &call->drains);
    }
}

/* Percent-encodes what HTTP's headers do not carry, as gRPC says. */
static char *encoded(const char *text)
{
    struct buf to = {0};
    for (const char *at = text; *at; at++) {
        if (*at >= ' ' && *at <= '~' && *at != '%')
            buf_append_u8(&to, (uint8_t)*at);
        else
            buf_append_format(&to, "%%%02X", (uint8_t)*at);
    }
    buf_append_u8(&to, '\0');
    return (char *)to.data;
}

void rpc_finish(struct rpc_call *call, enum grpc_status status, const char *text)
{
    if (call->is_finished)
        return;
    if (call->missing && !rpc_call_drop_unsent(call)) {
        http2_reset(call); /* a status can follow only whole messages */
        return;
    }
    call->is_finished = true;
    call->status = status;
    call->text = text && *text ? encoded(text) : NULL;
    http2_send(call);
}
