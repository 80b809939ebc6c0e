#include "mvcc/store/edit.h"

#include "mvcc/index/large.h"
#include "mvcc/store/pieces.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/hash.h"

/* These are apply rules: other values need a new feature level. */
#define WHOLE_LIST_MAX (2 * KIB)
#define PATCH_FACTOR 32
#define BASE_ID_FLAG (UINT64_C(1) << 63) /* writers choose ids without it */

static_assert(WHOLE_LIST_MAX >= VALUE_INLINE_MAX, "a base has the size of a value with a row");

static enum err_code invalid(struct err *err, const char *reason)
{
    return err_set(err, ERR_INVALID, "the edit %s", reason);
}

static struct bytes take_buf(struct arena *arena, struct buf *buf)
{
    struct bytes copy = arena_copy(arena, buf_bytes(buf));
    buf_release(buf);
    return copy;
}

/* ---- checking ---- */

/* Reads the list that the patch applies to. If the base is a plain value, the edit must name
 * value_id: the value becomes that chunk, and counts as a list of one extent. */
static enum err_code read_base(struct txn *txn, struct edit_plan *plan, struct large_list *ret,
                               struct err *err)
{
    const struct piece_edit *edit = &plan->edit;
    *ret = (struct large_list){0};
    if (!edit->base)
        return ERR_OK;
    enum err_code code = txn_head(txn, plan->put->key, &plan->base, err);
    if (code == ERR_NOT_FOUND || (!code && plan->base.mod.main != edit->base))
        return err_set(err, ERR_CONFLICT, "the key has changed since the base of the edit");
    if (code)
        return code;
    if (plan->base.list_size && !edit->value_id)
        return large_list_read(&txn->view, &plan->base, &txn->arena, ret, err);
    if (plan->base.list_size || !edit->value_id || plan->base.size == 0 ||
        plan->base.size > PIECE_SIZE_MAX)
        return invalid(err, "expects another form of its base");
    struct buf list = {0};
    piece_list_append(&list, &(uint64_t){0},
                      &(struct piece_extent){.id = edit->value_id, .size = plan->base.size});
    ret->list = take_buf(&txn->arena, &list);
    return ERR_OK;
}

/* Checks the chunks of list, and adds the new ones to plan->bytes. */
static enum err_code check_pieces(struct txn *txn, struct edit_plan *plan, struct bytes list,
                                  struct bytes base, struct err *err)
{
    const struct piece_edit *edit = &plan->edit;
    struct piece_extent piece = {0};
    struct bytes bytes;
    size_t count = edit->value_id ? 1 : 0;
    for (struct cursor at = cursor_of(edit->pieces); piece_edit_next_piece(&at, &piece.id, &bytes);)
        count++;
    struct piece_extent *added = ARENA_NEW_ARRAY(&txn->arena, struct piece_extent, count + 1);
    struct piece_extent *next = added;
    if (edit->value_id)
        *next++ = (struct piece_extent){.id = edit->value_id, .size = plan->base.size};
    for (struct cursor at = cursor_of(edit->pieces); piece_edit_next_piece(&at, &piece.id, &bytes);)
        *next++ = (struct piece_extent){.id = piece.id, .size = bytes.size};
    if (count && added[count - 1].id & BASE_ID_FLAG)
        return invalid(err, "has a reserved id");
    plan->bytes += count * PIECE_KEY_SIZE + edit->pieces.size;
    plan->bytes += edit->value_id && plan->base.is_inline ? plan->base.size : 0;
    return pieces_check_list(txn, list, edit->value_id ? BYTES_EMPTY : base, added, count, err);
}

static enum err_code choose_base_id(struct txn *txn, uint64_t *ret, struct err *err)
{
    struct head head;
    for (uint64_t id = hash_u64((uint64_t)txn->main);; id++) {
        *ret = id | BASE_ID_FLAG;
        enum err_code code = txn_head(txn, piece_key(*ret, &txn->arena), &head, err);
        if (code)
            return code == ERR_NOT_FOUND ? ERR_OK : code;
    }
}

/* Sets plan->stored to list, or to a patch if that is worth it. */
static enum err_code choose_form(struct txn *txn, struct edit_plan *plan, struct bytes list,
                                 const struct large_list *old, struct err *err)
{
    struct bytes base = old->base_id ? old->base : old->list;
    struct buf patch = {0}, stored = {0};
    enum err_code code = ERR_OK;
    plan->stored = list;
    if (list.size <= WHOLE_LIST_MAX || base.size <= WHOLE_LIST_MAX)
        return ERR_OK;
    piece_patch_make(base, list, &patch);
    /* That is, the patch has at most sqrt(PATCH_FACTOR * list.size) bytes (edit.h). */
    if ((uint64_t)patch.size * patch.size <= (uint64_t)PATCH_FACTOR * list.size) {
        if (!old->base_id)
            code = choose_base_id(txn, &plan->new_base_id, err);
        piece_patched_encode(old->base_id ? old->base_id : plan->new_base_id, buf_bytes(&patch),
                             &stored);
        plan->stored = take_buf(&txn->arena, &stored);
    }
    buf_release(&patch);
    return code;
}

enum err_code edit_check(struct txn *txn, const struct kv_put *put, const struct piece_edit *edit,
                         struct err *err)
{
    if (txn->store->level < LEVEL_MOUNTS)
        return invalid(err, "needs a higher feature level");
    if (txn->edit || put->ignore_value)
        return invalid(err, "is not the only value of its transaction");
    struct edit_plan *plan = txn->edit = ARENA_NEW(&txn->arena, struct edit_plan);
    struct large_list old;
    struct buf result = {0};
    *plan = (struct edit_plan){.put = put, .edit = *edit};
    enum err_code code = read_base(txn, plan, &old, err);
    if (code)
        return code;
    bool is_valid = piece_patch_apply(old.list, edit->patch, &result);
    struct bytes list = take_buf(&txn->arena, &result);
    if (!is_valid && list.size > REQUEST_SIZE_MAX)
        return err_set(err, ERR_TOO_BIG, "the value has too many extents");
    if (!is_valid || piece_list_hash(list) != edit->list_hash)
        return invalid(err, "does not fit its base");
    code = check_pieces(txn, plan, list, old.list, err);
    if (!code)
        code = choose_form(txn, plan, list, &old, err);
    plan->list = list;
    plan->size = piece_list_size(list);
    plan->bytes += plan->stored.size + (plan->new_base_id ? PIECE_KEY_SIZE : 0);
    return code;
}

/* ---- writing ---- */

/* Makes what the base version stores, its value or its list, the chunk with this id. */
static enum err_code put_base(struct txn *txn, uint64_t id, struct err *err)
{
    const struct edit_plan *plan = txn->edit;
    struct head row = plan->base;
    row.size = stored_size(&row);
    row.list_size = 0;
    row.lease = 0;
    return txn_put_moved(txn, piece_key(id, &txn->arena), NULL, plan->put->key, &row, err);
}

enum err_code edit_apply(struct txn *txn, int64_t lease, const struct head *old, struct err *err)
{
    const struct edit_plan *plan = txn->edit;
    struct cursor pieces = cursor_of(plan->edit.pieces);
    struct bytes bytes;
    uint64_t id = plan->edit.value_id ? plan->edit.value_id : plan->new_base_id;
    enum err_code code = id ? put_base(txn, id, err) : ERR_OK;
    while (!code && piece_edit_next_piece(&pieces, &id, &bytes))
        code = txn_put_key(txn, piece_key(id, &txn->arena), bytes, 0, NULL, err);
    if (code)
        return code;
    return txn_put_list(txn, plan->put->key, plan->stored, plan->size, lease, old, err);
}
