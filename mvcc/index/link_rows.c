#include "mvcc/index/link_rows.h"

struct bytes link_row_key(struct arena *arena, enum link_row_kind kind, uint64_t file_id,
                          struct bytes key)
{
    uint8_t *row = arena_alloc(arena, LINK_ROW_HEAD_SIZE + key.size);
    row[0] = COLUMN_LINK;
    row[1] = (uint8_t)kind;
    put_be64(row + 2, file_id);
    if (key.size)
        memcpy(row + LINK_ROW_HEAD_SIZE, key.data, key.size);
    return bytes_of(row, LINK_ROW_HEAD_SIZE + key.size);
}

enum err_code link_rows_list(const struct view *view, uint64_t file_id, struct arena *arena,
                             struct bytes **ret, uint32_t *ret_count, struct err *err)
{
    struct buf names = {0};
    struct bytes prefix = link_row_key(arena, LINK_ROW_NAME, file_id, BYTES_EMPTY);
    struct view_iterator *rows = view_iterator_new(view);
    for (view_iterator_seek(rows, prefix);
         view_iterator_valid(rows) && bytes_starts_with(view_iterator_key(rows), prefix);
         view_iterator_next(rows)) {
        struct bytes name = arena_copy(arena, bytes_skip(view_iterator_key(rows), prefix.size));
        buf_append(&names, bytes_of(&name, sizeof name));
    }
    enum err_code code = view_iterator_status(rows, err);
    view_iterator_free(rows);
    *ret_count = (uint32_t)(names.size / sizeof **ret);
    *ret = ARENA_NEW_ARRAY(arena, struct bytes, *ret_count);
    if (names.size)
        memcpy(*ret, names.data, names.size);
    buf_release(&names);
    return code;
}
