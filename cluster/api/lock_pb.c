/* v3lockpb.Lock. */
#include "cluster/api/lock_contender.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/base/wire.h"

static void locked(struct lock_contender *contender)
{
    struct buf answer = {0};
    reply_begin(contender->api, contender->revision, &answer);
    wire_put_bytes(&answer, 2, contender->key);
    reply_send(contender->call, &answer);
    buf_release(&answer);
}

static void lock(struct rpc_call *call, struct bytes message)
{
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    struct bytes name = BYTES_EMPTY;
    int64_t lease = 0;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            name = wire_bytes(&cursor, &field);
        else if (field.number == 2)
            lease = wire_i64(&cursor, &field);
    if (cursor.failed)
        reply_malformed(call, "lock");
    else
        lock_contender_begin(call, name, BYTES_EMPTY, lease, locked);
}

static void unlocked(struct unary *unary)
{
    struct buf answer = {0};
    reply_begin(unary->api, unary->request.revision, &answer);
    reply_send(unary->call, &answer);
    buf_release(&answer);
}

static void unlock(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_TXN, unlocked);
    struct kv_op *op = ARENA_NEW(&unary->arena, struct kv_op);
    struct cursor cursor = cursor_of(unary->message);
    struct wire_field field;
    op->kind = KV_OP_DELETE;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            op->del.key = wire_bytes(&cursor, &field);
    unary->request.txn = (struct kv_txn){.success = op, .success_count = 1};
    if (cursor.failed)
        unary_malformed(unary, "lock");
    else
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
