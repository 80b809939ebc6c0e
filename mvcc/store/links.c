#include "mvcc/store/links.h"

#include "mvcc/index/link_rows.h"
#include "mvcc/index/system.h"
#include "mvcc/store/rename.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"

/* ---- column n ---- */

static uint64_t number_of(struct bytes value)
{
    struct cursor cursor = cursor_of(value);
    return cursor_le64(&cursor);
}

/* Reads a row that has a number; none is 0. */
static enum err_code number_get(struct txn *txn, struct bytes row, uint64_t *ret, struct err *err)
{
    struct bytes found = BYTES_EMPTY;
    enum err_code code = batch_get(txn->batch, row, &found, err);
    *ret = code ? 0 : number_of(found);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static void number_set(struct txn *txn, struct bytes row, uint64_t number)
{
    if (number)
        put_le64(batch_put_place(txn->batch, row, 8), number);
    else
        batch_delete(txn->batch, row);
}

/* Finds the file that key is listed for; 0: none. A store without links is spared the look. */
static enum err_code file_of(struct txn *txn, struct bytes key, uint64_t *ret, struct err *err)
{
    *ret = 0;
    return txn->store->has_links
               ? number_get(txn, link_row_key(&txn->arena, LINK_ROW_FILE, 0, key), ret, err)
               : ERR_OK;
}

static bool is_within(const struct view_iterator *rows, struct bytes prefix)
{
    return view_iterator_valid(rows) && bytes_starts_with(view_iterator_key(rows), prefix);
}

static enum err_code rows_end(struct view_iterator *rows, struct err *err)
{
    enum err_code code = view_iterator_status(rows, err);
    view_iterator_free(rows);
    return code;
}

enum err_code links_find(const struct view *view, uint64_t file_id, struct bytes prefix,
                         struct arena *arena, struct bytes *ret, struct err *err)
{
    struct bytes first = link_row_key(arena, LINK_ROW_NAME, file_id, prefix);
    struct view_iterator *rows = view_iterator_new(view);
    view_iterator_seek(rows, first);
    bool is_found = is_within(rows, first);
    if (is_found)
        *ret = arena_copy(arena, bytes_skip(view_iterator_key(rows), LINK_ROW_HEAD_SIZE));
    enum err_code code = rows_end(rows, err);
    return code || is_found ? code : ERR_NOT_FOUND;
}

enum err_code links_exist(const struct view *view, bool *ret, struct err *err)
{
    static const uint8_t column = COLUMN_LINK;
    struct view_iterator *rows = view_iterator_new(view);
    view_iterator_seek(rows, bytes_of(&column, 1));
    *ret = is_within(rows, bytes_of(&column, 1));
    return rows_end(rows, err);
}

/* ---- one name ---- */

struct name {
    struct name *next;
    struct bytes key;
    bool has_value, has_record; /* a fifo, socket or device has a record alone */
    struct head value, record;
};

static enum err_code name_load(struct txn *txn, struct name *name, struct err *err)
{
    enum err_code code = txn_head(txn, name->key, &name->value, err);
    name->has_value = !code;
    if (code && code != ERR_NOT_FOUND)
        return code;
    code = txn_head(txn, rename_record_key(&txn->arena, name->key), &name->record, err);
    name->has_record = !code;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Loads name, and what any other name of its file has to say in its record. NOT_FOUND: nothing has
 * that name. */
static enum err_code name_describe(struct txn *txn, struct name *name, struct meta *ret,
                                   struct err *err)
{
    *ret = (struct meta){0};
    enum err_code code = name_load(txn, name, err);
    if (code)
        return code;
    if (!name->has_value && !name->has_record)
        return err_set_cause(err, ERR_NOT_FOUND, ERR_CAUSE_NO_LINK_SOURCE, "key not found");
    return rename_describe(txn, name->key, name->has_value ? &name->value : NULL,
                           name->has_record ? &name->record : NULL, ret, err);
}

static enum err_code name_put_record(struct txn *txn, struct name *name, struct meta meta,
                                     struct err *err)
{
    enum err_code code = name_load(txn, name, err);
    meta.for_create = name->has_value ? name->value.create_revision : 0;
    meta.mtime_for = name->has_value ? name->value.mod.main : 0;
    return code ? code
                : rename_record_put(txn, rename_record_key(&txn->arena, name->key), &meta, err);
}

static enum err_code name_put_value(struct txn *txn, struct name *name, const struct name *from,
                                    struct err *err)
{
    struct head value = from->value;
    value.lease = 0;
    enum err_code code = name_load(txn, name, err);
    if (code || !from->has_value)
        return code;
    return txn_put_moved(txn, name->key, name->has_value ? &name->value : NULL, from->key, &value,
                         err);
}

/* ---- what a txn has touched ---- */

struct touched {
    struct touched *next;
    struct hash_link by_id;
    uint64_t file_id;
    struct bytes source; /* the name that was changed last; it may be gone */
    bool has_new_value, has_new_records;
};

static struct touched *touch(struct txn *txn, uint64_t file_id)
{
    HASH_TABLE_FOR_HASH(link, &txn->touched_by_id, hash_u64(file_id))
        if (container_of(link, struct touched, by_id)->file_id == file_id)
            return container_of(link, struct touched, by_id);
    struct touched *file = ARENA_NEW(&txn->arena, struct touched);
    *file = (struct touched){.next = txn->touched, .file_id = file_id};
    hash_table_insert(&txn->touched_by_id, &file->by_id, hash_u64(file_id));
    txn->touched = file;
    return file;
}

enum err_code links_record_changed(struct txn *txn, struct bytes key, const struct bytes *record,
                                   struct err *err)
{
    struct meta meta;
    uint64_t old;
    if (txn->store->level < LEVEL_FILES)
        return ERR_OK;
    uint64_t now = record && meta_decode(*record, &txn->arena, &meta) == ERR_OK && meta.links
                       ? meta.file_id
                       : 0;
    enum err_code code = file_of(txn, key, &old, err);
    if (code)
        return code;
    if (old != now)
        number_set(txn, link_row_key(&txn->arena, LINK_ROW_FILE, 0, key), now);
    if (old && old != now) {
        batch_delete(txn->batch, link_row_key(&txn->arena, LINK_ROW_NAME, old, key));
        touch(txn, old)->has_new_records = true;
    }
    if (now && old != now)
        batch_put(txn->batch, link_row_key(&txn->arena, LINK_ROW_NAME, now, key), BYTES_EMPTY);
    if (now) {
        struct touched *file = touch(txn, now);
        file->source = arena_copy(&txn->arena, key);
        file->has_new_records = txn->store->has_links = true;
    }
    return ERR_OK;
}

/* Makes key a file of its own, with a new id. The other names keep the old file. */
static enum err_code detach(struct txn *txn, struct bytes key, struct err *err)
{
    struct name name = {.key = key};
    struct meta meta;
    enum err_code code = name_describe(txn, &name, &meta, err);
    meta.links = 0;
    meta.file_id = meta_file_id(txn->store->origin, key, txn->main, NULL);
    return code ? code : name_put_record(txn, &name, meta, err);
}

enum err_code links_value_put(struct txn *txn, const struct kv_put *put, struct err *err)
{
    uint64_t file_id = 0;
    enum err_code code =
        system_is_inside(put->key) ? ERR_OK : file_of(txn, put->key, &file_id, err);
    if (code || !file_id)
        return code;
    if (!put->to_all_links)
        return detach(txn, put->key, err);
    struct touched *file = touch(txn, file_id);
    file->source = put->key;
    file->has_new_value = true;
    return ERR_OK;
}

/* ---- making the names equal ---- */

static enum err_code names_list_all(struct txn *txn, uint64_t file_id, struct name **ret,
                                    uint32_t *ret_count, struct err *err)
{
    struct bytes *keys;
    enum err_code code = link_rows_list(&txn->view, file_id, &txn->arena, &keys, ret_count, err);
    for (uint32_t i = 0; i < *ret_count; i++) {
        *ret = ARENA_NEW(&txn->arena, struct name);
        (*ret)->key = keys[i];
        ret = &(*ret)->next;
    }
    return code;
}

/* Each of the count names adds the shared value to the live bytes. This subtracts it again for all
 * but one, and stores that correction, so that the next change can take it back. */
static enum err_code count_once(struct txn *txn, uint64_t file_id, const struct name *source,
                                uint32_t count, struct err *err)
{
    struct bytes row = link_row_key(&txn->arena, LINK_ROW_SHARED, file_id, BYTES_EMPTY);
    bool is_shared = source && source->has_value && !source->value.is_inline;
    uint64_t old, now = is_shared ? (count - 1) * stored_size(&source->value) : 0;
    enum err_code code = number_get(txn, row, &old, err);
    if (code || old == now)
        return code;
    txn->live_change += (int64_t)old - (int64_t)now;
    number_set(txn, row, now);
    return ERR_OK;
}

/* Copies the value and the record from the name that was changed last to all others. If that name
 * is gone, the first one is the source. */
static enum err_code settle(struct txn *txn, const struct touched *file, struct err *err)
{
    struct name *names = NULL;
    struct meta meta = {0};
    uint32_t count = 0;
    enum err_code code = names_list_all(txn, file->file_id, &names, &count, err);
    struct name *source = names;
    for (struct name *name = names; name; name = name->next)
        if (bytes_equal(name->key, file->source))
            source = name;
    if (!code && source)
        code = name_describe(txn, source, &meta, err);
    bool is_counted = meta.links == count;
    meta.links = count;
    meta.file_id = file->file_id;
    for (struct name *name = names; name && !code; name = name->next) {
        if (file->has_new_value && name != source)
            code = name_put_value(txn, name, source, err);
        if (!code && file->has_new_records && (name != source || !is_counted))
            code = name_put_record(txn, name, meta, err);
    }
    return code ? code : count_once(txn, file->file_id, source, count, err);
}

enum err_code links_settle(struct txn *txn, struct err *err)
{
    enum err_code code = ERR_OK;
    for (const struct touched *file = txn->touched; file && !code; file = file->next)
        code = settle(txn, file, err);
    return code == ERR_NOT_FOUND
               ? err_set(err, ERR_CORRUPT, "the store lists a link that it does not have")
               : code;
}

/* ---- a new name ---- */

enum err_code links_validate(struct txn *txn, const struct kv_rename *link, uint64_t *ret_bytes,
                             struct err *err)
{
    struct name from = {.key = link->from}, to = {.key = link->to};
    struct meta meta;
    if (txn->store->level < LEVEL_FILES || system_is_inside(link->from) ||
        system_is_inside(link->to))
        return err_set(err, ERR_INVALID, "these keys cannot be linked");
    enum err_code code = name_describe(txn, &from, &meta, err);
    if (!code)
        code = name_load(txn, &to, err);
    if (code)
        return code;
    if (to.has_value || to.has_record)
        return err_set(err, ERR_EXISTS, "the new name exists");
    if (meta.links >= LINKS_MAX)
        return err_set(err, ERR_TOO_WIDE, "the file has reached the limit of %d hard links",
                       LINKS_MAX);
    /* The link count changes, so each name gets a new record. The value is copied only if it is
     * inline. */
    *ret_bytes = (meta.links + 2) * (sizeof KV_META_PREFIX + link->to.size + from.record.size) +
                 VALUE_INLINE_MAX;
    return ERR_OK;
}

enum err_code links_apply(struct txn *txn, const struct kv_rename *link, struct err *err)
{
    struct name from = {.key = link->from}, to = {.key = link->to};
    struct meta meta;
    enum err_code code = name_describe(txn, &from, &meta, err);
    bool is_listed = meta.links > 0;
    meta.links = is_listed ? meta.links + 1 : 2;
    if (!code && !is_listed)
        code = name_put_record(txn, &from, meta, err);
    if (!code)
        code = name_put_value(txn, &to, &from, err);
    if (!code)
        code = name_put_record(txn, &to, meta, err);
    /* an earlier operation of the txn has deleted it */
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}
