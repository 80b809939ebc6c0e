/* v3lockpb.Lock. */
#include "cluster/api/lock_contender.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"

static void locked(struct lock_contender *contender)
{
    Api__LockResponse response = API__LOCK_RESPONSE__INIT;
    response.key = message_field(contender->key);
    reply_message(contender->call, contender->revision, &response.base);
}

static void lock(struct rpc_call *call, struct bytes message)
{
    struct arena arena = {0};
    const Api__LockRequest *request =
        reply_unpack(call, &api__lock_request__descriptor, message, &arena);
    if (request)
        lock_contender_begin(call, message_bytes(request->name), BYTES_EMPTY, request->lease,
                             locked);
    arena_release(&arena);
}

static void unlocked(struct unary *unary)
{
    reply_message(unary->call, unary->request.revision, NULL);
}

static void unlock(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, BYTES_EMPTY, KV_TXN, unlocked);
    const Api__UnlockRequest *request =
        unary_unpack(unary, &api__unlock_request__descriptor, message);
    if (!request)
        return;
    struct kv_op *op = ARENA_NEW(&unary->arena, struct kv_op);
    *op = (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = message_bytes(request->key)}};
    unary->request.txn = (struct kv_txn){.success = op, .success_count = 1};
    unary_submit(unary);
}

static const struct rpc_method methods[] = {
    {.path = "/v3lockpb.Lock/Lock",
     .access = GUARD_USER,
     .begin = unary_begin,
     .message = lock,
     .ended = lock_contender_ended,
     .is_unary = true},
    UNARY_METHOD("/v3lockpb.Lock/Unlock", unlock, GUARD_USER),
};

const struct service lock_service = SERVICE(methods);
