#include "mvcc/store/pieces.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- the pieces of a list ---- */

struct use {
    uint64_t id, end; /* end: of the bytes that are used */
};

struct uses {
    struct use *items; /* by id, each once */
    size_t count;
};

static int by_id(const void *left, const void *right)
{
    const struct use *a = left, *b = right;
    return a->id < b->id ? -1 : a->id > b->id;
}

static struct uses uses_of_list(struct bytes list, struct arena *arena)
{
    struct uses uses = {ARENA_NEW_ARRAY(arena, struct use, list.size / PIECE_EXTENT_SIZE_MIN + 1),
                        0};
    struct piece_cursor cursor = {.list = cursor_of(list)};
    struct piece_extent extent;
    size_t count = 0;
    while (piece_cursor_next(&cursor, &extent))
        if (extent.id)
            uses.items[count++] = (struct use){extent.id, extent.offset + extent.size};
    qsort(uses.items, count, sizeof *uses.items, by_id);
    for (size_t i = 0; i < count; i++) {
        struct use *last = uses.count ? &uses.items[uses.count - 1] : NULL;
        if (!last || last->id != uses.items[i].id)
            uses.items[uses.count++] = uses.items[i];
        else if (last->end < uses.items[i].end)
            last->end = uses.items[i].end;
    }
    return uses;
}

static enum err_code uses_of(struct txn *txn, const struct head *head, struct arena *arena,
                             struct uses *ret, struct err *err)
{
    struct bytes list = BYTES_EMPTY;
    enum err_code code =
        head && head->list_size ? index_stored(&txn->view, head, arena, &list, err) : ERR_OK;
    *ret = uses_of_list(list, arena);
    return code;
}

static const struct use *uses_find(const struct uses *uses, const struct use *use)
{
    return bsearch(use, uses->items, uses->count, sizeof *use, by_id);
}

/* ---- refusing ---- */

static enum err_code check_use(struct txn *txn, const struct use *use, struct err *err)
{
    struct head head;
    enum err_code code = txn_head(txn, piece_key(use->id, &txn->arena), &head, err);
    if (code == ERR_NOT_FOUND || (!code && head.size < use->end))
        return err_set(err, ERR_CONFLICT, "piece %016" PRIx64 " of the value is gone", use->id);
    return code;
}

/* Looks only at the pieces that are new to the key: a changed page costs one look, however large
 * the file is. */
static enum err_code check_list(struct txn *txn, struct bytes list, const struct head *old,
                                struct err *err)
{
    struct uses before, after = uses_of_list(list, &txn->arena);
    enum err_code code = uses_of(txn, old, &txn->arena, &before, err);
    for (size_t i = 0; i < after.count && !code; i++) {
        const struct use *known = uses_find(&before, &after.items[i]);
        if (!known || known->end < after.items[i].end)
            code = check_use(txn, &after.items[i], err);
    }
    return code;
}

enum err_code pieces_check_put(struct txn *txn, const struct kv_put *put, struct err *err)
{
    struct head old;
    enum err_code code = txn_head(txn, put->key, &old, err);
    if (code && code != ERR_NOT_FOUND)
        return code;
    if (put->is_list)
        return check_list(txn, put->value, code ? NULL : &old, err);
    if (!put->lease || put->key.size != PIECE_KEY_SIZE || put->value.size > PIECE_SIZE_MAX)
        return err_set(err, ERR_INVALID, "only mounts write below \"%s\"", KV_PIECE_PREFIX);
    return code ? ERR_OK : err_set(err, ERR_EXISTS, "the piece exists");
}

/* ---- counting ---- */

struct orphan {
    struct orphan *next;
    uint64_t id;
};

/* Adds change to the owners of a piece; *ret is the sum. */
static enum err_code owners_add(struct txn *txn, uint64_t id, int change, uint64_t *ret,
                                struct err *err)
{
    uint8_t row[9] = {COLUMN_PIECE};
    struct bytes key = bytes_of(row, sizeof row), found = BYTES_EMPTY;
    put_be64(row + 1, id);
    enum err_code code = batch_get(txn->batch, key, &found, err);
    if (code && code != ERR_NOT_FOUND)
        return code;
    if (code ? change < 0 : found.size != 8)
        return err_set(err, ERR_CORRUPT, "the store has no count of piece %016" PRIx64, id);
    *ret = (code ? 0 : get_le64(found.data)) + (uint64_t)(int64_t)change;
    if (change && *ret)
        put_le64(batch_put_place(txn->batch, key, 8), *ret);
    else if (change)
        batch_delete(txn->batch, key);
    return ERR_OK;
}

static enum err_code piece_head(struct txn *txn, struct bytes key, struct head *ret,
                                struct err *err)
{
    enum err_code code = txn_head(txn, key, ret, err);
    return code == ERR_NOT_FOUND
               ? err_set(err, ERR_CORRUPT, "the store lacks \"%.*s\"", (int)key.size, key.data)
               : code;
}

static enum err_code own(struct txn *txn, uint64_t id, struct err *err)
{
    struct bytes key = piece_key(id, &txn->arena);
    struct head head;
    uint64_t owners;
    enum err_code code = owners_add(txn, id, 1, &owners, err);
    if (!code)
        code = piece_head(txn, key, &head, err);
    if (code || !head.lease)
        return code;
    struct head published = head;
    published.lease = 0;
    return txn_put_moved(txn, key, &head, key, &published, err);
}

static enum err_code disown(struct txn *txn, uint64_t id, struct err *err)
{
    uint64_t owners = 0;
    enum err_code code = owners_add(txn, id, -1, &owners, err);
    if (code || owners)
        return code;
    struct orphan *orphan = ARENA_NEW(&txn->arena, struct orphan);
    *orphan = (struct orphan){txn->orphans, id};
    txn->orphans = orphan;
    return ERR_OK;
}

enum err_code pieces_key_changed(struct txn *txn, const struct head *old, const struct head *now,
                                 struct err *err)
{
    if (!(old && old->list_size) && !(now && now->list_size))
        return ERR_OK;
    struct arena arena = {0};
    struct uses before, after = {0};
    enum err_code code = uses_of(txn, old, &arena, &before, err);
    if (!code)
        code = uses_of(txn, now, &arena, &after, err);
    for (size_t i = 0; i < after.count && !code; i++)
        if (!uses_find(&before, &after.items[i]))
            code = own(txn, after.items[i].id, err);
    for (size_t i = 0; i < before.count && !code; i++)
        if (!uses_find(&after, &before.items[i]))
            code = disown(txn, before.items[i].id, err);
    arena_release(&arena);
    return code;
}

/* By P3 the piece was live at revision, so compaction keeps that version as long as the list. */
static enum err_code revive(struct txn *txn, uint64_t id, kv_rev revision, struct err *err)
{
    struct bytes key = piece_key(id, &txn->arena);
    struct head head;
    enum err_code code = txn_head(txn, key, &head, err);
    if (code != ERR_NOT_FOUND)
        return code;
    code = index_get(&txn->view, key, revision, NULL, &head, NULL, err);
    if (code == ERR_NOT_FOUND)
        return err_set(err, ERR_CORRUPT, "the store lacks piece %016" PRIx64, id);
    head.lease = 0;
    return code ? code : txn_put_moved(txn, key, NULL, key, &head, err);
}

enum err_code pieces_revive(struct txn *txn, const struct head *old, struct err *err)
{
    struct arena arena = {0};
    struct uses uses;
    enum err_code code = uses_of(txn, old, &arena, &uses, err);
    for (size_t i = 0; i < uses.count && !code; i++)
        code = revive(txn, uses.items[i].id, old->mod.main, err);
    arena_release(&arena);
    return code;
}

enum err_code pieces_settle(struct txn *txn, struct err *err)
{
    for (; txn->orphans; txn->orphans = txn->orphans->next) {
        struct bytes key = piece_key(txn->orphans->id, &txn->arena);
        struct head head;
        uint64_t owners = 0;
        enum err_code code = owners_add(txn, txn->orphans->id, 0, &owners, err);
        if (!code && !owners)
            code = txn_head(txn, key, &head, err);
        if (!code && !owners)
            code = txn_delete_key(txn, key, &head, false, err);
        if (code && code != ERR_NOT_FOUND) /* it may have lost its last owner twice */
            return code;
    }
    return ERR_OK;
}
