#include "mvcc/store/growth.h"

#include "mvcc/index/large.h"
#include "mvcc/index/range.h"
#include "mvcc/index/system.h"
#include "mvcc/store/edit.h"

/* Finds the size of the content of head, without its holes. */
static enum err_code measure(struct txn *txn, const struct head *head, int64_t *ret,
                             struct err *err)
{
    struct bytes list = BYTES_EMPTY;
    enum err_code code =
        head->list_size ? large_list(&txn->view, head, &txn->arena, &list, err) : ERR_OK;
    *ret = (int64_t)(head->size - piece_list_hole_bytes(list));
    return code;
}

/* ---- transactions ---- */

enum err_code growth_add_put(struct txn *txn, const struct kv_put *put, int64_t *sum,
                             struct err *err)
{
    struct head old;
    int64_t replaced = 0;
    if (put->ignore_value)
        return ERR_OK;
    struct bytes list = txn->edit && txn->edit->put == put ? txn->edit->list : put->value;
    *sum += (int64_t)(put->is_list ? piece_list_size(list) - piece_list_hole_bytes(list)
                                   : put->value.size);
    enum err_code code = txn_head(txn, put->key, &old, err);
    if (code == ERR_NOT_FOUND) {
        *sum += (int64_t)put->key.size;
        return ERR_OK;
    }
    if (!code)
        code = measure(txn, &old, &replaced, err);
    *sum -= replaced;
    return code;
}

enum err_code growth_add_delete(struct txn *txn, const struct kv_delete *del, int64_t *sum,
                                struct err *err)
{
    struct index_cursor cursor;
    enum err_code code;
    int64_t size;
    if (system_is_inside(del->key))
        return ERR_OK;
    index_cursor_init(&cursor, &txn->view, del->key, del->range_end, txn->main);
    while (!(code = range_next(&cursor, del->key, err)) && cursor.found &&
           !(code = measure(txn, &cursor.head, &size, err)))
        *sum -= (int64_t)index_cursor_key(&cursor).size + size;
    index_cursor_release(&cursor);
    return code;
}

/* ---- plans ---- */

/* Finds the size of the content that step writes, and in *ret_counted the part of it that counts
 * among the files already: the chunks that a current file or a pin has. */
static enum err_code measure_new(struct txn *txn, const struct plan_step *step, int64_t *ret,
                                 int64_t *ret_counted, struct err *err)
{
    const struct head *value = &step->pair.after.value;
    struct bytes list = value->list_size ? step->data : BYTES_EMPTY;
    struct piece_extent extent;
    enum err_code code = value->list_size && !step->has_data
                             ? large_list(&txn->view, value, &txn->arena, &list, err)
                             : ERR_OK;
    *ret = (int64_t)(value->size - piece_list_hole_bytes(list));
    for (struct piece_cursor cursor = {.list = cursor_of(list)};
         !code && piece_cursor_next(&cursor, &extent);) {
        struct head head;
        code = txn_head(txn, piece_key(extent.id, &txn->arena), &head, err);
        *ret_counted += !code && !head.lease ? (int64_t)extent.size : 0;
        code = code == ERR_NOT_FOUND ? ERR_OK : code;
    }
    return code;
}

/* shares_with_pin: the step copies to or from a pin, whose value rows count only once. */
static enum err_code add_content(struct txn *txn, const struct plan_step *step,
                                 bool shares_with_pin, int64_t *sum, struct err *err)
{
    const struct tree_side *before = &step->pair.before, *after = &step->pair.after;
    int64_t old = 0, now = 0, counted = 0;
    if (step->is_implied || (step->is_in_place && !(step->pair.aspects & HISTORY_CONTENT)))
        return ERR_OK;
    /* The names of a file with hard links have one content between them. */
    bool is_further_link =
        step->joins_file || (step->link_count > 1 && !bytes_equal(step->first_link, step->pair.key));
    uint32_t names = step->writes_links || !before->state.meta.links ? 1 : before->state.meta.links;
    enum err_code code = before->has_value ? measure(txn, &before->value, &old, err) : ERR_OK;
    if (!code && after->has_value && !is_further_link)
        code = measure_new(txn, step, &now, &counted, err);
    if (shares_with_pin && !after->value.is_inline && !after->value.list_size)
        counted = now;
    old /= names;
    *sum += now - (counted > old ? counted : old);
    return code;
}

/* Returns what the name of a file or folder takes, with its record. */
static int64_t name_bytes(const struct tree_pair *pair, const struct tree_side *side)
{
    return (int64_t)((side->has_value ? pair->key.size : 0) +
                     (side->has_record ? sizeof KV_META_PREFIX + pair->key.size + side->record.size
                                       : 0));
}

enum err_code growth_add_plan(struct txn *txn, const struct history_change *change,
                              const struct plan *plan, int64_t *sum, struct err *err)
{
    bool shares_with_pin = change->action == HISTORY_PIN || kv_is_pin(change->revision);
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < plan->count && !code; i++) {
        const struct tree_pair *pair = &plan->steps[i]->pair;
        if (!plan->steps[i]->is_in_place)
            *sum += name_bytes(pair, &pair->after) - name_bytes(pair, &pair->before);
        code = add_content(txn, plan->steps[i], shares_with_pin, sum, err);
    }
    return code;
}
