/* etcdserverpb.Lease. */
#include <stdlib.h>

#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"
#include "proto/request.h"

/* of one stream, not answered yet: its client may have so many leases due at once */
#define KEEP_ALIVES_MAX 4096

/* ---- unary ---- */

static void send(struct unary *unary, struct buf *answer)
{
    reply_send(unary->call, answer);
    buf_release(answer);
}

static void granted_answer(struct unary *unary)
{
    struct buf answer = {0};
    reply_begin(unary->api, unary->request.revision, &answer);
    wire_put_some_u64(&answer, 2, (uint64_t)unary->request.leased.id);
    wire_put_some_u64(&answer, 3, (uint64_t)unary->request.leased.ttl_s);
    send(unary, &answer);
}

static void revoked_answer(struct unary *unary)
{
    struct buf answer = {0};
    reply_begin(unary->api, unary->request.revision, &answer);
    send(unary, &answer);
}

/* Of a lease that is missing the time is -1. */
static void time_answer(struct unary *unary)
{
    const struct kv_lease_result *leased = &unary->request.leased;
    struct buf answer = {0};
    reply_begin(unary->api, unary->request.revision, &answer);
    wire_put_some_u64(&answer, 2, (uint64_t)unary->request.lease.id);
    wire_put_some_u64(&answer, 3, (uint64_t)leased->ttl_s);
    wire_put_some_u64(&answer, 4, (uint64_t)leased->granted_ttl_s);
    for (size_t i = 0; i < leased->key_count; i++)
        wire_put_bytes(&answer, 5, leased->keys[i]);
    send(unary, &answer);
}

static void leases_answer(struct unary *unary)
{
    const struct kv_lease_result *leased = &unary->request.leased;
    struct buf answer = {0};
    reply_begin(unary->api, unary->request.revision, &answer);
    for (size_t i = 0; i < leased->id_count; i++) {
        wire_put_head(&answer, 2, wire_u64_size(1, (uint64_t)leased->ids[i]));
        wire_put_u64(&answer, 1, (uint64_t)leased->ids[i]);
    }
    send(unary, &answer);
}

static void grant(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_LEASE_GRANT, granted_answer);
    struct err err;
    struct decoder decoder = decoder_of(&unary->arena, &err);
    unary_submit_decoded(unary, lease_grant_decode(&decoder, message, &unary->request.lease), &err);
}

static bool lease_decode(struct bytes message, struct kv_lease *ret)
{
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            ret->id = wire_i64(&cursor, &field);
        else if (field.number == 2)
            ret->want_keys = wire_bool(&cursor, &field);
    return !cursor.failed;
}

static void of_one(struct unary *unary)
{
    if (lease_decode(unary->message, &unary->request.lease))
        unary_submit(unary);
    else
        unary_malformed(unary, "lease");
}

static void revoke(struct rpc_call *call, struct bytes message)
{
    of_one(unary_new(call, message, KV_LEASE_REVOKE, revoked_answer));
}

static void time_to_live(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_LEASE_TIME_TO_LIVE, time_answer);
    unary->accepted = ERR_NOT_FOUND;
    of_one(unary);
}

static void leases(struct rpc_call *call, struct bytes message)
{
    (void)message;
    unary_submit(unary_new(call, BYTES_EMPTY, KV_LEASE_LIST, leases_answer));
}

/* ---- keep-alive: a stream; each message is a request of its own ---- */

struct stream {
    struct rpc_call *call; /* NULL: it has ended */
    struct api *api;
    struct list waiting; /* keep_alive */
    size_t count;
    bool is_half_closed;
};

struct keep_alive {
    struct stream *stream;
    struct list link;
    struct arena arena;
    struct guard guard;
    struct kv_request request;
};

static void stream_check_end(struct stream *stream)
{
    if (stream->count)
        return;
    if (!stream->call)
        free(stream);
    else if (stream->is_half_closed)
        rpc_finish(stream->call, GRPC_OK, NULL);
}

/* Of a lease that is missing the time is 0. */
static void kept_send(struct stream *stream, const struct kv_request *request)
{
    struct buf answer = {0};
    reply_begin(stream->api, request->revision, &answer);
    wire_put_some_u64(&answer, 2, (uint64_t)request->lease.id);
    wire_put_some_u64(&answer, 3, (uint64_t)request->leased.ttl_s);
    rpc_send(stream->call, buf_bytes(&answer), NULL);
    buf_release(&answer);
}

/* Behind the end of its stream, which may be that of the whole api, nothing but the request is
 * left. */
static void on_kept(struct kv_request *request, enum err_code code)
{
    struct keep_alive *keep = container_of(request, struct keep_alive, request);
    struct stream *stream = keep->stream;
    if (code == ERR_NOT_FOUND)
        request->leased.ttl_s = 0;
    if (stream->call) {
        if (code == ERR_OK || code == ERR_NOT_FOUND)
            kept_send(stream, request);
        else
            reply_fail(stream->call, code, &request->err);
        reply_flush(stream->api);
    }
    list_remove(&keep->link);
    stream->count--;
    kv_request_release(request);
    arena_release(&keep->arena);
    free(keep);
    stream_check_end(stream);
}

static void stream_begin(struct rpc_call *call)
{
    struct stream *stream = mem_xalloc(sizeof *stream);
    *stream = (struct stream){.call = call, .api = rpc_context(call)};
    list_init(&stream->waiting);
    *rpc_user(call) = stream;
    (void)reply_require_leader(call);
}

static void stream_message(struct rpc_call *call, struct bytes message)
{
    struct stream *stream = *rpc_user(call);
    struct kv_lease lease = {0};
    if (!lease_decode(message, &lease)) {
        reply_malformed(call, "lease");
        return;
    }
    if (stream->count == KEEP_ALIVES_MAX || rpc_unsent(call) > REPLY_UNSENT_MAX) {
        reply_fail(call, ERR_BUSY, NULL);
        return;
    }
    struct keep_alive *keep = mem_xalloc(sizeof *keep);
    *keep = (struct keep_alive){
        .stream = stream,
        .request = {.kind = KV_LEASE_KEEP_ALIVE, .lease = lease, .done = on_kept}};
    enum auth_refusal refusal = guard_authenticate(call, &keep->arena, &keep->guard);
    if (refusal) {
        guard_refuse(call, refusal);
        arena_release(&keep->arena);
        free(keep);
        return;
    }
    guard_set_user(stream->api, &keep->guard, &keep->request);
    list_push_back(&stream->waiting, &keep->link);
    stream->count++;
    kv_submit(stream->api->kv, &keep->request);
}

static void stream_half_closed(struct rpc_call *call)
{
    struct stream *stream = *rpc_user(call);
    stream->is_half_closed = true;
    stream_check_end(stream);
}

static void stream_ended(struct rpc_call *call)
{
    struct stream *stream = *rpc_user(call);
    stream->call = NULL;
    LIST_FOR_EACH(link, &stream->waiting)
        kv_cancel(stream->api->kv, &container_of(link, struct keep_alive, link)->request);
    stream_check_end(stream);
}

static const struct rpc_method methods[] = {
    {.path = "/etcdserverpb.Lease/LeaseKeepAlive",
     .access = GUARD_USER,
     .begin = stream_begin,
     .message = stream_message,
     .half_closed = stream_half_closed,
     .ended = stream_ended},
    UNARY_METHOD("/etcdserverpb.Lease/LeaseGrant", grant, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Lease/LeaseRevoke", revoke, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Lease/LeaseTimeToLive", time_to_live, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Lease/LeaseLeases", leases, GUARD_USER),
};

const struct service lease_service = SERVICE(methods);
