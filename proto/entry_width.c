/* Implements entry_request_is_wide and entry_request_erases of kv_pb.h, by which the member decides
 * where and when to apply an entry. An entry is wide if applying it may touch far more rows than its
 * size suggests, as when it deletes an interval or ends a lease. */
#include "proto/base/wire.h"
#include "proto/kv_pb.h"

#define FIELD_HISTORY_CHANGE 25 /* of EntryRequest in schema/kv.proto */
#define NARROW_LIMIT 64         /* keys of an interval that are read in no time */

static bool ops_are_wide(const struct kv_op *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct kv_op *op = &ops[i];
        bool is_wide = false;
        switch (op->kind) {
        case KV_OP_PUT:
            break;
        case KV_OP_RANGE:
            is_wide = op->range.range_end.size &&
                      (op->range.limit <= 0 || op->range.limit > NARROW_LIMIT);
            break;
        case KV_OP_DELETE:
            is_wide = op->del.range_end.size > 0;
            break;
        case KV_OP_RENAME:
            is_wide = !op->rename.value_only;
            break;
        case KV_OP_TXN:
            is_wide = ops_are_wide(op->txn.success, op->txn.success_count) ||
                      ops_are_wide(op->txn.failure, op->txn.failure_count);
            break;
        }
        if (is_wide)
            return true;
    }
    return false;
}

static bool request_is_wide(const struct entry_request *request)
{
    const struct kv_txn *txn = &request->txn;
    switch (request->kind) {
    case ENTRY_TXN:
        return ops_are_wide(txn->success, txn->success_count) ||
               ops_are_wide(txn->failure, txn->failure_count);
    case ENTRY_LEASE_REVOKE:
    case ENTRY_LEASE_EXPIRE:
    case ENTRY_HISTORY:
        return true;
    default:
        return false;
    }
}

bool entry_request_is_wide(struct bytes payload)
{
    struct arena arena = {0};
    struct entry_request request;
    struct err err;
    bool is_wide = entry_request_decode(payload, &arena, &request, &err) == ERR_OK &&
                   request_is_wide(&request);
    arena_release(&arena);
    return is_wide;
}

bool entry_request_erases(struct bytes payload)
{
    struct history_change change;
    if (payload.size < ENTRY_STAMP_SIZE)
        return false;
    struct bytes found =
        wire_find_bytes(bytes_skip(payload, ENTRY_STAMP_SIZE), FIELD_HISTORY_CHANGE);
    return found.size && history_change_decode(found, &change) && change.action == HISTORY_ERASE;
}
