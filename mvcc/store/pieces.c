#include "mvcc/store/pieces.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mvcc/index/large.h"
#include "mvcc/index/piece_changes.h"
#include "mvcc/index/pinned.h"
#include "mvcc/index/quota.h"
#include "mvcc/store/store_internal.h"

/* ---- the pieces of a list ---- */

struct use {
    uint64_t id, end;   /* end: of the bytes that are used */
    uint64_t other_end; /* the same in the other list; 0: that does not use the piece */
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

static void uses_sort(struct uses *uses)
{
    size_t count = uses->count;
    qsort(uses->items, count, sizeof *uses->items, by_id);
    uses->count = 0;
    for (size_t i = 0; i < count; i++) {
        struct use *last = uses->count ? &uses->items[uses->count - 1] : NULL;
        if (!last || last->id != uses->items[i].id)
            uses->items[uses->count++] = uses->items[i];
        else if (last->end < uses->items[i].end)
            last->end = uses->items[i].end;
    }
}

static void uses_note(struct uses *uses, uint64_t id, uint64_t other_end)
{
    struct use *use =
        bsearch(&(struct use){.id = id}, uses->items, uses->count, sizeof *use, by_id);
    if (use && use->other_end < other_end)
        use->other_end = other_end;
}

static void uses_note_other(struct uses *uses, const struct large_list *other)
{
    struct piece_cursor cursor = {.list = cursor_of(other->list)};
    struct piece_extent extent;
    while (uses->count && piece_cursor_next(&cursor, &extent))
        uses_note(uses, extent.id, extent.offset + extent.size);
    uses_note(uses, other->base_id, other->base.size);
}

/* Returns the pieces of those extents of list that other does not have at the same place, and its
 * base if that is new. So only the few that have changed are sorted, however large the file is. */
static struct uses uses_changed(const struct large_list *list, const struct large_list *other,
                                struct arena *arena)
{
    size_t capacity = list->list.size / PIECE_EXTENT_SIZE_MIN + 1;
    struct uses uses = {arena_alloc(arena, capacity * sizeof(struct use)), 0};
    struct piece_cursor cursor = {.list = cursor_of(list->list)};
    struct piece_cursor beside = {.list = cursor_of(other->list)};
    struct piece_extent extent, same = {0};
    while (piece_cursor_next(&cursor, &extent)) {
        while (beside.end < cursor.end && piece_cursor_next(&beside, &same)) {
        }
        if (extent.id && memcmp(&extent, &same, sizeof extent) != 0)
            uses.items[uses.count++] = (struct use){extent.id, extent.offset + extent.size, 0};
    }
    if (list->base_id && list->base_id != other->base_id)
        uses.items[uses.count++] = (struct use){list->base_id, list->base.size, 0};
    uses_sort(&uses);
    uses_note_other(&uses, other);
    return uses;
}

/* head may be NULL, or a version that is not in pieces. */
static enum err_code list_of(struct txn *txn, const struct head *head, struct arena *arena,
                             struct large_list *ret, struct err *err)
{
    *ret = (struct large_list){0};
    return head && head->list_size ? large_list_read(&txn->view, head, arena, ret, err) : ERR_OK;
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

static enum err_code check_added(struct txn *txn, const struct use *use, uint64_t size,
                                 struct err *err)
{
    struct head head;
    enum err_code code = txn_head(txn, piece_key(use->id, &txn->arena), &head, err);
    if (code != ERR_NOT_FOUND)
        return code ? code : err_set(err, ERR_EXISTS, "the piece exists");
    return use->end <= size ? ERR_OK : err_set(err, ERR_INVALID, "a new piece is too short");
}

/* Looks only at the pieces that are new to the key: a changed page costs one look, however large
 * the file is. */
enum err_code pieces_check_list(struct txn *txn, struct bytes list, struct bytes old,
                                const struct piece_extent *added, size_t count, struct err *err)
{
    struct uses uses = uses_changed(&(struct large_list){.list = list},
                                    &(struct large_list){.list = old}, &txn->arena);
    enum err_code code = ERR_OK;
    size_t found = 0;
    for (size_t i = 0; i < uses.count && !code; i++) {
        const struct use *use = &uses.items[i];
        if (found < count && added[found].id == use->id)
            code = check_added(txn, use, added[found++].size, err);
        else if (use->other_end < use->end)
            code = check_use(txn, use, err);
    }
    return code || found == count ? code : err_set(err, ERR_INVALID, "a new piece is not used");
}

static enum err_code check_list(struct txn *txn, struct bytes list, const struct head *old,
                                struct err *err)
{
    struct large_list before;
    enum err_code code = list_of(txn, old, &txn->arena, &before, err);
    return code ? code : pieces_check_list(txn, list, before.list, NULL, 0, err);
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
    struct bytes key; /* of its last owner, in the arena of the txn */
};

static void note_change(struct txn *txn, struct bytes key)
{
    if (txn->store->level >= LEVEL_ERASURES)
        piece_changes_put(txn->batch, txn->main, key);
}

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

/* Adds an owner to a piece. The first one publishes it, by putting it again without its lease. */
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

/* Takes count owners from a piece, and lists it as an orphan if none is left. */
static enum err_code disown(struct txn *txn, struct bytes key, uint64_t id, int count,
                            struct err *err)
{
    uint64_t owners = 0;
    enum err_code code = owners_add(txn, id, -count, &owners, err);
    if (code)
        return code;
    if (owners) {
        note_change(txn, key);
        return ERR_OK;
    }
    struct orphan *orphan = ARENA_NEW(&txn->arena, struct orphan);
    *orphan = (struct orphan){txn->orphans, id, key};
    txn->orphans = orphan;
    return ERR_OK;
}

/* Counts the bytes that the pieces of lists[1] have beside its content, in place of those of
 * lists[0]. Only the pieces of changed extents can differ, which lost and gained have. */
static enum err_code count_overwritten(struct txn *txn, const struct large_list lists[2],
                                       struct uses lost, struct uses gained, struct arena *arena,
                                       struct err *err)
{
    size_t count = lost.count + gained.count;
    struct uses uses = {ARENA_NEW_ARRAY(arena, struct use, count + 1), count};
    for (size_t i = 0; i < count; i++)
        uses.items[i].id = i < lost.count ? lost.items[i].id : gained.items[i - lost.count].id;
    uses_sort(&uses);
    enum err_code code = ERR_OK;
    for (int side = 0; side < 2; side++) {
        struct piece_cursor cursor = {.list = cursor_of(lists[side].list)};
        struct use *use, key = {0};
        struct head head;
        for (struct piece_extent extent; piece_cursor_next(&cursor, &extent);)
            if ((key.id = extent.id) &&
                (use = bsearch(&key, uses.items, uses.count, sizeof key, by_id)))
                use->end += extent.size; /* here: the sum of the used bytes */
        for (use = uses.items; use < uses.items + uses.count && !code; use++->end = 0)
            if (use->end && !(code = piece_head(txn, piece_key(use->id, arena), &head, err)))
                txn->spare_change += (side ? 1 : -1) * (int64_t)quota_left(head.size, use->end);
    }
    return code;
}

enum err_code pieces_key_changed(struct txn *txn, struct bytes key, const struct head *old,
                                 const struct head *now, struct err *err)
{
    if (old && old->lease && !now && piece_is_key(key))
        note_change(txn, key);
    if (!(old && old->list_size) && !(now && now->list_size))
        return ERR_OK;
    key = arena_copy(&txn->arena, key);
    struct arena arena = {0};
    struct large_list before, after = {0};
    enum err_code code = list_of(txn, old, &arena, &before, err);
    if (!code)
        code = list_of(txn, now, &arena, &after, err);
    struct uses gained = uses_changed(&after, &before, &arena);
    struct uses lost = uses_changed(&before, &after, &arena);
    for (size_t i = 0; i < gained.count && !code; i++)
        if (!gained.items[i].other_end)
            code = own(txn, gained.items[i].id, err);
    for (size_t i = 0; i < lost.count && !code; i++)
        if (!lost.items[i].other_end)
            code = disown(txn, key, lost.items[i].id, 1, err);
    /* Only a version with its own value row counts, so that links and pins do not count again. */
    bool is_old_shared = old && revision_compare(old->place, old->mod) != 0;
    bool is_now_shared = now && revision_compare(now->place, now->mod) != 0;
    if (is_old_shared || is_now_shared) {
        before = is_old_shared ? (struct large_list){0} : before;
        after = is_now_shared ? (struct large_list){0} : after;
        gained = uses_changed(&after, &before, &arena);
        lost = uses_changed(&before, &after, &arena);
    }
    if (!code && txn->store->level >= LEVEL_HISTORY_SPACE)
        code =
            count_overwritten(txn, (struct large_list[]){before, after}, lost, gained, &arena, err);
    arena_release(&arena);
    return code;
}

/* Brings back a piece of a list that was live at revision. All pieces of a live list are live, so
 * compaction keeps that version as long as the list. */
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
    struct large_list list;
    enum err_code code = list_of(txn, old, &arena, &list, err);
    struct uses uses = uses_changed(&list, &(struct large_list){0}, &arena);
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
        if (!code && owners)
            note_change(txn, txn->orphans->key);
        if (!code && !owners)
            code = txn_head(txn, key, &head, err);
        if (!code && !owners)
            code = txn_delete_key(txn, key, &head, false, err);
        if (code && code != ERR_NOT_FOUND) /* it may have lost its last owner twice */
            return code;
    }
    return ERR_OK;
}

/* Lists all live pieces without an owner as orphans. KV_PIN_BASE - 1 is the highest ordinary
 * revision, so this also sees pieces that were written ahead of their revision. */
static enum err_code find_unowned(struct txn *txn, struct err *err)
{
    struct index_cursor cursor;
    enum err_code code;
    index_cursor_init(&cursor, &txn->view, BYTES_LITERAL(KV_PIECE_PREFIX),
                      BYTES_LITERAL(KV_PIECE_PREFIX "~"), KV_PIN_BASE - 1);
    while (!(code = index_cursor_next(&cursor, err)) && cursor.found) {
        code = disown(txn, BYTES_EMPTY, piece_id_of_key(index_cursor_key(&cursor)), 0, err);
        if (code)
            break;
    }
    index_cursor_release(&cursor);
    return code;
}

enum err_code pieces_forget_unowned(struct txn *txn, struct err *err)
{
    CHECK(!txn->orphans);
    enum err_code code = find_unowned(txn, err);
    for (; !code && txn->orphans; txn->orphans = txn->orphans->next) {
        struct bytes key = piece_key(txn->orphans->id, &txn->arena);
        struct head head;
        uint64_t bytes;
        code = piece_head(txn, key, &head, err);
        if (!code)
            code = index_forget(txn->batch, key, &head, &bytes, err);
        if (code)
            break;
        index_head_set(txn->batch, key, NULL);
        quota_charge(txn->quota, -(int64_t)bytes);
        txn->live_change -= (int64_t)live_bytes(key, &head);
    }
    return code;
}
