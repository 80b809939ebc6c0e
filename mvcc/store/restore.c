#include "mvcc/store/restore.h"

#include <inttypes.h>

#include "mvcc/history/plan.h"
#include "mvcc/history/undo.h"
#include "mvcc/store/erase.h"
#include "mvcc/store/lease_rows.h"
#include "mvcc/store/links.h"
#include "mvcc/store/pieces.h"
#include "mvcc/store/publishers.h"
#include "mvcc/store/rename.h"
#include "mvcc/store/rollout_marks.h"
#include "mvcc/store/store_internal.h"
#include "mvcc/store/txn.h"
#include "proto/level.h"
#include "proto/rollout.h"

/* ---- guards of rollbacks ---- */

/* The apply rules for the guard of a "publish --rollback" (proto/history.h). proto/rollout.h
 * defines the guard's key. Of the guard's value, apply reads only the first bytes, which hold the
 * base: the revision that a rollback restores.
 *
 * Only the store's writer calls these functions. All can return IO and CORRUPT.
 */

struct stored {
    struct bytes key;
    struct head head;
    kv_rev revision; /* 0: the folder has no guard */
    kv_rev base;
};

static enum err_code load(struct txn *txn, const struct history_scope *scope, struct stored *ret,
                          struct err *err)
{
    struct buf key = {0};
    struct bytes value;
    rollout_guard_key(scope, &key);
    *ret = (struct stored){.key = arena_copy(&txn->arena, buf_bytes(&key))};
    buf_release(&key);
    enum err_code code =
        index_get(&txn->view, ret->key, txn->main - 1, &txn->arena, &ret->head, &value, err);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    ret->revision = ret->head.mod.main;
    ret->base = rollout_guard_base(value, ret->revision);
    return ERR_OK;
}

/* Checks a restore with ends_guard before anything is written. Returns CONFLICT unless the folder
 * still has the guard of change->unchanged_since, and change->revision is its base. */
static enum err_code rollback_guards_check(struct txn *txn, const struct history_change *change,
                                           struct err *err)
{
    struct stored guard;
    enum err_code code = load(txn, &change->scope, &guard, err);
    if (code || (guard.revision == change->unchanged_since && guard.base == change->revision))
        return code;
    return err_set(err, ERR_CONFLICT, "the cluster no longer guards revision %" PRId64,
                   change->unchanged_since);
}

/* Decides whether the new guard takes over the base of the earlier guard, so that a rollback undoes
 * both publishes.
 *
 * A credential may do this only if nobody has changed the folder between the two publishes. Unlike
 * a credential's publish, a rollback can write any attributes. If an operator had removed a set-ID
 * bit in between, for example, the credential could bring it back with a rollback. */
static enum err_code may_continue(struct txn *txn, const struct history_source *source,
                                  const struct history_change *change, const struct stored *earlier,
                                  bool *ret)
{
    *ret = change->continues_guard && earlier->base && earlier->base >= source->floor;
    if (!*ret || !txn->publisher)
        return ERR_OK;
    enum err_code code = plan_check_unchanged(source, change->scope, earlier->revision);
    *ret = code == ERR_OK;
    return code == ERR_CONFLICT ? ERR_OK : code;
}

/* Appends the value of the guard that a publish stores, before anything is written. */
static enum err_code rollback_guards_prepare(struct txn *txn, const struct history_source *source,
                                             const struct history_change *change, struct buf *ret)
{
    struct stored earlier;
    bool continues = false;
    enum err_code code = load(txn, &change->scope, &earlier, source->err);
    if (!code)
        code = may_continue(txn, source, change, &earlier, &continues);
    rollout_guard_value(continues ? earlier.base : txn->main - 1, change->guard, ret);
    return code;
}

static enum err_code rollback_guards_put(struct txn *txn, const struct history_scope *scope,
                                         struct bytes value, struct err *err)
{
    struct stored old;
    enum err_code code = load(txn, scope, &old, err);
    return code ? code : txn_put_key(txn, old.key, value, 0, old.revision ? &old.head : NULL, err);
}

/* Deletes the guard of the revision change->unchanged_since, if it exists. */
static enum err_code rollback_guards_end(struct txn *txn, const struct history_change *change,
                                         struct err *err)
{
    struct stored guard;
    CHECK(change->unchanged_since > 0);
    enum err_code code = load(txn, &change->scope, &guard, err);
    if (code || guard.revision != change->unchanged_since)
        return code;
    return txn_delete_key(txn, guard.key, &guard.head, false, err);
}

/* ---- restores ---- */

enum err_code plan_put_value(struct txn *txn, const struct plan_step *step, struct bytes key,
                             int64_t lease, struct err *err)
{
    struct head value = step->pair.after.value;
    const struct head *old = step->is_in_place ? &step->pair.before.value : NULL;
    if (step->has_data)
        return value.list_size ? txn_put_list(txn, key, step->data, value.size, lease, old, err)
                               : txn_put_key(txn, key, step->data, lease, old, err);
    value.lease = lease;
    enum err_code code = pieces_revive(txn, &value, err);
    return code ? code : txn_put_moved(txn, key, old, step->pair.key, &value, err);
}

static struct bytes record_key_of(struct txn *txn, const struct tree_pair *pair)
{
    return part_key(pair->is_directory ? PART_DIRECTORY : PART_RECORD, pair->key, &txn->arena);
}

static enum err_code delete_current(struct txn *txn, const struct tree_pair *pair, struct err *err)
{
    const struct tree_side *current = &pair->before;
    enum err_code code = ERR_OK;
    if (current->has_value)
        code = txn_delete_key(txn, pair->key, &current->value, false, err);
    if (!code && current->has_record)
        code = txn_delete_key(txn, record_key_of(txn, pair), &current->record, false, err);
    return code;
}

/* Puts the value. It keeps the lease that it had in the source only if that lease still exists and
 * has no owner, such as a mount. */
static enum err_code put_content(struct txn *txn, const struct plan_step *step, struct err *err)
{
    int64_t lease = step->pair.after.value.lease;
    struct lease_row row = {0};
    enum err_code code = lease ? lease_row_get(txn->batch, lease, &row, err) : ERR_OK;
    if (code && code != ERR_NOT_FOUND)
        return code;
    return plan_put_value(txn, step, step->pair.key, code || row.owner ? 0 : lease, err);
}

static void keep_current_identity(const struct tree_pair *pair, struct meta *meta)
{
    const struct meta *current = &pair->before.state.meta;
    meta->file_id = current->file_id;
    meta->links = current->links;
    meta->has_birth = current->has_birth;
    meta->birth = current->birth;
}

/* A file that is created gets a new id: its old one may belong to a file that was moved. */
static enum err_code put_file(struct txn *txn, const struct plan_step *step, bool has_new_time,
                              struct err *err)
{
    const struct tree_pair *pair = &step->pair;
    struct meta meta = pair->after.state.meta;
    bool keeps_value = step->is_in_place && !(pair->aspects & HISTORY_CONTENT);
    meta.origin = keeps_value ? pair->before.state.meta.origin : 0;
    meta.generation = keeps_value ? pair->before.state.meta.generation : 0;
    if (has_new_time)
        meta.mtime = txn->time;
    if (step->is_in_place) {
        keep_current_identity(pair, &meta);
        meta.for_create = pair->before.value.create_revision;
        meta.mtime_for = keeps_value ? pair->before.value.mod.main : 0;
    } else {
        if (!step->joins_file)
            meta.file_id = meta_file_id(txn->store->origin, step->first_link, txn->main, NULL);
        meta.links = step->link_count > 1 ? step->link_count : 0;
    }
    enum err_code code =
        pair->after.has_value && !keeps_value ? put_content(txn, step, err) : ERR_OK;
    return code ? code : rename_record_put(txn, record_key_of(txn, pair), &meta, err);
}

/* Writes the record of a folder. It gets the attributes of the source, but keeps its current
 * times. */
static enum err_code put_folder(struct txn *txn, const struct plan_step *step, struct err *err)
{
    const struct tree_pair *pair = &step->pair;
    const struct meta *current = &pair->before.state.meta;
    struct meta meta = pair->after.state.meta;
    if (!step->is_in_place && !pair->after.has_record)
        return ERR_OK;
    meta.file_id = 0;
    if (step->is_in_place)
        keep_current_identity(pair, &meta);
    meta.has_mtime = current->has_mtime;
    meta.has_atime = current->has_atime;
    meta.mtime = current->mtime;
    meta.atime = current->atime;
    meta.mtime_for = current->mtime_for;
    return rename_record_put(txn, record_key_of(txn, pair), &meta, err);
}

/* Writes the steps in three passes. It deletes what is not changed in place, in reverse order, so
 * the content of a folder comes before the folder. Then it puts the new states, and last passes new
 * values on to other hard links. */
static enum err_code write_plan(struct txn *txn, const struct history_source *source,
                                const struct history_change *change,
                                const struct history_plan *plan)
{
    struct err *err = source->err;
    bool has_new_times = plan_has_new_times(source, change);
    enum err_code code = ERR_OK;
    txn_note(txn, &(struct note){.action = change->action,
                                 .source = plan->source.source,
                                 .pin = plan->source.name,
                                 .message = change->message});
    for (size_t i = plan->count; i-- > 0 && !code;)
        if (!plan->steps[i]->is_in_place &&
            !(MUTANT(RESTORE_KEEPS_NEWER) && !plan->steps[i]->pair.after.state.exists))
            code = delete_current(txn, &plan->steps[i]->pair, err);
    for (size_t i = 0; i < plan->count && !code; i++) {
        const struct plan_step *step = plan->steps[i];
        if (step->pair.after.state.exists && !step->is_implied)
            code = step->pair.is_directory ? put_folder(txn, step, err)
                                           : put_file(txn, step, has_new_times, err);
    }
    for (size_t i = 0; i < plan->count && !code; i++)
        if (plan->steps[i]->writes_links)
            code = links_value_put(
                txn, &(struct kv_put){.key = plan->steps[i]->pair.key, .to_all_links = true}, err);
    return code;
}

static struct kv_rename rename_of(const struct history_difference *move)
{
    return (struct kv_rename){.from = move->from,
                              .to = move->key,
                              .replace = !move->is_exchange,
                              .exchange = move->is_exchange};
}

/* Checks the limits of each rename, and adds its cost to the plan. An earlier rename may free its
 * target, so a target that exists is checked as an exchange. */
static enum err_code measure_moves(struct txn *txn, struct history_plan *plan, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < plan->move_count && !code; i++) {
        struct kv_rename rename = rename_of(&plan->moves[i]);
        uint64_t bytes = 0;
        rename.exchange |= i > 0 && bytes_equal(plan->moves[i - 1].from, rename.to);
        rename.replace = !rename.exchange;
        code = rename_validate(txn, &rename, &bytes, err);
        plan->bytes += bytes;
        plan->creates = true;
    }
    return code;
}

static enum err_code write_moves(struct txn *txn, const struct history_plan *plan, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < plan->move_count && !code; i++) {
        struct kv_rename rename = rename_of(&plan->moves[i]);
        struct note_rename noted = {rename.from, rename.to, rename.exchange, false};
        txn_note(txn, &(struct note){.renames = &noted, .rename_count = 1});
        code = rename_apply(txn, &rename, &(int64_t){0}, err);
    }
    return code;
}

static enum err_code undo_revisions(struct txn *txn, const struct history_source *source,
                                    const struct history_change *change)
{
    struct history_plan plan;
    enum err_code code = undo_plan(source, change, &plan);
    if (!code)
        code = undo_check_overlaps(&plan, source->err);
    if (!code)
        code = measure_moves(txn, &plan, source->err);
    if (!code)
        code = plan_admit(txn, change, &plan, source->err);
    if (!code)
        code = write_moves(txn, &plan, source->err);
    return code ? code : write_plan(txn, source, change, &plan);
}

static enum err_code replace_scope(struct txn *txn, const struct history_source *source,
                                   const struct history_change *change)
{
    struct err *err = source->err;
    struct buf guard = {0};
    struct history_plan plan;
    enum err_code code = change->action == HISTORY_PUBLISH ? plan_publish(source, change, &plan)
                                                           : plan_restore(source, change, &plan);
    if (!code && txn->publisher)
        code = publishers_confine(txn, source, change, &plan);
    if (!code && change->ends_guard)
        code = rollback_guards_check(txn, change, err);
    if (!code)
        code = rollout_marks_check_undo(txn, change, err);
    if (!code && change->guard.size && plan.count) {
        code = rollback_guards_prepare(txn, source, change, &guard);
        plan.bytes += guard.size;
    }
    if (!code)
        code = plan_admit(txn, change, &plan, err);
    if (!code)
        code = write_plan(txn, source, change, &plan);
    if (!code && guard.size && txn->sub)
        code = rollback_guards_put(txn, &change->scope, buf_bytes(&guard), err);
    if (!code && change->ends_guard)
        code = rollback_guards_end(txn, change, err);
    buf_release(&guard);
    return code || !txn->publisher ? code : publishers_add_receipt(txn, err);
}

enum err_code history_change_apply(struct txn *txn, const struct history_change *change,
                                   struct err *err)
{
    const struct store *store = txn->store;
    struct history_source source = {.view = &txn->view,
                                    .floor = txn->floor,
                                    .erased_floor = store->erased_floor,
                                    .newest = txn->main - 1,
                                    .floor_time = store->state.floor_time,
                                    .origin = store->origin,
                                    .publisher = txn->publisher ? txn->publisher->claim.id : 0,
                                    .settings = *config_current(txn->config),
                                    .arena = &txn->arena,
                                    .err = err};
    if (!txn->privileged)
        return err_set(err, ERR_DENIED,
                       "only root and the member's user may restore, undo, publish, pin and erase");
    enum err_code code = history_change_validate(change, err);
    if (code || (txn->publisher && publishers_is_repeated(txn)))
        return code;
    if (change->action == HISTORY_RESTORE || change->action == HISTORY_PUBLISH)
        return replace_scope(txn, &source, change);
    if (change->action == HISTORY_UNDO)
        return undo_revisions(txn, &source, change);
    if (change->action == HISTORY_ERASE)
        return erase_apply(txn, change, err);
    if (change->action == HISTORY_UNGUARD)
        return rollback_guards_end(txn, change, err);
    return change->action == HISTORY_PIN ? pin_create(txn, &source, change)
                                         : pin_release(txn, &source, change);
}
