#include "cluster/api/request_info.h"

#include "mvcc/index/system.h"
#include "proto/base/limits.h"
#include "proto/fleet_range.h"

static void add_range(struct request_info *info, const struct kv_range *range)
{
    if (range->revision > 0 && range->revision < info->oldest)
        info->oldest = range->revision;
    /* An interval may have a long response, unless it is only counted, or is bounded by size or by
     * a small limit. */
    info->is_large |= range->range_end.size && !range->count_only && !range->size_max &&
                      (range->limit <= 0 || range->limit > RANGE_CHUNK_ROWS);
    info->is_inside |= system_is_inside(range->key);
    info->is_of_fleet |= fleet_range_contains(range->key);
}

static void add_delete(struct request_info *info, const struct kv_delete *del)
{
    info->is_large |= del->range_end.size && del->want_previous;
    info->is_of_fleet |= fleet_range_contains(del->key);
}

static void add_txn(struct request_info *info, const struct kv_txn *txn);

static void add_ops(struct request_info *info, const struct kv_op *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i].kind == KV_OP_RANGE)
            add_range(info, &ops[i].range);
        else if (ops[i].kind == KV_OP_DELETE)
            add_delete(info, &ops[i].del);
        else if (ops[i].kind == KV_OP_PUT)
            info->is_of_fleet |= fleet_range_contains(ops[i].put.key);
        else if (ops[i].kind == KV_OP_TXN)
            add_txn(info, &ops[i].txn);
    }
}

static void add_txn(struct request_info *info, const struct kv_txn *txn)
{
    for (size_t i = 0; i < txn->compare_count; i++) {
        info->is_inside |= system_is_inside(txn->compares[i].key);
        info->is_of_fleet |= fleet_range_contains(txn->compares[i].key);
    }
    add_ops(info, txn->success, txn->success_count);
    add_ops(info, txn->failure, txn->failure_count);
}

struct request_info request_info_of(const struct kv_request *request)
{
    struct request_info info = {.oldest = INT64_MAX};
    if (request->kind == KV_RANGE)
        add_range(&info, &request->range);
    else if (request->kind == KV_TXN)
        add_txn(&info, &request->txn);
    return info;
}
