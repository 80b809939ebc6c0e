/* v3electionpb.Election: the leader is who has the name (lock_contender.h), and its value is what
 * it proclaims. */
#include <stdlib.h>

#include "cluster/api/lock_contender.h"
#include "cluster/api/response.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"

/* ---- messages ---- */

/* LeaderKey, and what stands beside it. */
struct question {
    struct bytes name, key, value;
    int64_t revision, lease;
    bool has_leader;
};

static bool leader_decode(struct bytes from, struct question *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    ret->has_leader = true;
    while (wire_next(c, f))
        switch (f->number) {
        case 1:
            ret->name = wire_bytes(c, f);
            break;
        case 2:
            ret->key = wire_bytes(c, f);
            break;
        case 3:
            ret->revision = wire_i64(c, f);
            break;
        case 4:
            ret->lease = wire_i64(c, f);
            break;
        }
    return !cursor.failed;
}

/* ProclaimRequest and ResignRequest. */
static bool of_leader_decode(struct bytes from, struct question *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            cursor.failed |= !leader_decode(wire_bytes(&cursor, &field), ret);
        else if (field.number == 2)
            ret->value = wire_bytes(&cursor, &field);
    return !cursor.failed;
}

/* CampaignRequest and LeaderRequest. */
static bool of_name_decode(struct bytes from, struct question *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            ret->name = wire_bytes(&cursor, &field);
        else if (field.number == 2)
            ret->lease = wire_i64(&cursor, &field);
        else if (field.number == 3)
            ret->value = wire_bytes(&cursor, &field);
    return !cursor.failed;
}

static void leader_send(struct rpc_call *call, kv_rev revision, const struct kv_item *item)
{
    struct buf answer = {0};
    reply_begin(rpc_context(call), revision, &answer);
    wire_put_head(&answer, 2, item_size(item));
    (void)item_write(buf_extend(&answer, item_size(item)), item);
    rpc_send(call, buf_bytes(&answer), NULL);
    buf_release(&answer);
}

/* ---- campaign ---- */

static void elected(struct lock_contender *contender)
{
    struct buf leader = {0}, answer = {0};
    wire_put_some_bytes(&leader, 1, contender->name);
    wire_put_bytes(&leader, 2, contender->key);
    wire_put_some_u64(&leader, 3, (uint64_t)contender->created);
    wire_put_some_u64(&leader, 4, (uint64_t)contender->lease);
    reply_begin(contender->api, contender->revision, &answer);
    wire_put_bytes(&answer, 2, buf_bytes(&leader));
    reply_send(contender->call, &answer);
    buf_release(&leader);
    buf_release(&answer);
}

static void campaign(struct rpc_call *call, struct bytes message)
{
    struct question question = {0};
    if (of_name_decode(message, &question))
        lock_contender_begin(call, question.name, question.value, question.lease, elected);
    else
        reply_malformed(call, "campaign");
}

/* ---- what a leader does ---- */

static void header_send(struct unary *unary)
{
    struct buf answer = {0};
    reply_begin(unary->api, unary->request.revision, &answer);
    reply_send(unary->call, &answer);
    buf_release(&answer);
}

static void proclaimed(struct unary *unary)
{
    if (unary->request.result.txn.succeeded)
        header_send(unary);
    else
        rpc_finish(unary->call, GRPC_UNKNOWN, "election: not leader");
}

/* One operation on the leader's key, if it still is the one that the client was elected with. */
static void as_leader(struct rpc_call *call, struct bytes message, enum kv_op_kind kind,
                      void (*answer)(struct unary *unary))
{
    struct unary *unary = unary_new(call, message, KV_TXN, answer);
    struct question question = {0};
    if (!of_leader_decode(unary->message, &question)) {
        unary_malformed(unary, "leader");
        return;
    }
    if (!question.has_leader) {
        unary_end(unary, GRPC_UNKNOWN, "\"leader\" field must be provided");
        return;
    }
    struct kv_compare *compare = ARENA_NEW(&unary->arena, struct kv_compare);
    struct kv_op *op = ARENA_NEW(&unary->arena, struct kv_op);
    *compare = (struct kv_compare){
        .key = question.key, .target = KV_COMPARE_CREATE, .number = question.revision};
    op->kind = kind;
    if (kind == KV_OP_PUT)
        op->put =
            (struct kv_put){.key = question.key, .value = question.value, .lease = question.lease};
    else
        op->del = (struct kv_delete){.key = question.key};
    unary->request.txn =
        (struct kv_txn){.compares = compare, .compare_count = 1, .success = op, .success_count = 1};
    unary_submit(unary);
}

static void proclaim(struct rpc_call *call, struct bytes message)
{
    as_leader(call, message, KV_OP_PUT, proclaimed);
}

static void resign(struct rpc_call *call, struct bytes message)
{
    as_leader(call, message, KV_OP_DELETE, header_send);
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
    struct unary *unary = unary_new(call, message, KV_RANGE, leader_answer);
    struct question question = {0};
    struct bytes prefix, end;
    if (!of_name_decode(unary->message, &question)) {
        unary_malformed(unary, "leader");
        return;
    }
    lock_contender_prefix(&unary->arena, question.name, &prefix, &end);
    lock_contender_first(prefix, end, &unary->request.range);
    unary_submit(unary);
}

/* ---- observe: whoever leads is read again after each change, and told if that is news ---- */

struct observer {
    struct rpc_call *call; /* NULL: it has ended */
    struct api *api;
    struct arena arena;
    struct guard guard;
    struct bytes prefix, prefix_end;
    struct kv_watch watch;
    struct kv_request request;
    kv_rev told;      /* mod revision of what was told last */
    bool has_changed; /* since the last reading began */
};

/* One of watch and request is the last to end. */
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

static void observe(struct rpc_call *call, struct bytes message)
{
    struct question question = {0};
    if (!of_name_decode(message, &question)) {
        reply_malformed(call, "leader");
        return;
    }
    struct observer *observer = mem_xzalloc(sizeof *observer);
    observer->call = call;
    observer->api = rpc_context(call);
    lock_contender_prefix(&observer->arena, question.name, &observer->prefix,
                          &observer->prefix_end);
    enum auth_refusal refusal = guard_authenticate(call, &observer->arena, &observer->guard);
    if (!refusal)
        refusal = guard_check(observer->api, &observer->guard, AUTH_READ, observer->prefix,
                              observer->prefix_end);
    if (refusal) {
        guard_refuse(call, refusal);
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
