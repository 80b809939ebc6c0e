/* The steps of a contender (lock_contender.h). Each submits one request, and contender->next
 * continues with its result.
 *
 * enter creates the key, after a lease was granted if the client has none. If that key is the
 * oldest, the contender wins at once. Otherwise look finds the key just before it, a watch waits
 * for that key's deletion, and look runs again. When no older key is left, on_own checks that the
 * contender's own key still exists, and it wins. After a failure, or when the client has gone,
 * leave deletes the key. */
#include "cluster/api/lock_contender.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"

#define LEASE_S 60 /* etcd's, of a session */

static void enter(struct lock_contender *contender);
static void look(struct lock_contender *contender);

/* ---- ends ---- */

static void lock_contender_free(struct lock_contender *contender)
{
    CHECK(!contender->request.owner && !contender->watch.owner);
    if (contender->call)
        *rpc_user(contender->call) = NULL;
    watch_quota_release(&contender->charge);
    kv_request_release(&contender->request);
    arena_release(&contender->arena);
    free(contender);
}

static void on_left(struct kv_request *request, enum err_code code)
{
    (void)code; /* if the delete has failed, the key ends with its lease */
    lock_contender_free(container_of(request, struct lock_contender, request));
}

/* Nobody waits for the answer any more: deletes the key if it is still the same one. */
static void leave(struct lock_contender *contender)
{
    if (!contender->created) {
        lock_contender_free(contender);
        return;
    }
    kv_request_release(&contender->request);
    contender->compare = (struct kv_compare){
        .key = contender->key, .target = KV_COMPARE_CREATE, .number = contender->created};
    contender->ops[0] = (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = contender->key}};
    contender->request = (struct kv_request){.kind = KV_TXN,
                                             .is_guest = true,
                                             .done = on_left,
                                             .client = contender->client,
                                             .txn = {.compares = &contender->compare,
                                                     .compare_count = 1,
                                                     .success = contender->ops,
                                                     .success_count = 1}};
    kv_submit(contender->kv, &contender->request);
}

static void fail(struct lock_contender *contender, enum grpc_status status, const char *text)
{
    rpc_finish(contender->call, status, text);
    *rpc_user(contender->call) = NULL;
    contender->call = NULL;
    watch_quota_release(&contender->charge);
    reply_flush(contender->api);
    leave(contender);
}

static void win(struct lock_contender *contender)
{
    struct api *api = contender->api;
    contender->won(contender);
    lock_contender_free(contender);
    reply_flush(api);
}

/* ---- steps: each asks, and next goes on with the answer ---- */

/* Records the create revision of the key. This runs even if the client has gone, because leave
 * needs it to delete the key. */
static void note_entered(struct lock_contender *contender)
{
    const struct kv_txn_result *txn = &contender->request.result.txn;
    contender->revision = contender->request.revision;
    contender->created =
        txn->succeeded ? contender->revision : txn->results[0].range.items[0].create_revision;
    guard_establish(&contender->guard);
}

static void on_entered(struct lock_contender *contender);

static void on_done(struct kv_request *request, enum err_code code)
{
    struct lock_contender *contender = container_of(request, struct lock_contender, request);
    char text[REPLY_TEXT_SIZE];
    if (code == ERR_OK && contender->next == on_entered)
        note_entered(contender);
    if (code == ERR_OK && contender->call)
        code = guard_check_read(contender->api, request);
    if (!contender->call) {
        leave(contender);
    } else if (code != ERR_OK) {
        enum grpc_status status = reply_error(code, &request->err, text);
        fail(contender, status, text);
    } else {
        contender->next(contender);
    }
}

static struct kv_request *prepare(struct lock_contender *contender, enum kv_kind kind,
                                  void (*next)(struct lock_contender *contender))
{
    kv_request_release(&contender->request);
    contender->request = (struct kv_request){
        .kind = kind, .is_guest = true, .done = on_done, .client = contender->client};
    contender->next = next;
    return &contender->request;
}

static void on_granted(struct lock_contender *contender)
{
    contender->lease = contender->request.leased.id;
    enter(contender);
}

/* Creates the key unless this lease has it already, and looks who is first. */
static void enter(struct lock_contender *contender)
{
    char id[24];
    uint64_t number =
        contender->lease < 0 ? 0 - (uint64_t)contender->lease : (uint64_t)contender->lease;
    int size = snprintf(id, sizeof id, "%s%" PRIx64, contender->lease < 0 ? "-" : "", number);
    uint8_t *key = arena_alloc(&contender->arena, contender->prefix.size + (size_t)size);
    memcpy(key, contender->prefix.data, contender->prefix.size);
    memcpy(key + contender->prefix.size, id, (size_t)size);
    contender->key = bytes_of(key, contender->prefix.size + (size_t)size);
    contender->compare = (struct kv_compare){.key = contender->key, .target = KV_COMPARE_CREATE};
    /* If the key is new, the txn puts it and reads the oldest key (ops). If it exists, the txn
     * reads it and the oldest key (failure). */
    struct kv_op *ops = contender->ops;
    struct kv_request *request = prepare(contender, KV_TXN, on_entered);
    ops[0] = (struct kv_op){
        .kind = KV_OP_PUT,
        .put = {.key = contender->key, .value = contender->value, .lease = contender->lease}};
    struct kv_op *failure = ARENA_NEW_ARRAY(&contender->arena, struct kv_op, 2);
    lock_contender_first(contender->prefix, contender->prefix_end, &ops[1].range);
    ops[1].kind = KV_OP_RANGE;
    failure[0] = (struct kv_op){.kind = KV_OP_RANGE, .range = {.key = contender->key}};
    failure[1] = ops[1];
    request->txn = (struct kv_txn){.compares = &contender->compare,
                                   .compare_count = 1,
                                   .success = ops,
                                   .success_count = 2,
                                   .failure = failure,
                                   .failure_count = 2};
    kv_submit(contender->kv, request);
}

static void on_proclaimed(struct lock_contender *contender)
{
    if (contender->request.result.txn.succeeded)
        look(contender);
    else
        fail(contender, GRPC_UNKNOWN, "election: not leader");
}

/* Writes the contender's value to a key that existed with another one, as when a candidate
 * campaigns again with the same lease. ops[0] is still the put of enter. */
static void proclaim(struct lock_contender *contender)
{
    struct kv_request *request = prepare(contender, KV_TXN, on_proclaimed);
    contender->compare.number = contender->created;
    request->txn = (struct kv_txn){.compares = &contender->compare,
                                   .compare_count = 1,
                                   .success = contender->ops,
                                   .success_count = 1};
    kv_submit(contender->kv, request);
}

static void on_entered(struct lock_contender *contender)
{
    const struct kv_txn_result *txn = &contender->request.result.txn;
    const struct kv_range_result *first = &txn->results[1].range;
    if (!txn->succeeded && !bytes_equal(txn->results[0].range.items[0].value, contender->value))
        proclaim(contender);
    else if (first->count && first->items[0].create_revision == contender->created)
        win(contender);
    else
        look(contender);
}

static void on_own(struct lock_contender *contender)
{
    const struct kv_range_result *own = &contender->request.result.range;
    if (own->count && own->items[0].create_revision == contender->created) {
        contender->revision = contender->request.revision;
        win(contender);
        return;
    }
    contender->created = 0;
    fail(contender, GRPC_UNKNOWN, "mutex: session is expired");
}

/* ---- waiting ---- */

static void on_watch_created(struct kv_watch *watch, kv_rev revision)
{
    (void)watch, (void)revision;
}

static void on_deleted(struct kv_watch *watch, const struct kv_event *const *events, size_t count,
                       kv_rev revision)
{
    struct lock_contender *contender = container_of(watch, struct lock_contender, watch);
    (void)events, (void)count, (void)revision;
    kv_unwatch(contender->kv, watch);
}

/* Looks again at the keys after the awaited deletion, which ends the watch with CANCELED, or after
 * a compaction, which may have hidden that deletion. */
static void on_watch_ended(struct kv_watch *watch, enum err_code code, kv_rev compact_revision)
{
    struct lock_contender *contender = container_of(watch, struct lock_contender, watch);
    char text[REPLY_TEXT_SIZE];
    (void)compact_revision;
    if (!contender->call) {
        leave(contender);
    } else if (code == ERR_CANCELED || code == ERR_COMPACTED) {
        look(contender);
    } else {
        enum grpc_status status = reply_error(code, &watch->err, text);
        fail(contender, status, text);
    }
}

static void on_looked(struct lock_contender *contender)
{
    const struct kv_range_result *before = &contender->request.result.range;
    if (before->count == 0) { /* no older key is left; its own may have expired meanwhile */
        struct kv_request *request = prepare(contender, KV_RANGE, on_own);
        request->range = (struct kv_range){.key = contender->key};
        kv_submit(contender->kv, request);
        return;
    }
    /* This is about what the arena holds during the wait: key, prefix and prefix_end have nearly
     * the same size. */
    size_t size = contender->name.size + 3 * contender->key.size + contender->value.size;
    if (!contender->charge.api && !watch_quota_charge(contender->call, size, &contender->charge)) {
        char text[REPLY_TEXT_SIZE];
        enum grpc_status status = reply_error(ERR_BUSY, NULL, text);
        fail(contender, status, text);
        return;
    }
    contender->watch = (struct kv_watch){
        .key = before->items[0].key, /* lives until the next request */
        .start_revision = contender->request.revision + 1,
        .no_put = true,
        .created = on_watch_created,
        .events = on_deleted,
        .ended = on_watch_ended,
    };
    kv_watch(contender->kv, &contender->watch);
}

/* Finds the key that was created last before this one. */
static void look(struct lock_contender *contender)
{
    struct kv_request *request = prepare(contender, KV_RANGE, on_looked);
    request->range = (struct kv_range){
        .key = contender->prefix,
        .range_end = contender->prefix_end,
        .limit = 1,
        .keys_only = true,
        .sort_target = KV_SORT_CREATE,
        .sort_order = KV_SORT_DESCEND,
        .max_create_revision = contender->created - 1,
    };
    kv_submit(contender->kv, request);
}

/* ---- for the services ---- */

void lock_contender_first(struct bytes prefix, struct bytes prefix_end, struct kv_range *ret)
{
    *ret = (struct kv_range){.key = prefix,
                             .range_end = prefix_end,
                             .limit = 1,
                             .sort_target = KV_SORT_CREATE,
                             .sort_order = KV_SORT_ASCEND};
}

void lock_contender_prefix(struct arena *arena, struct bytes name, struct bytes *ret_prefix,
                           struct bytes *ret_end)
{
    struct buf text = {0};
    buf_assign(&text, name);
    buf_append_u8(&text, '/');
    *ret_prefix = arena_copy(arena, buf_bytes(&text));
    kv_prefix_end(&text, *ret_prefix);
    *ret_end = arena_copy(arena, buf_bytes(&text));
    buf_release(&text);
}

void lock_contender_begin(struct rpc_call *call, struct bytes name, struct bytes value,
                          int64_t lease, void (*won)(struct lock_contender *contender))
{
    struct lock_contender *contender = mem_xzalloc(sizeof *contender);
    contender->call = call;
    contender->api = rpc_context(call);
    contender->kv = contender->api->kv;
    contender->lease = lease;
    contender->won = won;
    contender->name = arena_copy(&contender->arena, name);
    contender->value = arena_copy(&contender->arena, value);
    lock_contender_prefix(&contender->arena, name, &contender->prefix, &contender->prefix_end);
    *rpc_user(call) = contender;
    enum auth_refusal refusal = guard_authenticate(call, &contender->arena, &contender->guard);
    guard_set_user(contender->api, &contender->guard, &contender->request);
    contender->client = contender->request.client;
    if (refusal)
        guard_refuse(call, refusal);
    if (refusal || reply_require_leader(call)) {
        lock_contender_free(contender);
        return;
    }
    if (lease) {
        enter(contender);
        return;
    }
    struct kv_request *request = prepare(contender, KV_LEASE_GRANT, on_granted);
    request->lease = (struct kv_lease){.ttl_s = LEASE_S};
    kv_submit(contender->kv, request);
}

/* A request in flight is not canceled, because it may be the one that creates the key. on_done
 * deletes the key when it has the result. */
void lock_contender_ended(struct rpc_call *call)
{
    struct lock_contender *contender = *rpc_user(call);
    if (!contender)
        return;
    contender->call = NULL;
    watch_quota_release(&contender->charge);
    if (contender->watch.owner)
        kv_unwatch(contender->kv, &contender->watch);
}
