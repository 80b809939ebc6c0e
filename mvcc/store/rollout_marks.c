#include "mvcc/store/rollout_marks.h"

#include "mvcc/index/names_internal.h"
#include "mvcc/store/store_internal.h"
#include "mvcc/store/txn.h"
#include "proto/base/mutant.h"
#include "proto/base/wire.h"
#include "proto/feed.h"
#include "mvcc/store/rollout_edits.h"
#include "proto/temp_name.h"

#define FIELD_STATE 6 /* of a Record; apply does not depend on the rest being valid */

enum err_code rollout_marks_load(const struct view *view, kv_rev revision, struct buf *ret_folders,
                                 struct err *err)
{
    struct arena arena = {0};
    struct head head;
    struct bytes list;
    enum err_code code =
        index_get(view, BYTES_LITERAL(ROLLOUT_FOLDERS_KEY), revision, &arena, &head, &list, err);
    buf_assign(ret_folders, code ? BYTES_EMPTY : list);
    arena_release(&arena);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static enum rollout_mark_kind kind_of(struct bytes key, int64_t lease)
{
    if (bytes_starts_with(key, BYTES_LITERAL(KV_DIR_PREFIX)))
        return ROLLOUT_MARK_RECORD;
    if (lease || temp_name_is_swap(key))
        return ROLLOUT_MARK_TRANSIENT;
    return bytes_starts_with(key, BYTES_LITERAL(KV_META_PREFIX)) ? ROLLOUT_MARK_RECORD
                                                                 : ROLLOUT_MARK_FILE;
}

void rollout_marks_note(struct txn *txn, struct bytes key, const struct bytes *value, int64_t lease)
{
    struct buf *folders = &txn->store->rollout_folders;
    if (bytes_equal(key, BYTES_LITERAL(ROLLOUT_FOLDERS_KEY))) {
        buf_assign(folders, value ? *value : BYTES_EMPTY);
        txn->marks = (struct rollout_marks){0}; /* their bits are indexes into the old list */
        return;
    }
    if (!value && MUTANT(ROLLOUT_MISSES_DELETES))
        return;
    struct cursor list = cursor_of(buf_bytes(folders));
    struct bytes folder;
    for (size_t i = 0; i < ROLLOUT_FOLDERS_MAX && rollout_folders_next(&list, &folder); i++)
        if (feed_covers(folder, key))
            txn->marks.bits[kind_of(key, lease)][i / 64] |= UINT64_C(1) << i % 64;
}

static enum err_code put_mark(struct txn *txn, struct bytes folder, struct err *err)
{
    struct buf key = {0};
    struct head old;
    rollout_key(ROLLOUT_CHANGED_PREFIX, folder, &key);
    enum err_code code = txn_head(txn, buf_bytes(&key), &old, err);
    if (!code || code == ERR_NOT_FOUND)
        code = txn_put_key(txn, buf_bytes(&key), BYTES_EMPTY, 0, code ? NULL : &old, err);
    buf_release(&key);
    return code;
}

/* Records this revision as an edit of folder if it changes a file, or is a command with an action,
 * such as an undo. Any other change, such as that of a swap file, only creates the key if that is
 * missing. The key's create_revision thus shows since when all edits are recorded. The leader uses
 * the record only if that covers all changes since the rollout's base (read_edits in
 * cluster/fleet/rollout/folder.c). */
static enum err_code put_edits(struct txn *txn, struct bytes folder, bool has_file, struct err *err)
{
    struct bytes key = name_joined(&txn->arena, BYTES_LITERAL(ROLLOUT_EDITS_PREFIX), folder);
    struct bytes stored = BYTES_EMPTY;
    struct head old;
    struct note note;
    if (!txn->note || !note_decode(buf_bytes(txn->note), &txn->arena, &note))
        note = (struct note){0};
    bool is_edit = has_file || note.action;
    enum err_code code = txn_head(txn, key, &old, err);
    bool is_new = code == ERR_NOT_FOUND;
    if (!code && is_edit)
        code = index_value(&txn->view, key, &old, &txn->arena, &stored, err);
    /* A missing key is always written, so its NOT_FOUND is no error. An existing key is written
     * only for an edit, which is added to the value that was just read. */
    if (!is_new && (code || !is_edit))
        return code;
    struct rollout_edits edits = rollout_edits_decode(stored);
    struct buf value = {0};
    if (is_edit)
        rollout_edits_add(&edits, txn->main, txn->time, &note);
    rollout_edits_encode(&edits, &value);
    code = txn_put_key(txn, key, buf_bytes(&value), 0, is_new ? NULL : &old, err);
    buf_release(&value);
    return code;
}

static bool has_kind(const struct txn *txn, size_t place, enum rollout_mark_kind kind)
{
    return txn->marks.bits[kind][place / 64] >> place % 64 & 1;
}

/* Marks the folder if txn has changed it. A change of a transient file (a swap file, or a key with
 * a lease) may also write the attribute records of that file and of its folder. Such a change must
 * not count as an edit, so changed records count as changed files only if no transient file has
 * changed. */
static enum err_code settle_folder(struct txn *txn, struct bytes folder, size_t place,
                                   struct err *err)
{
    bool has_transient = has_kind(txn, place, ROLLOUT_MARK_TRANSIENT);
    bool has_file = has_kind(txn, place, ROLLOUT_MARK_FILE) ||
                    (has_kind(txn, place, ROLLOUT_MARK_RECORD) && !has_transient);
    if (!has_file && !has_transient)
        return ERR_OK;
    enum err_code code = put_mark(txn, folder, err);
    if (code || txn->store->level < LEVEL_SAFEGUARDS)
        return code;
    return put_edits(txn, folder, has_file, err);
}

enum err_code rollout_marks_settle(struct txn *txn, struct err *err)
{
    struct cursor list = cursor_of(buf_bytes(&txn->store->rollout_folders));
    struct bytes folder;
    enum err_code code = ERR_OK;
    if (txn->store->level < LEVEL_ROLLOUTS)
        return ERR_OK;
    for (size_t i = 0; !code && i < ROLLOUT_FOLDERS_MAX && rollout_folders_next(&list, &folder);
         i++)
        code = settle_folder(txn, folder, i, err);
    return code;
}

enum err_code rollout_marks_check_undo(struct txn *txn, const struct history_change *change,
                                       struct err *err)
{
    struct note note;
    if (txn->store->level < LEVEL_WAVES || change->action != HISTORY_RESTORE ||
        change->ends_guard || !txn->note ||
        !note_decode(buf_bytes(txn->note), &txn->arena, &note) || !rollout_is_author(&note.author))
        return ERR_OK;
    struct bytes key =
        name_joined(&txn->arena, BYTES_LITERAL(ROLLOUT_RECORD_PREFIX), change->scope.key);
    struct bytes record;
    struct head head;
    if (change->scope.kind != HISTORY_EVERYTHING)
        key = name_joined(&txn->arena, key, BYTES_LITERAL("/"));
    enum err_code code =
        index_get(&txn->view, key, txn->main - 1, &txn->arena, &head, &record, err);
    if (code || wire_find_u64(record, FIELD_STATE) == ROLLOUT_UNDOING)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    return err_set(err, ERR_CONFLICT, "the rollout is no longer being undone");
}
