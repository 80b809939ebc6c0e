/* v3electionpb.Election: elections among clients, which have nothing to do with Raft's. The leader
 * is the candidate that holds the lock with the election's name (lock_contender.h). It proclaims a
 * value by writing it to its key. */
#include <stdlib.h>

#include "cluster/api/lock_contender.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/base/mem.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"

static void leader_send(struct rpc_call *call, kv_rev revision, const struct kv_item *item)
{
    Kv__KeyValue leader = KV__KEY_VALUE__INIT;
    Api__LeaderResponse response = API__LEADER_RESPONSE__INIT;
    struct buf encoded = {0};
    leader.key = message_field(item->key);
    leader.value = message_field(item->value);
    leader.create_revision = item->create_revision;
    leader.mod_revision = item->mod_revision;
    leader.version = item->version;
    leader.lease = item->lease;
    response.kv = &leader;
    reply_begin(rpc_context(call), revision, &encoded);
    message_append(&response.base, &encoded);
    rpc_send(call, buf_bytes(&encoded), NULL);
    buf_release(&encoded);
}

/* ---- campaign ---- */

static void elected(struct lock_contender *contender)
{
    Api__LeaderKey leader = API__LEADER_KEY__INIT;
    Api__CampaignResponse response = API__CAMPAIGN_RESPONSE__INIT;
    leader.name = message_field(contender->name);
    leader.key = message_field(contender->key);
    leader.rev = contender->created;
    leader.lease = contender->lease;
    response.leader = &leader;
    reply_message(contender->call, contender->revision, &response.base);
}

static void campaign(struct rpc_call *call, struct bytes message)
{
    struct arena arena = {0};
    const Api__CampaignRequest *request =
        reply_unpack(call, &api__campaign_request__descriptor, message, &arena);
    if (request)
        lock_contender_begin(call, message_bytes(request->name), message_bytes(request->value),
                             request->lease, elected);
    arena_release(&arena);
}

/* ---- what a leader does ---- */

static void header_send(struct unary *unary)
{
    reply_message(unary->call, unary->request.revision, NULL);
}

static void proclaimed(struct unary *unary)
{
    if (unary->request.result.txn.succeeded)
        header_send(unary);
    else
        rpc_finish(unary->call, GRPC_UNKNOWN, "election: not leader");
}

/* Runs one operation on the leader's key, if the client was elected with this very key. */
static void submit_as_leader(struct unary *unary, const Api__LeaderKey *leader,
                             enum kv_op_kind kind, struct bytes value)
{
    if (!leader) {
        unary_end(unary, GRPC_UNKNOWN, "\"leader\" field must be provided");
        return;
    }
    struct bytes key = message_bytes(leader->key);
    struct kv_compare *compare = ARENA_NEW(&unary->arena, struct kv_compare);
    struct kv_op *op = ARENA_NEW(&unary->arena, struct kv_op);
    *compare = (struct kv_compare){.key = key, .target = KV_COMPARE_CREATE, .number = leader->rev};
    op->kind = kind;
    if (kind == KV_OP_PUT)
        op->put = (struct kv_put){.key = key, .value = value, .lease = leader->lease};
    else
        op->del = (struct kv_delete){.key = key};
    unary->request.txn =
        (struct kv_txn){.compares = compare, .compare_count = 1, .success = op, .success_count = 1};
    unary_submit(unary);
}

static void proclaim(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, BYTES_EMPTY, KV_TXN, proclaimed);
    const Api__ProclaimRequest *request =
        unary_unpack(unary, &api__proclaim_request__descriptor, message);
    if (request)
        submit_as_leader(unary, request->leader, KV_OP_PUT, message_bytes(request->value));
}

static void resign(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, BYTES_EMPTY, KV_TXN, header_send);
    const Api__ResignRequest *request =
        unary_unpack(unary, &api__resign_request__descriptor, message);
    if (request)
        submit_as_leader(unary, request->leader, KV_OP_DELETE, BYTES_EMPTY);
}

/* ---- who leads ---- */

static void leader_answer(struct unary *unary)
{
    const struct kv_range_result *first = &unary->request.result.range;
    if (first->count == 0) {
        rpc_finish(unary->call, GRPC_UNKNOWN, "election: no leader");
        return;
    }
    leader_send(unary->call, unary->request.revision, &first->items[0]);
    rpc_finish(unary->call, GRPC_OK, NULL);
}

static void leader(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, BYTES_EMPTY, KV_RANGE, leader_answer);
    const Api__LeaderRequest *request =
        unary_unpack(unary, &api__leader_request__descriptor, message);
    struct bytes prefix, end;
    if (!request)
        return;
    lock_contender_prefix(&unary->arena, message_bytes(request->name), &prefix, &end);
    lock_contender_first(prefix, end, &unary->request.range);
    unary_submit(unary);
}

/* ---- observe: reads the leader after each change, and sends it if it is new ---- */

struct observer {
    struct rpc_call *call; /* NULL: it has ended */
    struct api *api;
    struct arena arena;
    struct guard guard;
    struct bytes prefix, prefix_end;
    struct kv_watch watch;
    struct watch_charge charge;
    struct kv_request request;
    kv_rev told;      /* mod revision of the leader's key that was sent last */
    bool has_changed; /* since the last reading began */
};

/* Frees the observer once its call, its watch and its read have all ended, in any order. */
static void observer_check_end(struct observer *observer)
{
    if (observer->call || observer->watch.owner || observer->request.owner)
        return;
    kv_request_release(&observer->request);
    arena_release(&observer->arena);
    free(observer);
}

static void observer_fail(struct observer *observer, enum err_code code, const struct err *err)
{
    reply_fail(observer->call, code, err);
    reply_flush(observer->api);
}

static void observer_read(struct observer *observer);

static void on_read(struct kv_request *request, enum err_code code)
{
    struct observer *observer = container_of(request, struct observer, request);
    const struct kv_range_result *first = &request->result.range;
    if (observer->call && code == ERR_OK)
        code = guard_check_read(observer->api, request);
    if (!observer->call) {
        observer_check_end(observer);
    } else if (code != ERR_OK) {
        observer_fail(observer, code, &request->err);
    } else {
        if (first->count && first->items[0].mod_revision != observer->told) {
            observer->told = first->items[0].mod_revision;
            leader_send(observer->call, request->revision, &first->items[0]);
            reply_flush(observer->api);
        }
        observer_read(observer);
    }
}

/* Reads if there was a change, nothing is being read, and the client takes what it gets. */
static void observer_read(struct observer *observer)
{
    if (!observer->has_changed || observer->request.owner ||
        rpc_unsent(observer->call) > REPLY_UNSENT_MAX)
        return;
    observer->has_changed = false;
    kv_request_release(&observer->request);
    observer->request = (struct kv_request){.kind = KV_RANGE, .done = on_read};
    lock_contender_first(observer->prefix, observer->prefix_end, &observer->request.range);
    guard_set_user(observer->api, &observer->guard, &observer->request);
    kv_submit(observer->api->kv, &observer->request);
}

static void on_change(struct observer *observer)
{
    observer->has_changed = true;
    if (observer->call)
        observer_read(observer);
}

static void on_created(struct kv_watch *watch, kv_rev revision)
{
    (void)revision;
    on_change(container_of(watch, struct observer, watch));
}

static void on_events(struct kv_watch *watch, const struct kv_event *const *events, size_t count,
                      kv_rev revision)
{
    (void)events, (void)count, (void)revision;
    on_change(container_of(watch, struct observer, watch));
}

static void on_ended(struct kv_watch *watch, enum err_code code, kv_rev compact_revision)
{
    struct observer *observer = container_of(watch, struct observer, watch);
    (void)compact_revision;
    if (observer->call)
        observer_fail(observer, code, &watch->err);
    else
        observer_check_end(observer);
}

/* Returns false after ending the call. */
static bool observer_admit(struct observer *observer, struct bytes message)
{
    struct rpc_call *call = observer->call;
    const Api__LeaderRequest *request =
        reply_unpack(call, &api__leader_request__descriptor, message, &observer->arena);
    if (!request || reply_require_leader(call))
        return false;
    lock_contender_prefix(&observer->arena, message_bytes(request->name), &observer->prefix,
                          &observer->prefix_end);
    enum auth_refusal refusal = guard_authenticate(call, &observer->arena, &observer->guard);
    if (!refusal)
        refusal = guard_check(observer->api, &observer->guard, AUTH_READ, observer->prefix,
                              observer->prefix_end);
    if (refusal) {
        guard_refuse(call, refusal);
        return false;
    }
    guard_establish(&observer->guard);
    if (watch_quota_charge(call, message.size + 2 * observer->prefix.size, &observer->charge))
        return true;
    reply_fail(call, ERR_BUSY, NULL);
    return false;
}

static void observe(struct rpc_call *call, struct bytes message)
{
    struct observer *observer = mem_xzalloc(sizeof *observer);
    observer->call = call;
    observer->api = rpc_context(call);
    if (!observer_admit(observer, message)) {
        arena_release(&observer->arena);
        free(observer);
        return;
    }
    observer->watch = (struct kv_watch){.key = observer->prefix,
                                        .range_end = observer->prefix_end,
                                        .created = on_created,
                                        .events = on_events,
                                        .ended = on_ended};
    *rpc_user(call) = observer;
    kv_watch(observer->api->kv, &observer->watch);
}

static void observe_drained(struct rpc_call *call)
{
    struct observer *observer = *rpc_user(call);
    if (observer)
        observer_read(observer);
}

static void observe_ended(struct rpc_call *call)
{
    struct observer *observer = *rpc_user(call);
    if (!observer)
        return;
    observer->call = NULL;
    watch_quota_release(&observer->charge);
    kv_unwatch(observer->api->kv, &observer->watch);
    kv_cancel(observer->api->kv, &observer->request);
    observer_check_end(observer);
}

#define ELECTION(name) "/v3electionpb.Election/" name

static const struct rpc_method methods[] = {
    {.path = ELECTION("Campaign"),
     .access = GUARD_USER,
     .begin = unary_begin,
     .message = campaign,
     .ended = lock_contender_ended,
     .is_unary = true},
    UNARY_METHOD(ELECTION("Proclaim"), proclaim, GUARD_USER),
    UNARY_METHOD(ELECTION("Resign"), resign, GUARD_USER),
    UNARY_METHOD(ELECTION("Leader"), leader, GUARD_USER),
    {.path = ELECTION("Observe"),
     .access = GUARD_USER,
     .begin = unary_begin,
     .message = observe,
     .drained = observe_drained,
     .ended = observe_ended,
     .is_unary = true},
};

const struct service election_service = SERVICE(methods);
