#include "mvcc/store/erase.h"

#include "mvcc/index/system.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/erasure.h"
#include "proto/hook_output.h"
#include "proto/pieces.h"
#include "proto/rollout.h"

enum err_code erase_find_floor(const struct view *view, kv_rev *ret, struct err *err)
{
    struct arena arena = {0};
    struct bytes row = BYTES_EMPTY;
    enum err_code code = view_get(view, BYTES_LITERAL(META_ERASED), &arena, &row, err);
    if (!code && row.size != 8)
        code = err_set(err, ERR_CORRUPT, "the row 'erased' of the store is damaged");
    *ret = code ? 0 : (kv_rev)get_le64(row.data);
    arena_release(&arena);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code erase_load(struct store *store, struct err *err)
{
    struct view view = view_of_batch(store->batch, store->backend);
    kv_rev floor;
    enum err_code code = erase_find_floor(&view, &floor, err);
    store->erased_floor = floor;
    return code;
}

kv_rev store_erased_floor(struct store *store)
{
    return store->erased_floor;
}

kv_rev store_content_floor(struct store *store)
{
    kv_rev erased = store->erased_floor, floor = store->floor;
    return erased > floor ? erased : floor;
}

/* The erased floor in memory rises before the batch is written. A reader takes its snapshot first
 * and reads the floor afterwards, so it never sees erased versions together with the old floor. */
static void raise_floor(struct store *store, kv_rev revision)
{
    if (revision <= store->erased_floor)
        return;
    store->erased_floor = revision;
    put_le64(batch_put_place(store->batch, BYTES_LITERAL(META_ERASED), 8), (uint64_t)revision);
}

/* Returns true if versions of key may be erased: those of users' keys, of their copies that
 * released pins leave behind, of chunks, and of the records of rollouts. These records contain the
 * output of commands, which often quotes a file. Attributes, notes and settings stay, because they
 * are needed to read old revisions. */
static bool holds_content(struct bytes key)
{
    struct bytes copied = pin_copied_key(key);
    if (copied.size)
        return !system_is_inside(copied);
    return !system_is_inside(key) || piece_is_key(key) ||
           bytes_starts_with(key, BYTES_LITERAL(ROLLOUT_RECORD_PREFIX));
}

/* Returns NOT_FOUND unless the version is to be erased. */
static enum err_code find_erasable(struct txn *txn, const struct erasure_version *version,
                                   kv_rev revision, struct arena *arena, struct head *ret,
                                   struct err *err)
{
    struct revision mod = {version->main, version->sub};
    struct bytes value;
    struct head newest;
    if (!holds_content(version->key))
        return ERR_NOT_FOUND;
    enum err_code code = index_get_row(&txn->view, version->key, mod, arena, ret, &value, err);
    if (!code)
        code = index_newest(&txn->view, version->key, revision, &newest, err);
    if (code)
        return code;
    bool is_superseded = revision_compare(newest.mod, mod) > 0 || MUTANT(ERASURE_TAKES_CURRENT);
    return is_superseded && !ret->is_tombstone && !ret->is_erased && ret->size ? ERR_OK
                                                                               : ERR_NOT_FOUND;
}

static void credit(struct txn *txn, uint64_t bytes)
{
    quota_charge(txn->quota, -(int64_t)bytes);
    txn->store->erased_bytes += bytes;
}

/* Returns NOT_FOUND if the version is left unchanged. */
static enum err_code erase_version(struct txn *txn, const struct erasure_version *version,
                                   kv_rev revision, struct arena *arena, struct err *err)
{
    struct head head;
    bool is_gone;
    enum err_code code = find_erasable(txn, version, revision, arena, &head, err);
    if (!code)
        code =
            index_erase(txn->batch, version->key, &head, txn->note ? txn->main : 0, &is_gone, err);
    if (code)
        return code;
    raise_floor(txn->store, revision);
    if (!is_gone)
        return pinned_add_exclusive(txn->batch, &head, 1, &txn->pinned_change, err);
    credit(txn, stored_size(&head));
    return ERR_OK;
}

/* Removes the output of commands from an old version of the note. Returns NOT_FOUND if the version
 * is left unchanged. Rewriting the version in place is safe: a note shares its value row with no
 * other version, and only the newest note, which is skipped, has a copy of its head in column h. */
static enum err_code cut_note(struct txn *txn, const struct erasure_version *version,
                              struct arena *arena, struct err *err)
{
    struct revision mod = {version->main, version->sub};
    struct head head, newest;
    struct bytes note;
    struct buf cut = {0};
    uint64_t bytes;
    enum err_code code = txn_head(txn, version->key, &newest, err);
    if (!code)
        code = index_get_exact(&txn->view, version->key, mod, arena, &head, &note, err);
    if (!code && (head.is_tombstone || revision_compare(mod, newest.mod) == 0 ||
                  !hook_output_cut_note(note, &cut)))
        code = ERR_NOT_FOUND;
    if (!code)
        code = index_forget(txn->batch, version->key, &head, &bytes, err);
    if (!code) {
        credit(txn, head.size - cut.size);
        head.size = cut.size;
        head.is_inline = cut.size <= VALUE_INLINE_MAX;
        code = index_put_compacted(txn->batch, version->key, &head, buf_bytes(&cut), err);
    }
    buf_release(&cut);
    return code;
}

enum err_code erase_apply(struct txn *txn, const struct history_change *change, struct err *err)
{
    struct erasure_cursor cursor = {.list = cursor_of(change->edits)};
    struct arena arena = {0};
    enum err_code code = ERR_OK;
    bool has_erased = false;
    CHECK(!txn->store->walks || MUTANT(ERASURE_SKIPS_WALK));
    if (change->revision >= txn->main)
        return err_set(err, ERR_FUTURE, "the revision is in the future");
    while (!code && erasure_cursor_next(&cursor)) {
        arena_clear(&arena);
        code = bytes_equal(cursor.version.key, BYTES_LITERAL(KV_NOTE_KEY))
                   ? cut_note(txn, &cursor.version, &arena, err)
                   : erase_version(txn, &cursor.version, change->revision, &arena, err);
        has_erased |= !code;
        code = code == ERR_NOT_FOUND ? ERR_OK : code;
    }
    arena_release(&arena);
    CHECK(!cursor.list.failed);
    if (code || !has_erased)
        return code;
    txn_note(txn, &(struct note){.action = HISTORY_ERASE});
    txn->has_saves = txn->note != NULL;
    return ERR_OK;
}
