#include "mvcc/index/large.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/pieces.h"

static enum err_code extent_read(const struct view *view, kv_rev at,
                                 const struct piece_extent *extent, uint8_t *to, struct err *err)
{
    struct arena arena = {0};
    struct head head;
    struct bytes piece;
    enum err_code code =
        index_get(view, piece_key(extent->id, &arena), at, &arena, &head, &piece, err);
    if (code == ERR_NOT_FOUND || (!code && piece.size < extent->offset + extent->size))
        code = err_set(err, ERR_CORRUPT,
                       "the store lacks piece %016" PRIx64 " of revision %" PRId64, extent->id, at);
    else if (!code)
        memcpy(to, piece.data + extent->offset, extent->size);
    arena_release(&arena);
    return code;
}

enum err_code large_read(const struct view *view, const struct head *head, uint64_t size,
                         struct arena *arena, struct bytes *ret, struct err *err)
{
    struct piece_cursor cursor = {0};
    struct piece_extent extent;
    size = size < head->size ? size : head->size;
    if (view->steps && size / VIEW_STEP_BYTES > *view->steps)
        return err_set(err, ERR_BUSY, "the value takes too long to read here");
    enum err_code code = index_stored(view, head, arena, &cursor.list.rest, err);
    uint8_t *value = arena_zalloc(arena, size);
    for (uint64_t at = 0; !code && at < size && piece_cursor_next(&cursor, &extent);
         at = cursor.end) {
        if (cursor.end > size)
            extent.size = size - at;
        if (extent.id)
            code = extent_read(view, head->mod.main, &extent, value + at, err);
    }
    if (!code)
        *ret = bytes_of(value, size);
    return code;
}

enum err_code large_read_or_mark(const struct view *view, const struct head *head,
                                 struct arena *arena, struct bytes *ret, struct err *err)
{
    char mark[96];
    if (head->size <= REQUEST_SIZE_MAX)
        return large_read(view, head, head->size, arena, ret, err);
    snprintf(mark, sizeof mark, LARGE_TEXT_START "%" PRIu64 LARGE_TEXT_END, head->size);
    *ret = arena_copy(arena, bytes_of_text(mark));
    return ERR_OK;
}
