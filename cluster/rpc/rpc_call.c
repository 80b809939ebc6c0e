/* One call, as its method sees it: headers, deadline, and a queue of messages to send. */
#include "cluster/rpc/rpc_internal.h"

#include <stdlib.h>

#include "cluster/rpc/headers.h"
#include "proto/base/mem.h"

#define CALL_OVERHEAD 2048 /* this struct, nghttp2's stream and the method's state */
#define THROTTLE_SIZE_MIN ((size_t)8 * KIB) /* a call with less unsent is never throttled */
#define TRUSTED_SHARE_MIN ((size_t)6 * MIB) /* always granted to root: enough for a backup */
/* rpc_unsent adds this for a throttled call. It exceeds the limit of every sender, which therefore
 * pauses. */
#define THROTTLED_UNSENT ((size_t)1024 * MIB)

void rpc_call_account(struct rpc_call *call)
{
    struct budget_share *share = &call->rpc->share;
    /* A large message is charged as soon as it is admitted, before it has arrived. */
    size_t body_size = call->body.capacity > call->let_in ? call->body.capacity : call->let_in;
    budget_set(share, &call->charged,
               CALL_OVERHEAD + call->headers.capacity + call->held.capacity + body_size +
                   call->request_size + call->queue_size +
                   budget_capped(share, call->long_size + call->response.size));
}

void rpc_call_wake(struct rpc_call *call)
{
    if (call->kind != RPC_CALL_LOCAL && call->rpc->protocol == RPC_HTTP2)
        http2_send(call);
    else if (call->kind != RPC_CALL_LOCAL)
        rpc_has_output(call->rpc);
    else if (call->wake)
        call->wake(call->wake_context);
}

void rpc_call_reset(struct rpc_call *call)
{
    call->is_finished = true;
    call->status = GRPC_CANCELLED;
    if (call->kind == RPC_CALL_LOCAL)
        rpc_call_wake(call);
    else
        http2_reset(call);
}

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
    rpc->has_called = true;
    rpc_call_account(call);
    return call;
}

/* Runs begin, unless the call was finished. */
static void rpc_call_begin(struct rpc_call *call)
{
    const struct rpc_host *host = &call->rpc->host;
    call->has_begun = !call->is_finished;
    if (call->has_begun && host->begun)
        call->begun = host->begun(host->context, call->method);
    if (call->has_begun)
        call->method->begin(call);
}

void rpc_call_start(struct rpc_call *call)
{
    const struct rpc_host *host = &call->rpc->host;
    call->is_held = host->admit && !host->admit(host->context, call, call->method);
    if (!call->is_held)
        rpc_call_begin(call);
}

static void deliver_held(struct rpc_call *call)
{
    rpc_frame_go_on(call);
    if (call->kind == RPC_CALL_LOCAL)
        rpc_call_wake(call);
}

void rpc_admit(struct rpc_call *call)
{
    CHECK(call->is_held);
    call->is_held = false;
    call->user = NULL;
    rpc_call_begin(call);
    deliver_held(call);
}

void rpc_pause(struct rpc_call *call)
{
    CHECK(!call->method->is_unary);
    call->is_paused = true;
}

void rpc_resume(struct rpc_call *call)
{
    if (!call->is_paused)
        return;
    call->is_paused = false;
    deliver_held(call);
}

static void out_free(struct rpc_call *call, struct rpc_out *out)
{
    call->queue_size -= sizeof(*out) + out->head_size;
    budget_drop(&call->rpc->share, out->body);
    list_remove(&out->link);
    blob_unref(out->body);
    free(out);
}

static void drop_all(struct rpc_call *call)
{
    LIST_FOR_EACH_SAFE(link, &call->out)
        out_free(call, container_of(link, struct rpc_out, link));
    call->rpc->unsent -= call->unsent;
    call->unsent = call->offset = 0;
}

/* ---- large answers ---- */

static bool has_free_place(struct rpc *rpc)
{
    size_t places = rpc->has_taken_large ? RPC_LARGE_MAX : RPC_LARGE_FIRST_MAX;
    return rpc->large_count < places && budget_admit(&rpc->share, rpc->large_count > 0);
}

bool rpc_enter(struct rpc_call *call)
{
    struct rpc *rpc = call->rpc;
    CHECK(call->method->turn && !call->has_place);
    call->has_place = list_is_empty(&rpc->entering) && has_free_place(rpc);
    rpc->large_count += call->has_place;
    if (!call->has_place)
        list_push_back(&rpc->entering, &call->entry);
    return call->has_place;
}

void rpc_call_fill_places(struct rpc *rpc)
{
    while (!rpc->is_broken && !list_is_empty(&rpc->entering) && has_free_place(rpc)) {
        struct rpc_call *next =
            container_of(list_pop_front(&rpc->entering), struct rpc_call, entry);
        next->has_place = true;
        rpc->large_count++;
        next->method->turn(next);
    }
}

void rpc_call_end(struct rpc_call *call)
{
    struct rpc *rpc = call->rpc;
    const struct rpc_host *host = &rpc->host;
    if (call->has_begun && host->ended)
        host->ended(host->context, call->method, call->is_finished ? call->status : GRPC_CANCELLED,
                    call->begun);
    rpc->has_taken_large |= call->has_place && call->is_finished && !call->unsent;
    call->is_finished = true; /* ended may still call rpc_send */
    list_remove(&call->entry);
    if (call->has_begun || call->kind == RPC_CALL_HTTP)
        call->method->ended(call);
    else if (call->is_held)
        call->rpc->host.left(call->rpc->host.context, call);
    if (call->kind == RPC_CALL_HTTP && rpc->protocol == RPC_HTTP1)
        http1_forget(call);
    rpc->large_count -= call->has_place;
    rpc_frame_release(call);
    list_remove(&call->link);
    list_remove(&call->drains);
    drop_all(call);
    buf_release(&call->headers);
    buf_release(&call->body);
    buf_release(&call->held);
    buf_release(&call->response);
    budget_set(&rpc->share, &call->charged, 0);
    free(call->text);
    free(call);
    rpc_call_fill_places(rpc);
}

/* ---- headers ---- */

struct bytes rpc_header(const struct rpc_call *call, const char *name)
{
    return headers_find(buf_bytes(&call->headers), name);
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
    return call->rpc->process.is_trusted;
}

const struct rpc_process *rpc_process(const struct rpc_call *call)
{
    return call->rpc->is_local ? &call->rpc->process : NULL;
}
struct bytes rpc_certificate(const struct rpc_call *call)
{
    return call->kind == RPC_CALL_LOCAL ? BYTES_EMPTY : buf_bytes(&call->rpc->certificate);
}

/* ---- what goes ---- */

/* Queues a message, or a part of a long one: prefix (0: it has none) announces the size. */
static void push(struct rpc_call *call, size_t prefix, size_t message_size, struct bytes head,
                 struct blob *body)
{
    CHECK(message_size <= UINT32_MAX);
    struct rpc_out *out = mem_xalloc(sizeof(*out) + prefix + head.size);
    if (call->rpc->host.traffic && call->kind != RPC_CALL_HTTP)
        call->rpc->host.traffic->sent_bytes += head.size + blob_bytes(body).size;
    out->begins = prefix > 0;
    out->body = blob_ref(body);
    out->head_size = prefix + head.size;
    if (prefix)
        rpc_frame_prefix(message_size, out->head);
    if (head.size)
        memcpy(out->head + prefix, head.data, head.size);
    list_push_back(&call->out, &out->link);
    call->unsent += out->head_size + blob_bytes(body).size;
    call->rpc->unsent += out->head_size + blob_bytes(body).size;
    call->queue_size += sizeof(*out) + out->head_size;
    /* Once the method responds, it no longer counts as holding the request. */
    call->request_size = 0;
    budget_hold(&call->rpc->share, body);
    rpc_call_account(call);
    call->is_throttled |= call->unsent > THROTTLE_SIZE_MIN && budget_is_tight(&call->rpc->share);
    /* In each of these cases the sender waits for drained. */
    call->was_full |= call->unsent > RPC_UNSENT_LOW || call->missing || call->is_throttled;
    rpc_call_wake(call);
}

void rpc_call_push(struct rpc_call *call, struct bytes head, struct blob *body)
{
    push(call, 0, 0, head, body);
}

/* UNAVAILABLE lets clients repeat a read or resume a watch, and leaves a write's outcome open. */
bool rpc_reserve(struct rpc_call *call, size_t size)
{
    const struct rpc *rpc = call->rpc;
    if (budget_has_room(&rpc->share, size) ||
        (rpc->process.is_trusted && rpc->share.used + size <= TRUSTED_SHARE_MIN))
        return true;
    rpc_finish(call, GRPC_UNAVAILABLE, "etcdserver: too much memory is used for responses");
    return false;
}

void rpc_send(struct rpc_call *call, struct bytes head, struct blob *body)
{
    CHECK(!call->missing || call->is_finished);
    size_t size = head.size + blob_bytes(body).size;
    if (!call->is_finished &&
        rpc_reserve(call, budget_is_held(&call->rpc->share, body) ? head.size : size))
        push(call, RPC_PREFIX_SIZE, size, head, body);
}

void rpc_send_long(struct rpc_call *call, size_t size)
{
    CHECK(!call->missing || call->is_finished);
    if (call->is_finished)
        return;
    call->missing = call->long_size = size;
    push(call, RPC_PREFIX_SIZE, size, BYTES_EMPTY, NULL);
}

void rpc_send_part(struct rpc_call *call, struct blob *part)
{
    size_t size = blob_bytes(part).size;
    if (call->is_finished || !size)
        return;
    CHECK(size <= call->missing);
    call->missing -= size;
    if (!call->missing)
        call->long_size = 0;
    push(call, 0, 0, BYTES_EMPTY, part);
}

size_t rpc_unsent(const struct rpc_call *call)
{
    return call->is_throttled ? THROTTLED_UNSENT + call->unsent : call->unsent;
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
    out_free(call, out);
    call->offset = 0;
    return piece.size;
}

void rpc_call_take(struct rpc_call *call, struct buf *to, size_t size)
{
    CHECK(size <= call->unsent);
    call->unsent -= size;
    call->rpc->unsent -= size;
    call->rpc->share.moved += size;
    while (size)
        size -= take_first(call, to, size);
    rpc_call_account(call);
    call->is_throttled &= call->unsent > 0;
    if (call->was_full && call->unsent <= RPC_UNSENT_LOW && !call->is_throttled) {
        call->was_full = false;
        list_remove(&call->drains);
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
    rpc_fail(call, status, ERR_CAUSE_NONE, text);
}

void rpc_fail(struct rpc_call *call, enum grpc_status status, enum err_cause cause,
              const char *text)
{
    if (call->is_finished)
        return;
    /* A long message is incomplete. It is dropped if the client has none of it; otherwise no status
     * can follow. */
    if (call->missing && !rpc_call_drop_unsent(call)) {
        rpc_call_reset(call);
        return;
    }
    call->is_finished = true;
    call->status = status;
    call->cause = cause;
    call->text = text && *text ? encoded(text) : NULL;
    rpc_call_wake(call);
}
