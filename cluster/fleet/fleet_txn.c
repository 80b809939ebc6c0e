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
    fleet_txn_guard_several(txn, 1, mod_revision);
}

/* Moves the last count operations into a nested txn with a comparison of its own. */
void fleet_txn_guard_several(struct fleet_txn *txn, size_t count, kv_rev mod_revision)
{
    CHECK(count > 0 && count <= txn->txn.success_count);
    struct kv_op *writes = ARENA_NEW_ARRAY(&txn->arena, struct kv_op, count);
    struct kv_compare *compare = ARENA_NEW(&txn->arena, struct kv_compare);
    txn->txn.success_count -= count;
    memcpy(writes, &txn->ops[txn->txn.success_count], count * sizeof *writes);
    const struct kv_op *last = &writes[count - 1];
    *compare = (struct kv_compare){.key = last->kind == KV_OP_PUT ? last->put.key : last->del.key,
                                   .target = KV_COMPARE_MOD,
                                   .number = mod_revision};
    add(txn, (struct kv_op){.kind = KV_OP_TXN,
                            .txn = {.compares = compare,
                                    .compare_count = 1,
                                    .success = writes,
                                    .success_count = count}});
}
