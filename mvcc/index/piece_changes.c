#include "mvcc/index/piece_changes.h"

#include "proto/pieces.h"

#define PREFIX_SIZE (1 + 8) /* the column and the revision */

static struct bytes row_of(struct buf *row, kv_rev revision, struct bytes key)
{
    buf_append_u8(row, COLUMN_PIECE_CHANGE);
    put_be64(buf_extend(row, 8), (uint64_t)revision);
    buf_append(row, key);
    return buf_bytes(row);
}

static enum err_code corrupt(struct err *err)
{
    return err_set(err, ERR_CORRUPT, "the store's list of changes of chunks is damaged");
}

void piece_changes_start(struct batch *batch, kv_rev start)
{
    put_le64(batch_put_place(batch, BYTES_LITERAL(PIECE_CHANGES_START_ROW), 8), (uint64_t)start);
}

void piece_changes_put(struct batch *batch, kv_rev revision, struct bytes key)
{
    batch_put(batch, row_of(batch_scratch(batch), revision, key), BYTES_EMPTY);
}

/* Reads the row before deleting it, because the backend stores a deletion marker even for a row
 * that does not exist. */
enum err_code piece_changes_forget(struct batch *batch, kv_rev revision, struct bytes key,
                                   const struct head *head, struct err *err)
{
    if (!head->list_size && !(head->lease && piece_is_key(key)))
        return ERR_OK;
    struct bytes row = row_of(batch_scratch(batch), revision, key), value;
    enum err_code code = batch_get(batch, row, &value, err);
    if (!code)
        batch_delete(batch, row);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code piece_changes_find_start(const struct view *view, kv_rev *ret, struct err *err)
{
    struct arena arena = {0};
    struct bytes value = BYTES_EMPTY;
    enum err_code code =
        view_get(view, BYTES_LITERAL(PIECE_CHANGES_START_ROW), &arena, &value, err);
    if (!code && value.size != 8)
        code = corrupt(err);
    *ret = code ? KV_PIN_BASE : (kv_rev)get_le64(value.data);
    arena_release(&arena);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code piece_changes_visit(const struct view *view, kv_rev first, kv_rev last,
                                  enum err_code (*visit)(void *context, struct bytes key),
                                  void *context, struct err *err)
{
    struct view_iterator *rows = view_iterator_new(view);
    struct buf from = {0}, end = {0};
    enum err_code code = ERR_OK;
    row_of(&end, last + 1, BYTES_EMPTY);
    view_iterator_seek(rows, row_of(&from, first, BYTES_EMPTY));
    for (; !code && view_iterator_valid(rows); view_iterator_next(rows)) {
        struct bytes row = view_iterator_key(rows);
        if (bytes_compare(row, buf_bytes(&end)) >= 0)
            break;
        code = row.size > PREFIX_SIZE ? visit(context, bytes_skip(row, PREFIX_SIZE)) : corrupt(err);
    }
    if (!code)
        code = view_iterator_status(rows, err);
    view_iterator_free(rows);
    buf_release(&from);
    buf_release(&end);
    return code;
}
