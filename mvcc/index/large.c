#include "mvcc/index/large.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/piece_edit.h"

static enum err_code piece_lacks(uint64_t id, kv_rev revision, struct err *err)
{
    return err_set(err, ERR_CORRUPT, "the store lacks piece %016" PRIx64 " of revision %" PRId64,
                   id, revision);
}

enum err_code large_piece(const struct view *view, kv_rev revision,
                          const struct piece_extent *extent, struct arena *arena, struct bytes *ret,
                          struct err *err)
{
    struct head found;
    enum err_code code =
        index_get(view, piece_key(extent->id, arena), revision, arena, &found, ret, err);
    bool is_short = !code && ret->size < extent->offset + extent->size;
    return code == ERR_NOT_FOUND || is_short ? piece_lacks(extent->id, revision, err) : code;
}

/* ---- lists ---- */

enum err_code large_list_read(const struct view *view, const struct head *head, struct arena *arena,
                              struct large_list *ret, struct err *err)
{
    struct bytes patch;
    struct buf list = {0};
    *ret = (struct large_list){0};
    enum err_code code = index_stored(view, head, arena, &ret->list, err);
    if (code || !piece_patched_decode(ret->list, &ret->base_id, &patch))
        return code;
    code = large_piece(view, head->mod.main, &(struct piece_extent){.id = ret->base_id}, arena,
                       &ret->base, err);
    if (!code && !piece_patch_apply(ret->base, patch, &list))
        code = err_set(err, ERR_CORRUPT,
                       "the chunk list of revision %" PRId64
                       " does not match the version that it is based on",
                       head->mod.main);
    ret->list = arena_copy(arena, buf_bytes(&list));
    buf_release(&list);
    return code;
}

enum err_code large_list(const struct view *view, const struct head *head, struct arena *arena,
                         struct bytes *ret, struct err *err)
{
    struct large_list found;
    enum err_code code = large_list_read(view, head, arena, &found, err);
    if (!code)
        *ret = found.list;
    return code;
}

enum err_code large_is_erased(const struct view *view, const struct head *head, bool *ret,
                              struct err *err)
{
    struct arena arena = {0};
    struct bytes list = BYTES_EMPTY;
    struct err why = {0};
    struct piece_extent extent;
    uint64_t previous_id = 0;
    enum err_code code = head->list_size ? large_list(view, head, &arena, &list, &why) : ERR_OK;
    *ret = head->is_erased || code == ERR_COMPACTED;
    for (struct piece_cursor cursor = {.list = cursor_of(list)};
         !code && !*ret && piece_cursor_next(&cursor, &extent);) {
        struct head piece;
        if (!extent.id || extent.id == previous_id)
            continue;
        previous_id = extent.id;
        code = index_newest(view, piece_key(extent.id, &arena), head->mod.main, &piece, &why);
        if (code == ERR_NOT_FOUND)
            code = piece_lacks(extent.id, head->mod.main, &why);
        *ret = !code && piece.is_erased;
    }
    arena_release(&arena);
    return code && !*ret ? err_copy(err, &why) : ERR_OK;
}

/* ---- values ---- */

struct part {
    struct piece_extent extent;
    uint64_t start; /* in the value */
};

static int by_id(const void *left, const void *right)
{
    const struct part *a = left, *b = right;
    return a->extent.id < b->extent.id ? -1 : a->extent.id > b->extent.id;
}

/* Returns the extents with data among the first size bytes, sorted by their chunks. */
static struct part *parts_of(struct bytes list, uint64_t size, struct arena *arena,
                             size_t *ret_count)
{
    struct part *parts = ARENA_NEW_ARRAY(arena, struct part, list.size / PIECE_EXTENT_SIZE_MIN + 1);
    struct piece_cursor cursor = {.list = cursor_of(list)};
    struct piece_extent extent;
    size_t count = 0;
    for (uint64_t at = 0; at < size && piece_cursor_next(&cursor, &extent); at = cursor.end) {
        if (cursor.end > size)
            extent.size = size - at;
        if (extent.id)
            parts[count++] = (struct part){extent, at};
    }
    qsort(parts, count, sizeof *parts, by_id);
    *ret_count = count;
    return parts;
}

/* Reads each chunk once, however many extents it has. */
static enum err_code parts_read(const struct view *view, const struct head *head,
                                const struct part *parts, size_t count, uint8_t *value,
                                struct err *err)
{
    struct arena arena = {0};
    struct bytes piece = BYTES_EMPTY;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < count && !code; i++) {
        const struct piece_extent *extent = &parts[i].extent;
        if (i == 0 || extent->id != parts[i - 1].extent.id) {
            arena_clear(&arena);
            code = large_piece(view, head->mod.main, extent, &arena, &piece, err);
        }
        if (!code && piece.size < extent->offset + extent->size)
            code = piece_lacks(extent->id, head->mod.main, err);
        else if (!code)
            memcpy(value + parts[i].start, piece.data + extent->offset, extent->size);
    }
    arena_release(&arena);
    return code;
}

enum err_code large_read(const struct view *view, const struct head *head, uint64_t size,
                         struct arena *arena, struct bytes *ret, struct err *err)
{
    struct arena scratch = {0};
    struct bytes list = BYTES_EMPTY;
    size_t count;
    size = size < head->size ? size : head->size;
    /* A view with a budget of steps belongs to a thread that must not read for long (batch.h). */
    if (view->steps && size / VIEW_STEP_BYTES > *view->steps)
        return err_set(err, ERR_BUSY, "the value takes too long to read here");
    enum err_code code = large_list(view, head, &scratch, &list, err);
    const struct part *parts = parts_of(list, size, &scratch, &count);
    /* Holes have no part, and stay zero. */
    uint8_t *value = arena_zalloc(arena, size);
    if (!code)
        code = parts_read(view, head, parts, count, value, err);
    if (!code)
        *ret = bytes_of(value, size);
    arena_release(&scratch);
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
