/* etcdserverpb.Lease. */
#include <stdlib.h>

#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/base/mem.h"
#include "proto/message_pb.h"
#include "proto/schema/kv.pb-c.h"

/* Keep-alives in progress. The busy streams share them, so that a burst on one does not delay the
 * others, and all together do not overflow the member's queue. Further ones wait in their stream.
 */
#define KEEP_ALIVES_MAX 1024

/* ---- unary ---- */

static void granted_answer(struct unary *unary)
{
    Kv__LeaseGrantResponse response = KV__LEASE_GRANT_RESPONSE__INIT;
    response.id = unary->request.leased.id;
    response.ttl = unary->request.leased.ttl_s;
    reply_message(unary->call, unary->request.revision, &response.base);
}

static void revoked_answer(struct unary *unary)
{
    reply_message(unary->call, unary->request.revision, NULL);
}

/* For a lease that does not exist, the response has a TTL of -1 instead of an error, as in etcd. */
static void time_answer(struct unary *unary)
{
    const struct kv_lease_result *leased = &unary->request.leased;
    Kv__LeaseTimeToLiveResponse response = KV__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    response.id = unary->request.lease.id;
    response.ttl = leased->ttl_s;
    response.grantedttl = leased->granted_ttl_s;
    response.n_keys = leased->key_count;
    response.keys = ARENA_NEW_ARRAY(&unary->arena, ProtobufCBinaryData, leased->key_count);
    for (size_t i = 0; i < leased->key_count; i++)
        response.keys[i] = message_field(leased->keys[i]);
    reply_message(unary->call, unary->request.revision, &response.base);
}

static void leases_answer(struct unary *unary)
{
    const struct kv_lease_result *leased = &unary->request.leased;
    Kv__LeaseLeasesResponse response = KV__LEASE_LEASES_RESPONSE__INIT;
    response.n_leases = leased->id_count;
    response.leases = ARENA_NEW_ARRAY(&unary->arena, Kv__LeaseStatus *, leased->id_count);
    for (size_t i = 0; i < leased->id_count; i++) {
        response.leases[i] = ARENA_NEW(&unary->arena, Kv__LeaseStatus);
        kv__lease_status__init(response.leases[i]);
        response.leases[i]->id = leased->ids[i];
    }
    reply_message(unary->call, unary->request.revision, &response.base);
}

static void grant(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_LEASE_GRANT, granted_answer);
    const Kv__LeaseGrantRequest *request =
        unary_unpack(unary, &kv__lease_grant_request__descriptor, message);
    if (!request)
        return;
    unary->request.lease = (struct kv_lease){.id = request->id, .ttl_s = request->ttl};
    unary_submit(unary);
}

static void revoke(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_LEASE_REVOKE, revoked_answer);
    const Kv__LeaseRevokeRequest *request =
        unary_unpack(unary, &kv__lease_revoke_request__descriptor, message);
    if (!request)
        return;
    unary->request.lease.id = request->id;
    unary_submit(unary);
}

static void time_to_live(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_LEASE_TIME_TO_LIVE, time_answer);
    const Kv__LeaseTimeToLiveRequest *request =
        unary_unpack(unary, &kv__lease_time_to_live_request__descriptor, message);
    if (!request)
        return;
    unary->accepted = ERR_NOT_FOUND;
    unary->request.lease = (struct kv_lease){.id = request->id, .want_keys = request->keys};
    unary_submit(unary);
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
    struct list waiting; /* of struct keep_alive: the requests in progress */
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

/* Returns true if the stream has its equal share of KEEP_ALIVES_MAX in progress, or if its client
 * does not read the responses. */
static bool stream_is_full(const struct stream *stream)
{
    return stream->count * stream->api->busy_keep_alive_streams >= KEEP_ALIVES_MAX ||
           rpc_unsent(stream->call) > RPC_UNSENT_LOW;
}

static void stream_resume(struct rpc_call *call)
{
    if (!stream_is_full(*rpc_user(call)))
        rpc_resume(call);
}

/* For a lease that does not exist, the response has a TTL of 0 instead of an error, as in etcd. */
static void kept_send(struct stream *stream, const struct kv_request *request)
{
    struct buf answer = {0};
    Kv__LeaseKeepAliveResponse response = KV__LEASE_KEEP_ALIVE_RESPONSE__INIT;
    response.id = request->lease.id;
    response.ttl = request->leased.ttl_s;
    reply_begin(stream->api, request->revision, &answer);
    message_append(&response.base, &answer);
    rpc_send(stream->call, buf_bytes(&answer), NULL);
    buf_release(&answer);
}

/* If the call has ended, the api may have been freed as well, so stream->api is used only while
 * stream->call is set. */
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
    if (stream->call) {
        stream->api->busy_keep_alive_streams -= stream->count == 0;
        stream_resume(stream->call);
    }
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
    struct arena arena = {0};
    const Kv__LeaseKeepAliveRequest *request =
        reply_unpack(call, &kv__lease_keep_alive_request__descriptor, message, &arena);
    struct kv_lease lease = {.id = request ? request->id : 0};
    arena_release(&arena);
    if (!request)
        return;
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
    stream->api->busy_keep_alive_streams += stream->count == 0;
    stream->count++;
    if (stream_is_full(stream))
        rpc_pause(call);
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
    stream->api->busy_keep_alive_streams -= stream->count > 0;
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
     .drained = stream_resume,
     .ended = stream_ended},
    UNARY_METHOD("/etcdserverpb.Lease/LeaseGrant", grant, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Lease/LeaseRevoke", revoke, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Lease/LeaseTimeToLive", time_to_live, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Lease/LeaseLeases", leases, GUARD_USER),
};

const struct service lease_service = SERVICE(methods);
