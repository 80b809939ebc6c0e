#include "mvcc/store/rollout_marks.h"

#include "mvcc/store/store_internal.h"
#include "mvcc/store/txn.h"
#include "proto/base/mutant.h"
#include "proto/feed.h"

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

void rollout_marks_note(struct txn *txn, struct bytes key, const struct bytes *value)
{
    struct buf *folders = &txn->store->rollout_folders;
    if (bytes_equal(key, BYTES_LITERAL(ROLLOUT_FOLDERS_KEY))) {
        buf_assign(folders, value ? *value : BYTES_EMPTY);
        txn->marks = (struct rollout_marks){0}; /* they were places in the old list */
        return;
    }
    if (!value && MUTANT(ROLLOUT_MISSES_DELETES))
        return;
    struct cursor list = cursor_of(buf_bytes(folders));
    struct bytes folder;
    for (size_t i = 0; i < ROLLOUT_FOLDERS_MAX && rollout_folders_next(&list, &folder); i++)
        if (feed_covers(folder, key))
            txn->marks.bits[i / 64] |= UINT64_C(1) << i % 64;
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

enum err_code rollout_marks_settle(struct txn *txn, struct err *err)
{
    struct cursor list = cursor_of(buf_bytes(&txn->store->rollout_folders));
    struct bytes folder;
    enum err_code code = ERR_OK;
    if (txn->store->level < LEVEL_ROLLOUTS)
        return ERR_OK;
    for (size_t i = 0; !code && i < ROLLOUT_FOLDERS_MAX && rollout_folders_next(&list, &folder);
         i++)
        if (txn->marks.bits[i / 64] >> i % 64 & 1)
            code = put_mark(txn, folder, err);
    return code;
}
