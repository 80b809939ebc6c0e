/* The only place where the quota refuses an entry (proto/quota_room.h). It asks first whether the
 * files fit, and then whether all that is stored does. So no history is deleted for a write that
 * fails anyway.
 *
 * A file counts with its key and its content, without holes. A change that replaces content by no
 * more bytes thus has no growth, whatever the store needs to record it. These estimates decide at
 * apply: they read only replicated rows, and changing a result needs a new feature level.
 */
#include "mvcc/index/large.h"
#include "mvcc/index/range.h"
#include "mvcc/index/system.h"
#include "mvcc/store/edit.h"
#include "mvcc/store/restore.h"
#include "mvcc/store/store_internal.h"

static enum err_code admit_growth(struct txn *txn, int64_t bytes, bool uses_reserve,
                                  struct err *err)
{
    uint64_t limit = config_current(txn->config)->quota_limit;
    return quota_check_growth(txn->quota, txn->quota_base, limit, bytes, uses_reserve, err);
}

enum err_code txn_admit(struct txn *txn, uint64_t bytes, bool frees, struct err *err)
{
    struct store *store = txn->store;
    enum err_code code = quota_check(txn->quota, history_ceiling(store), bytes, frees, err);
    txn->fits_compacted =
        code && history_hinders(store) && bytes <= quota_room(txn->quota, history_ceiling(store));
    bool ends_wait = code ? bytes <= store->refused_bytes : bytes >= store->refused_bytes;
    if (txn->fits_compacted)
        store->refused_bytes = bytes;
    else if (ends_wait)
        store->refused_bytes = 0;
    return code;
}

enum err_code txn_overdraw(struct txn *txn, uint64_t bytes, struct err *err)
{
    const struct store *store = txn->store;
    return quota_overdraft_begin(txn->quota, history_ceiling(store), bytes, store->is_alarmed, err);
}

/* Subtracts the content of head from *sum. A file with hard links has one content for all names. */
static enum err_code subtract(struct txn *txn, const struct head *head, uint32_t names,
                              int64_t *sum, struct err *err)
{
    struct bytes list = BYTES_EMPTY;
    enum err_code code =
        head->list_size ? large_list(&txn->view, head, &txn->arena, &list, err) : ERR_OK;
    *sum -= (int64_t)(head->size - piece_list_hole_bytes(list)) / (names ? names : 1);
    return code;
}

/* ---- transactions ---- */

struct growth {
    int64_t content, records;
    bool is_of_files; /* the txn saves, deletes or renames, so its records are a side effect */
};

static enum err_code add_put(struct txn *txn, const struct kv_put *put, struct growth *growth,
                             struct err *err)
{
    struct head old;
    struct bytes list = txn->edit && txn->edit->put == put ? txn->edit->list : put->value;
    enum err_code code = txn_head(txn, put->key, &old, err);
    bool is_new = code == ERR_NOT_FOUND, is_file = !system_is_inside(put->key);
    bool is_folder = bytes_starts_with(put->key, BYTES_LITERAL(KV_DIR_PREFIX));
    bool is_record = is_folder || bytes_starts_with(put->key, BYTES_LITERAL(KV_META_PREFIX));
    /* Of the system range, only a new folder and large attributes count. chmod, touch, rollouts and
     * the staging of chunks must work in a full quota. */
    bool counts = is_file ? !put->ignore_value
                          : (is_folder && is_new) || (is_record && list.size > VALUE_INLINE_MAX);
    int64_t *sum = is_file ? &growth->content : &growth->records;
    growth->is_of_files |= is_file;
    if (!counts || (code && !is_new))
        return is_new ? ERR_OK : code;
    *sum +=
        (int64_t)(put->is_list ? piece_list_size(list) - piece_list_hole_bytes(list) : list.size);
    *sum += is_new ? (int64_t)put->key.size : 0;
    return is_new ? ERR_OK : subtract(txn, &old, 1, sum, err);
}

static enum err_code add_delete(struct txn *txn, const struct kv_delete *del, int64_t *sum,
                                struct err *err)
{
    struct index_cursor cursor;
    enum err_code code;
    index_cursor_init(&cursor, &txn->view, del->key, del->range_end, txn->main);
    while (!(code = range_next(&cursor, del->key, err)) && cursor.found &&
           !(code = subtract(txn, &cursor.head, 1, sum, err)))
        *sum -= (int64_t)index_cursor_key(&cursor).size;
    index_cursor_release(&cursor);
    return code;
}

static enum err_code add_path(struct txn *txn, const struct txn_path *path, struct growth *growth,
                              struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < path->op_count && !code; i++) {
        const struct kv_op *op = &path->ops[i];
        growth->is_of_files |= op->kind == KV_OP_DELETE || op->kind == KV_OP_RENAME;
        if (op->kind == KV_OP_TXN)
            code = add_path(txn, &path->nested[i], growth, err);
        else if (op->kind == KV_OP_PUT)
            code = add_put(txn, &op->put, growth, err);
        else if (op->kind == KV_OP_DELETE && !system_is_inside(op->del.key))
            code = add_delete(txn, &op->del, &growth->content, err);
        else if (op->kind == KV_OP_RENAME && op->rename.is_link)
            growth->content += (int64_t)op->rename.to.size;
    }
    return code;
}

enum err_code txn_admit_path(struct txn *txn, const struct txn_path *path,
                             const struct txn_weight *weight, struct err *err)
{
    struct growth growth = {0};
    /* Far from the quota, nothing needs to be read. */
    bool may_exceed = txn->store->level >= LEVEL_HISTORY_SPACE &&
                      admit_growth(txn, (int64_t)(weight->bytes + weight->list_bytes), false, NULL);
    enum err_code code = may_exceed ? add_path(txn, path, &growth, err) : ERR_OK;
    if (!code)
        code = growth.is_of_files ? admit_growth(txn, growth.content, false, err)
                                  : admit_growth(txn, growth.records, true, err);
    return code ? code : txn_admit(txn, weight->bytes, weight->frees || !weight->has_content, err);
}

/* ---- restores, undos, publishes and pins ---- */

/* Adds the content that step writes to *sum, and to *counted the part of it that is among the files
 * already: what a pin has, a value row that a new pin shares with its file, and live chunks. */
static enum err_code add_content(struct txn *txn, const struct history_change *change,
                                 const struct plan_step *step, int64_t *sum, int64_t *counted,
                                 struct err *err)
{
    const struct head *value = &step->pair.after.value;
    struct bytes list = value->list_size ? step->data : BYTES_EMPTY;
    struct piece_extent extent;
    struct head head;
    enum err_code code = value->list_size && !step->has_data
                             ? large_list(&txn->view, value, &txn->arena, &list, err)
                             : ERR_OK;
    *sum += (int64_t)(value->size - piece_list_hole_bytes(list));
    bool is_row = !value->is_inline && !value->list_size, is_shared = kv_is_pin(change->revision);
    if (is_row && !is_shared && change->action == HISTORY_PIN) {
        code = txn_head(txn, step->pair.key, &head, err);
        is_shared = !code && revision_compare(head.place, value->place) == 0;
        code = code == ERR_NOT_FOUND ? ERR_OK : code;
    }
    *counted += is_row && is_shared ? (int64_t)value->size : 0;
    for (struct piece_cursor cursor = {.list = cursor_of(list)};
         !code && piece_cursor_next(&cursor, &extent);) {
        code = txn_head(txn, piece_key(extent.id, &txn->arena), &head, err);
        *counted += !code && !head.lease ? (int64_t)extent.size : 0;
        code = code == ERR_NOT_FOUND ? ERR_OK : code;
    }
    return code;
}

/* Returns what the name of a file or folder takes, with its record. */
static int64_t name_bytes(struct bytes key, const struct tree_side *side)
{
    return (int64_t)(side->has_value * key.size +
                     side->has_record * (sizeof KV_META_PREFIX + key.size + side->record.size));
}

static enum err_code add_step(struct txn *txn, const struct history_change *change,
                              const struct plan_step *step, int64_t *sum, struct err *err)
{
    const struct tree_side *before = &step->pair.before, *after = &step->pair.after;
    struct bytes key = step->pair.key;
    int64_t replaced = 0, counted = 0; /* replaced is negative */
    enum err_code code = ERR_OK;
    *sum += step->is_in_place ? 0 : name_bytes(key, after) - name_bytes(key, before);
    if (step->is_implied || (step->is_in_place && !(step->pair.aspects & HISTORY_CONTENT)))
        return ERR_OK;
    if (before->has_value)
        code = subtract(txn, &before->value, step->writes_links ? 1 : before->state.meta.links,
                        &replaced, err);
    bool is_further_link =
        step->joins_file || (step->link_count > 1 && !bytes_equal(step->first_link, key));
    if (!code && after->has_value && !is_further_link)
        code = add_content(txn, change, step, sum, &counted, err);
    /* What is counted already may be the very bytes that are replaced. */
    *sum += replaced < -counted ? replaced : -counted;
    return code;
}

enum err_code plan_admit(struct txn *txn, const struct history_change *change,
                         const struct history_plan *plan, struct err *err)
{
    bool is_publish = change->action == HISTORY_PUBLISH, is_pin = change->action == HISTORY_PIN;
    bool is_rollback = change->has_new_times, has_space = txn->store->level >= LEVEL_HISTORY_SPACE;
    /* The mistake that an undo or a restore repairs may have filled the quota. */
    bool uses_reserve = !is_publish && !is_pin && txn->store->level >= LEVEL_SAFEGUARDS;
    int64_t growth = is_pin; /* even a pin of nothing adds its name */
    enum err_code code = alarm_check(txn->store, plan->creates, err);
    if (code || (!plan->creates && !is_rollback))
        return code;
    for (size_t i = 0; has_space && !is_rollback && i < plan->count && !code; i++)
        code = add_step(txn, change, plan->steps[i], &growth, err);
    if (code || (has_space && (code = admit_growth(txn, growth, uses_reserve, err))))
        return code;
    if (is_publish || (!has_space && is_pin && !change->revision))
        return txn_admit(txn, plan->bytes, false, err);
    if (!has_space && !is_rollback)
        return quota_check(txn->quota, history_ceiling(txn->store), plan->bytes, uses_reserve, err);
    quota_overdraft_force(txn->quota, history_ceiling(txn->store), plan->bytes);
    return ERR_OK;
}
