/* Creates and releases pins. mvcc/index/pinned.h describes their keys. */
#include "mvcc/history/pins.h"
#include "mvcc/history/query.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/index/pinned.h"
#include "mvcc/store/rename.h"
#include "mvcc/store/restore.h"
#include "mvcc/store/store_internal.h"
#include "proto/level.h"

/* Returns the key that append writes for a pin, in the arena of txn. */
static struct bytes key_of(struct txn *txn, void (*append)(struct buf *, kv_rev), kv_rev id)
{
    struct buf key = {0};
    append(&key, id);
    struct bytes copy = arena_copy(&txn->arena, buf_bytes(&key));
    buf_release(&key);
    return copy;
}

static enum err_code check_new(const struct history_source *source,
                               const struct history_change *change)
{
    struct history_pin pin;
    struct history_result all = {0};
    enum err_code code = pins_find(source, &change->scope, change->name, &pin);
    if (code != ERR_NOT_FOUND)
        return code ? code
                    : err_set(source->err, ERR_EXISTS, "the folder already has a pin of this name");
    code = pins_list(source, &(struct history_scope){.kind = HISTORY_EVERYTHING}, &all);
    if (!code && all.count >= HISTORY_PINS_MAX)
        return err_set(source->err, ERR_TOO_WIDE,
                       "the cluster has %d pins, which is the limit: release one with \"concordfs "
                       "pin --delete\"",
                       HISTORY_PINS_MAX);
    return code;
}

static kv_time find_ctime(const struct tree_side *side)
{
    if (side->state.meta.ctime) /* the source is a pin */
        return side->state.meta.ctime;
    bool is_record_newer = side->has_record && side->record.mod.main > side->value.mod.main;
    return side->has_value && !is_record_newer ? side->value.mod_time : side->record.mod_time;
}

/* A copy gets the times that a snapshot shows. */
static enum err_code put_copy(struct txn *txn, struct bytes space, const struct plan_step *step,
                              struct err *err)
{
    const struct tree_pair *pair = &step->pair;
    const struct head *record = &pair->after.record;
    struct meta meta = pair->after.state.meta;
    enum err_code code = ERR_OK;
    if (pair->is_directory)
        meta_keep_times(&meta, meta.mtime_for == record->mod.main, record->mod_time);
    meta.mtime_for = 0;
    meta.ctime = find_ctime(&pair->after);
    if (pair->after.has_value)
        code = plan_put_value(txn, step, name_joined(&txn->arena, space, pair->key), 0, err);
    struct bytes key =
        part_key(pair->is_directory ? PART_DIRECTORY : PART_RECORD, pair->key, &txn->arena);
    return code ? code : rename_record_put(txn, name_joined(&txn->arena, space, key), &meta, err);
}

static enum err_code put_lease_mark(struct txn *txn, struct bytes space, struct bytes key,
                                    struct err *err)
{
    struct bytes mark = name_joined(&txn->arena, BYTES_LITERAL(PIN_LEASED_PREFIX), key);
    return txn_put_key(txn, name_joined(&txn->arena, space, mark), BYTES_EMPTY, 0, NULL, err);
}

static enum err_code put_names(struct txn *txn, const struct history_change *change,
                               const struct history_pin *pin, struct err *err)
{
    uint8_t value[PIN_VALUE_SIZE];
    struct bytes key = pin_name_key(&change->scope, change->name, &txn->arena);
    pin_value_encode(pin, value);
    enum err_code code =
        txn_put_key(txn, key, arena_copy(&txn->arena, bytes_of(value, sizeof value)), 0, NULL, err);
    return code ? code
                : txn_put_key(txn, key_of(txn, pin_marker_append, txn->main),
                              bytes_skip(key, sizeof PIN_NAME_PREFIX - 1), 0, NULL, err);
}

enum err_code pin_create(struct txn *txn, const struct history_source *source,
                         const struct history_change *change)
{
    struct history_change exact = *change;
    struct history_plan plan;
    exact.revision = change->revision ? change->revision : source->newest;
    exact.may_be_empty &= txn->store->level >= LEVEL_EMPTY_PINS;
    enum err_code code = check_new(source, change);
    if (!code)
        code = plan_pin(source, &exact, &plan);
    if (!code && !kv_is_pin(exact.revision))
        code = history_time_of(source, exact.revision, &plan.source.time);
    plan.creates = true;
    if (!code)
        code = plan_admit(txn, change, &plan, source->err);
    if (code)
        return code;
    txn_note(txn, &(struct note){
                      .action = HISTORY_PIN, .source = plan.source.source, .pin = change->name});
    struct bytes space = key_of(txn, pin_space_append, txn->main);
    code = put_names(txn, change, &plan.source, source->err);
    for (size_t i = 0; i < plan.count && !code; i++) {
        const struct tree_pair *pair = &plan.steps[i]->pair;
        code = put_copy(txn, space, plan.steps[i], source->err);
        if (!code && change->skips_leases && pair->after.state.has_lease)
            code = put_lease_mark(txn, space, pair->key, source->err);
    }
    return code;
}

enum err_code pin_release(struct txn *txn, const struct history_source *source,
                          const struct history_change *change)
{
    struct history_pin pin;
    enum err_code code = pins_find(source, &change->scope, change->name, &pin);
    if (code == ERR_NOT_FOUND)
        return err_set(source->err, code, "the folder has no pin of this name");
    if (code)
        return code;
    txn_note(txn, &(struct note){.action = HISTORY_UNPIN, .pin = change->name});
    struct bytes marker = key_of(txn, pin_marker_append, pin.revision - KV_PIN_BASE);
    /* The copies are below marker + "/", and "0" is the character after "/". */
    struct kv_delete copies = {.key = marker,
                               .range_end = name_joined(&txn->arena, marker, BYTES_LITERAL("0"))};
    struct kv_delete name = {.key = pin_name_key(&change->scope, change->name, &txn->arena)};
    code = txn_delete_protected(txn, &copies, source->err);
    return code ? code : txn_delete_protected(txn, &name, source->err);
}
