/* Txns that delete ranges: their keys are counted before they are proposed. See requests.h. */
#include "cluster/member/kv/requests.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/mem.h"

/* kv_request.stage; proposer and reads have lower numbers. */
enum { STAGE_COUNTED = 32 };

struct deletion {
    struct requests *requests;
    struct kv *kv;
    struct kv_request *txn;  /* its state is this */
    struct kv_request range; /* reads the keys of one delete */
    const struct kv_delete **deletes;
    size_t count, next;
    int64_t keys; /* of those before next */
    bool is_canceled;
    struct arena arena;
};

/* Gathers the deletes of ranges, of all branches. Returns their number. ret NULL: only counts. */
static size_t deletes_of(const struct kv_op *ops, size_t count, const struct kv_delete **ret)
{
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        if (ops[i].kind == KV_OP_DELETE && ops[i].del.range_end.size) {
            if (ret)
                ret[found] = &ops[i].del;
            found++;
        } else if (ops[i].kind == KV_OP_TXN) {
            const struct kv_txn *txn = &ops[i].txn;
            found += deletes_of(txn->success, txn->success_count, ret ? ret + found : NULL);
            found += deletes_of(txn->failure, txn->failure_count, ret ? ret + found : NULL);
        }
    }
    return found;
}

static void deletion_end(struct deletion *deletion, enum err_code code)
{
    struct proposer *proposer = deletion->requests->proposer;
    requests_note_deadline(deletion->requests, deletion->txn);
    if (code == ERR_OK)
        proposer_submit(proposer, deletion->txn);
    else
        proposer_done(proposer, deletion->txn, code);
    common_wake(deletion->requests->common);
    deletion->requests->deletions--;
    arena_release(&deletion->range.arena);
    arena_release(&deletion->arena);
    free(deletion);
}

/* Reads the keys of the next delete, up to one more than the limit still allows. */
static void deletion_read(struct deletion *deletion)
{
    const struct kv_delete *del = deletion->deletes[deletion->next++];
    struct kv_request *range = &deletion->range;
    range->range =
        (struct kv_range){.key = del->key,
                          .range_end = del->range_end,
                          .keys_only = true,
                          .limit = deletion->requests->delete_keys_max + 1 - deletion->keys,
                          .any_total = true,
                          .serializable = true};
    range->owner = deletion->kv;
    reads_submit(deletion->requests->reads, range);
}

static void deletion_on_read(struct kv_request *range, enum err_code code)
{
    struct deletion *deletion = container_of(range, struct deletion, range);
    deletion->keys += code == ERR_OK ? (int64_t)range->result.range.count : 0;
    arena_clear(&range->arena);
    if (deletion->requests->is_over)
        code = ERR_CLOSING;
    else if (deletion->is_canceled)
        code = ERR_CANCELED;
    else if (code == ERR_TIMEOUT) /* nothing was proposed */
        code = ERR_BUSY;
    else if (code == ERR_OK && deletion->keys > deletion->requests->delete_keys_max)
        code = err_set(&deletion->txn->err, ERR_TOO_WIDE,
                       "one request deletes at most %" PRId64
                       " keys, and there are more: delete smaller ranges",
                       deletion->requests->delete_keys_max);
    if (code == ERR_OK && deletion->next < deletion->count)
        deletion_read(deletion);
    else
        deletion_end(deletion, code);
}

bool deletion_takes(struct requests *requests, struct kv *kv, struct kv_request *txn)
{
    struct kv_op whole = {.kind = KV_OP_TXN, .txn = txn->txn};
    size_t count = txn->kind == KV_TXN ? deletes_of(&whole, 1, NULL) : 0;
    if (!count)
        return false;
    struct deletion *deletion = mem_xzalloc(sizeof *deletion);
    *deletion = (struct deletion){.requests = requests, .kv = kv, .txn = txn, .count = count};
    deletion->deletes = ARENA_NEW_ARRAY(&deletion->arena, const struct kv_delete *, count);
    deletes_of(&whole, 1, deletion->deletes);
    deletion->range = (struct kv_request){.kind = KV_RANGE,
                                          .done = deletion_on_read,
                                          .submitted_ns = txn->submitted_ns,
                                          .deadline_ns = txn->deadline_ns};
    requests->deletions++;
    txn->stage = STAGE_COUNTED;
    txn->state = deletion;
    deletion_read(deletion);
    return true;
}

bool deletion_cancel(struct requests *requests, struct kv_request *txn)
{
    if (txn->stage != STAGE_COUNTED)
        return false;
    struct deletion *deletion = txn->state;
    deletion->is_canceled = true;
    reads_cancel(requests->reads, &deletion->range);
    return true;
}

bool deletions_deliver(struct requests *requests)
{
    LIST_HEAD(counted);
    if (!requests->deletions)
        return false;
    LIST_FOR_EACH_SAFE(link, &requests->proposer->answered) {
        if (container_of(link, struct kv_request, link)->done != deletion_on_read)
            continue;
        list_remove(link);
        list_push_back(&counted, link);
    }
    bool any = !list_is_empty(&counted);
    struct list *link;
    while ((link = list_pop_front(&counted))) {
        struct kv_request *request = container_of(link, struct kv_request, link);
        request->owner = NULL;
        deletion_on_read(request, request->err.code);
    }
    return any;
}
