/* The life of a connection (rpc.h): it detects the protocol, passes input and output to HTTP/1 or
 * HTTP/2, and enforces deadlines and timeouts. */
#include "cluster/rpc/rpc_internal.h"

#include <stdlib.h>

#include "proto/base/mem.h"

/* The beginning of HTTP/2's preface. No method of HTTP/1.1 is like it. */
static const uint8_t PREFACE[] = "PRI ";

struct rpc *rpc_new(const struct rpc_host *host, const char *peer, int64_t now_ms)
{
    struct rpc *rpc = mem_xzalloc(sizeof(*rpc));
    rpc->host = *host;
    rpc->peer = mem_xstrdup(peer);
    rpc->now_ms = rpc->opened_ms = rpc->heard_ms = rpc->idle_frames_ms = now_ms;
    rpc->due_ms = INT64_MAX;
    rpc->is_authenticated = !host->requires_authentication;
    list_init(&rpc->calls);
    list_init(&rpc->waiting);
    list_init(&rpc->drained);
    list_init(&rpc->entering);
    return rpc;
}

void rpc_free(struct rpc *rpc)
{
    if (!rpc)
        return;
    rpc->is_broken = true;
    rpc->output = NULL;
    while (!list_is_empty(&rpc->calls))
        rpc_call_end(container_of(rpc->calls.next, struct rpc_call, link));
    if (rpc->protocol == RPC_HTTP2)
        http2_close(rpc);
    else if (rpc->protocol == RPC_HTTP1)
        http1_close(rpc);
    budget_leave(&rpc->share);
    free(rpc->peer);
    buf_release(&rpc->certificate);
    free(rpc);
}

void rpc_on_output(struct rpc *rpc, void (*output)(void *owner), void *owner)
{
    rpc->output = output;
    rpc->owner = owner;
}

void rpc_set_process(struct rpc *rpc, const struct rpc_process *process)
{
    rpc->process = *process;
    rpc->is_local = true;
}

void rpc_set_certificate(struct rpc *rpc, struct bytes name)
{
    buf_assign(&rpc->certificate, name);
}

bool rpc_is_authenticated(const struct rpc *rpc)
{
    return rpc->is_authenticated;
}

void rpc_authenticate(struct rpc_call *call)
{
    call->rpc->is_authenticated = true;
    rpc_has_output(call->rpc);
}

/* ---- the budget ---- */

static void on_resume(struct budget_share *share)
{
    struct rpc *rpc = container_of(share, struct rpc, share);
    if (rpc->protocol == RPC_HTTP1)
        http1_resume(rpc);
    rpc_frame_admit_waiting(rpc);
    rpc_call_fill_places(rpc);
}

static void on_evict(struct budget_share *share)
{
    struct rpc *rpc = container_of(share, struct rpc, share);
    rpc->evict(rpc->owner);
}

static bool is_absent(struct budget_share *share)
{
    struct rpc *rpc = container_of(share, struct rpc, share);
    return rpc->is_absent && rpc->is_absent(rpc->owner);
}

void rpc_set_budget(struct rpc *rpc, struct budget *budget, void (*evict)(void *owner),
                    bool (*is_owner_absent)(void *owner))
{
    rpc->evict = evict;
    rpc->is_absent = is_owner_absent;
    rpc->share =
        (struct budget_share){.resume = on_resume, .evict = on_evict, .is_absent = is_absent};
    budget_join(budget, &rpc->share);
}

struct budget_share *rpc_share(struct rpc *rpc)
{
    return &rpc->share;
}

bool rpc_wants_input(const struct rpc *rpc)
{
    return rpc->protocol != RPC_HTTP1 || http1_wants_input(rpc);
}

void rpc_has_output(struct rpc *rpc)
{
    if (rpc->output)
        rpc->output(rpc->owner);
}

/* ---- what comes ---- */

static void open_protocol(struct rpc *rpc, enum rpc_protocol protocol)
{
    rpc->protocol = protocol;
    if (protocol == RPC_HTTP2)
        http2_open(rpc);
    else
        http1_open(rpc);
    if (rpc->is_shut_down)
        rpc_shut_down(rpc);
}

static enum err_code receive(struct rpc *rpc, struct bytes from, struct err *err)
{
    return rpc->protocol == RPC_HTTP2 ? http2_receive(rpc, from, err)
                                      : http1_receive(rpc, from, err);
}

/* Detects the protocol from the first bytes, which may arrive one at a time. While they match
 * PREFACE, only their number is kept, and they are replayed from PREFACE once the protocol is
 * known. */
static enum err_code receive_first(struct rpc *rpc, struct bytes from, struct err *err)
{
    size_t before = rpc->preface_size, used = 0;
    while (used < from.size && PREFACE[rpc->preface_size] &&
           from.data[used] == PREFACE[rpc->preface_size])
        used++, rpc->preface_size++;
    if (used == from.size && PREFACE[rpc->preface_size])
        return ERR_OK;
    open_protocol(rpc, PREFACE[rpc->preface_size] ? RPC_HTTP1 : RPC_HTTP2);
    enum err_code code = before ? receive(rpc, bytes_of(PREFACE, before), err) : ERR_OK;
    return code ? code : receive(rpc, from, err);
}

enum err_code rpc_receive(struct rpc *rpc, struct bytes from, int64_t now_ms, struct err *err)
{
    rpc->now_ms = rpc->heard_ms = now_ms;
    rpc->pinged_ms = 0;
    if (rpc->is_broken || !from.size)
        return ERR_OK;
    enum err_code code =
        rpc->protocol == RPC_UNKNOWN ? receive_first(rpc, from, err) : receive(rpc, from, err);
    rpc_frame_keep_lent(rpc);
    if (!code && !rpc->is_authenticated && rpc->share.used > RPC_UNAUTHENTICATED_MEMORY_MAX)
        code = err_set(err, ERR_TOO_BIG, "the client sends too much before it has authenticated");
    rpc->is_broken |= code != ERR_OK;
    return code;
}

/* ---- what goes ---- */

void rpc_run_drained(struct rpc *rpc)
{
    for (struct list *link; (link = list_pop_front(&rpc->drained));) {
        struct rpc_call *call = container_of(link, struct rpc_call, drains);
        rpc_frame_return_window(call);
        if (!call->is_finished && call->method->drained)
            call->method->drained(call);
    }
}

bool rpc_take(struct rpc *rpc, struct buf *to, size_t size)
{
    if (rpc->protocol == RPC_UNKNOWN)
        return false;
    rpc->to = to;
    rpc->to_size = to->size + size;
    if (rpc->protocol == RPC_HTTP2)
        http2_take(rpc);
    else
        http1_take(rpc);
    rpc->to = NULL;
    rpc_run_drained(rpc);
    return rpc_wants_to_send(rpc);
}

bool rpc_wants_to_send(const struct rpc *rpc)
{
    if (rpc->protocol == RPC_UNKNOWN)
        return false;
    return rpc->protocol == RPC_HTTP2 ? http2_wants_to_send(rpc) : http1_wants_to_send(rpc);
}

bool rpc_is_over(const struct rpc *rpc)
{
    if (rpc->protocol == RPC_UNKNOWN)
        return rpc->is_broken || rpc->is_shut_down;
    return rpc->protocol == RPC_HTTP2 ? http2_is_over(rpc) : http1_is_over(rpc);
}

bool rpc_is_unused(const struct rpc *rpc)
{
    return rpc->protocol == RPC_HTTP2 && !rpc->has_called && !rpc->is_broken && !rpc->is_shut_down;
}

void rpc_shut_down(struct rpc *rpc)
{
    rpc->is_shut_down = true;
    if (rpc->protocol == RPC_HTTP2)
        http2_shut_down(rpc);
    else if (rpc->protocol == RPC_HTTP1)
        http1_shut_down(rpc);
    rpc_has_output(rpc);
}

/* Ends a call without its unsent messages. If the client has a part of a message, no status can
 * follow, so the stream is reset instead. */
static void cut_short(struct rpc_call *call, enum grpc_status status, const char *text)
{
    if (rpc_call_drop_unsent(call))
        rpc_finish(call, status, text);
    else
        rpc_call_reset(call);
}

void rpc_hang_up(struct rpc_call *call, enum grpc_status status, const char *text)
{
    if (!call->is_finished)
        cut_short(call, status, text);
    if (!call->rpc->is_shut_down)
        rpc_shut_down(call->rpc);
}

/* ---- time ---- */

static void expire_calls(struct rpc *rpc)
{
    if (rpc->now_ms < rpc->due_ms)
        return;
    rpc->due_ms = INT64_MAX;
    LIST_FOR_EACH(link, &rpc->calls) {
        struct rpc_call *call = container_of(link, struct rpc_call, link);
        if (call->is_finished || call->kind == RPC_CALL_HTTP)
            continue;
        if (call->deadline_ms <= rpc->now_ms)
            cut_short(call, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
        else if (call->deadline_ms < rpc->due_ms)
            rpc->due_ms = call->deadline_ms;
    }
}

/* Returns the time at which a silent client is pinged or disconnected. One that has not
 * authenticated, or has not sent its first frame, has a fixed time from the opening of the
 * connection. */
static int64_t silence_due(const struct rpc *rpc)
{
    if (!rpc->is_authenticated)
        return rpc->opened_ms + RPC_HELLO_MAX_MS;
    if (rpc->protocol == RPC_HTTP1)
        return http1_due_ms(rpc);
    if (!rpc->has_greeted)
        return rpc->opened_ms + RPC_HELLO_MAX_MS;
    return rpc->pinged_ms ? rpc->pinged_ms + RPC_OUTAGE_MAX_MS : rpc->heard_ms + RPC_PING_AFTER_MS;
}

int64_t rpc_tick(struct rpc *rpc, int64_t now_ms)
{
    rpc->now_ms = now_ms;
    if (rpc->has_sent)
        rpc->heard_ms = now_ms;
    rpc->has_sent = false;
    expire_calls(rpc);
    if (now_ms >= silence_due(rpc)) {
        if (rpc->has_greeted && !rpc->pinged_ms && rpc->is_authenticated) {
            rpc->pinged_ms = now_ms;
            http2_ping(rpc);
            rpc_has_output(rpc);
        } else {
            rpc->is_broken = true;
            return INT64_MAX;
        }
    }
    return rpc_due_ms(rpc);
}

int64_t rpc_due_ms(const struct rpc *rpc)
{
    int64_t silence_ms = rpc->is_broken ? INT64_MAX : silence_due(rpc);
    return silence_ms < rpc->due_ms ? silence_ms : rpc->due_ms;
}
