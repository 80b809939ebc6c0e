#include "cluster/member/rollback/newer_saves.h"

#include "proto/kv_pb.h"

static bool any_saves(const struct kv_op *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct kv_op *op = &ops[i];
        if (op->kind == KV_OP_TXN || op->kind == KV_OP_RENAME ||
            (op->kind == KV_OP_PUT && store_key_holds_saves(op->put.key)) ||
            (op->kind == KV_OP_DELETE && store_key_holds_saves(op->del.key)))
            return true;
    }
    return false;
}

static bool is_save_after(const struct entry *entry, kv_time time)
{
    struct arena arena = {0};
    struct entry_request request;
    struct err ignored;
    if (entry->type != ENTRY_NORMAL || entry_stamp(blob_bytes(entry->payload)) <= time)
        return false;
    bool is_save =
        entry_request_decode(blob_bytes(entry->payload), &arena, &request, &ignored) == ERR_OK &&
        request.kind == ENTRY_TXN &&
        (any_saves(request.txn.success, request.txn.success_count) ||
         any_saves(request.txn.failure, request.txn.failure_count));
    arena_release(&arena);
    return is_save;
}

bool newer_saves_exist(const struct common *common, const struct recovery_point *point)
{
    const struct raftlog *log = &common->raftlog;
    /* The log comes first: the apply thread moves entries from there to the store. */
    raft_index applied = store_applied(common->store);
    for (raft_index i = raftlog_last(log); i > applied && i >= raftlog_first(log); i--)
        if (is_save_after(raftlog_get(log, i), point->time))
            return true;
    return store_has_saves_after(common->store, point->revision, point->time);
}
