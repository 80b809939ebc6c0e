#include "cluster/member/kv/large_values.h"

#include <stdlib.h>

#include "proto/base/mem.h"

/* The items of a response that have a placeholder. */
struct lacking {
    struct kv_item **items;
    size_t count;
    uint64_t bytes;
    bool writes; /* the transaction does */
};

struct completion {
    struct requests *requests;
    struct kv_request *txn;
    struct lacking lacking;
    struct kv_request range; /* reads the last of the items */
};

/* ---- finding the placeholders ---- */

/* Returns the item in the result of an operation on a single key; NULL: there is none. */
static struct kv_item *named_item(const struct kv_op *op, struct kv_op_result *result)
{
    const struct kv_range *range = &op->range;
    switch (op->kind) {
    case KV_OP_RANGE:
        if (range->range_end.size || range->keys_only || range->sizes_only)
            return NULL;
        return result->range.count ? result->range.items : NULL;
    case KV_OP_PUT:
        return result->put.has_previous ? &result->put.previous : NULL;
    case KV_OP_DELETE:
        return !op->del.range_end.size && result->del.deleted ? result->del.previous : NULL;
    default:
        return NULL;
    }
}

static void find_lacking(const struct kv_txn *txn, const struct kv_txn_result *result,
                         struct lacking *ret)
{
    const struct kv_op *ops = result->succeeded ? txn->success : txn->failure;
    for (size_t i = 0; i < result->count; i++) {
        if (ops[i].kind == KV_OP_TXN) {
            find_lacking(&ops[i].txn, &result->results[i].txn, ret);
            continue;
        }
        ret->writes |= ops[i].kind != KV_OP_RANGE;
        struct kv_item *item = named_item(&ops[i], &result->results[i]);
        if (!item || !item->is_in_pieces || item->size <= REQUEST_SIZE_MAX)
            continue;
        ret->items = mem_xrealloc(ret->items, (ret->count + 1) * sizeof(struct kv_item *));
        ret->items[ret->count++] = item;
        ret->bytes += item->size;
    }
}

/* ---- reading the values ---- */

static void finish(struct completion *completion, enum err_code code)
{
    struct kv_request *txn = completion->txn;
    if (code != ERR_OK && completion->lacking.writes)
        code = err_set_cause(&txn->err, ERR_SESSION_LOST, ERR_CAUSE_VALUE_LOST, KV_VALUE_LOST);
    else if (code == ERR_TOO_BIG)
        err_set(&txn->err, code, "the values have more than %llu MiB; read them from a mount",
                VALUE_BY_NAME_MAX / MIB);
    else if (code != ERR_OK)
        err_set(&txn->err, code, "%s", err_text(code));
    kv_request_release(&completion->range);
    free(completion->lacking.items);
    free(completion);
    txn->owner = NULL;
    txn->done(txn, code);
}

static void read_next(struct completion *completion)
{
    struct requests *requests = completion->requests;
    if (!completion->lacking.count) {
        finish(completion, ERR_OK);
        return;
    }
    const struct kv_item *item = completion->lacking.items[completion->lacking.count - 1];
    /* If the value's own revision is compacted, it is read at the oldest one that is left.
     * on_read checks that it is still the same version. */
    kv_rev floor = store_compact_revision(requests->common->store);
    completion->range.range =
        (struct kv_range){.key = item->key,
                          .revision = item->mod_revision > floor ? item->mod_revision : floor,
                          .serializable = true};
    requests_submit(requests, completion->txn->owner, &completion->range);
}

static void on_read(struct kv_request *range, enum err_code code)
{
    struct completion *completion = container_of(range, struct completion, range);
    struct kv_item *item = completion->lacking.items[--completion->lacking.count];
    const struct kv_range_result *found = &range->result.range;
    if (code == ERR_OK && (!found->count || found->items[0].mod_revision != item->mod_revision))
        code = ERR_COMPACTED;
    if (code != ERR_OK) {
        finish(completion, code);
        return;
    }
    item->value = arena_copy(&completion->txn->arena, found->items[0].value);
    read_next(completion);
}

bool large_values_take(struct requests *requests, struct kv_request *txn)
{
    struct lacking lacking = {0};
    if (txn->kind == KV_TXN && txn->is_guest && txn->err.code == ERR_OK)
        find_lacking(&txn->txn, &txn->result.txn, &lacking);
    if (!lacking.count)
        return false;
    struct completion *completion = mem_xalloc(sizeof *completion);
    *completion = (struct completion){.requests = requests,
                                      .txn = txn,
                                      .lacking = lacking,
                                      .range = {.kind = KV_RANGE, .done = on_read}};
    if (lacking.bytes > VALUE_BY_NAME_MAX)
        finish(completion, ERR_TOO_BIG);
    else
        read_next(completion);
    return true;
}
