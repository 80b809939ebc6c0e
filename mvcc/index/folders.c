#include "mvcc/index/folders.h"

#include "mvcc/index/names_internal.h"

#define ESCAPE_END_SIZE 2

enum err_code folder_change_get(const struct view *view, struct bytes key, struct arena *arena,
                                struct folder_change *ret, struct err *err)
{
    struct kv_lookup lookup = kv_lookup_of(key);
    struct kv_name name;
    enum err_code code = names_lookup(view, &lookup, arena, &name, err);
    if (code || !name.is_directory)
        return code ? code : ERR_NOT_FOUND;
    *ret = (struct folder_change){key, name.change_revision, name.change_time};
    return ERR_OK;
}

enum err_code folder_change_set(struct batch *batch, const struct folder_change *change,
                                struct err *err)
{
    struct name_row row;
    enum err_code code = name_row_load(batch, change->key, &row, err);
    if (code || !name_state_of(&row).is_directory)
        return code;
    row.change = change->revision;
    row.change_time = change->time;
    name_row_store(batch, change->key, &row);
    return ERR_OK;
}

void folder_cursor_init(struct folder_cursor *cursor, const struct view *view, struct bytes prefix,
                        struct bytes first)
{
    *cursor = (struct folder_cursor){.rows = view_iterator_new(view)};
    name_key_append(&cursor->within, (struct name_parts){prefix, BYTES_EMPTY});
    name_key_append(&cursor->key, name_parts_of(first.size ? first : prefix));
    /* Without the terminator of the escaped directory, this also matches all folders below it. */
    cursor->within.size -= ESCAPE_END_SIZE;
    view_iterator_seek(cursor->rows, buf_bytes(&cursor->key));
}

enum err_code folder_cursor_next(struct folder_cursor *cursor, struct folder_change *ret,
                                 struct err *err)
{
    struct name_row row;
    if (cursor->has_begun)
        view_iterator_next(cursor->rows);
    cursor->has_begun = true;
    if (!view_iterator_valid(cursor->rows) ||
        !bytes_starts_with(view_iterator_key(cursor->rows), buf_bytes(&cursor->within))) {
        enum err_code code = view_iterator_status(cursor->rows, err);
        return code ? code : ERR_NOT_FOUND;
    }
    enum err_code code = name_row_decode(view_iterator_value(cursor->rows), &row, err);
    if (code)
        return code;
    struct bytes rest = bytes_skip(view_iterator_key(cursor->rows), 1);
    buf_clear(&cursor->key);
    buf_append(&cursor->key, bytes_skip(rest, escape_decode(rest, &cursor->key)));
    *ret = (struct folder_change){buf_bytes(&cursor->key), row.change, row.change_time};
    return ERR_OK;
}

void folder_cursor_release(struct folder_cursor *cursor)
{
    view_iterator_free(cursor->rows);
    buf_release(&cursor->within);
    buf_release(&cursor->key);
}
