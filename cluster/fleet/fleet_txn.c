#include "cluster/fleet/fleet_txn.h"

void fleet_txn_release(struct fleet_txn *txn)
{
    arena_release(&txn->arena);
    *txn = (struct fleet_txn){0};
}

void fleet_txn_require(struct fleet_txn *txn, struct bytes key, enum kv_compare_target target,
                       enum kv_compare_result result, int64_t number)
{
    CHECK(txn->txn.compare_count < FLEET_TXN_COMPARES_MAX);
    if (!txn->compares)
        txn->compares = arena_alloc(&txn->arena, FLEET_TXN_COMPARES_MAX * sizeof *txn->compares);
    txn->txn.compares = txn->compares;
    txn->compares[txn->txn.compare_count++] = (struct kv_compare){
        .key = arena_copy(&txn->arena, key), .target = target, .result = result, .number = number};
}

static void add(struct fleet_txn *txn, struct kv_op op)
{
    CHECK(txn->txn.success_count < FLEET_TXN_OPS_MAX);
    if (!txn->ops)
        txn->ops = arena_alloc(&txn->arena, FLEET_TXN_OPS_MAX * sizeof *txn->ops);
    txn->txn.success = txn->ops;
    txn->ops[txn->txn.success_count++] = op;
}

void fleet_txn_put(struct fleet_txn *txn, struct bytes key, struct bytes value)
{
    add(txn, (struct kv_op){.kind = KV_OP_PUT,
                            .put = {.key = arena_copy(&txn->arena, key),
                                    .value = arena_copy(&txn->arena, value)}});
}

void fleet_txn_delete(struct fleet_txn *txn, struct bytes key)
{
    add(txn, (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = arena_copy(&txn->arena, key)}});
}

void fleet_txn_guard_last(struct fleet_txn *txn, kv_rev mod_revision)
{
    struct kv_op *last = &txn->ops[txn->txn.success_count - 1];
    struct kv_op *write = ARENA_NEW(&txn->arena, struct kv_op);
    struct kv_compare *compare = ARENA_NEW(&txn->arena, struct kv_compare);
    *write = *last;
    *compare =
        (struct kv_compare){.key = write->kind == KV_OP_PUT ? write->put.key : write->del.key,
                            .target = KV_COMPARE_MOD,
                            .number = mod_revision};
    *last = (struct kv_op){
        .kind = KV_OP_TXN,
        .txn = {.compares = compare, .compare_count = 1, .success = write, .success_count = 1}};
}
