#include "proto/pieces.h"

#include <inttypes.h>
#include <stdio.h>

struct bytes piece_key(uint64_t id, struct arena *arena)
{
    char *key = arena_alloc(arena, PIECE_KEY_SIZE + 1);
    snprintf(key, PIECE_KEY_SIZE + 1, KV_PIECE_PREFIX "%016" PRIx64, id);
    return bytes_of(key, PIECE_KEY_SIZE);
}

uint64_t piece_id_of_key(struct bytes key)
{
    static const char digits[] = "0123456789abcdef";
    uint64_t id = 0;
    if (key.size != PIECE_KEY_SIZE || !piece_is_key(key))
        return 0;
    for (size_t i = strlen(KV_PIECE_PREFIX); i < key.size; i++) {
        const char *digit = memchr(digits, key.data[i], sizeof digits - 1);
        if (!digit)
            return 0;
        id = id << 4 | (uint64_t)(digit - digits);
    }
    return id;
}

void piece_list_append(struct buf *list, uint64_t *last_id, const struct piece_extent *extent)
{
    uint64_t step = extent->id ? extent->id - *last_id : 0;
    *last_id += step;
    /* Zigzag encoding moves the sign to the lowest bit, so a small negative step stays short. */
    buf_append_varint(list, step << 1 ^ (0 - (step >> 63)));
    buf_append_varint(list, extent->id ? extent->offset + 1 : 0);
    buf_append_varint(list, extent->size == PIECE_SIZE ? 0 : extent->size);
}

bool piece_cursor_next(struct piece_cursor *cursor, struct piece_extent *ret)
{
    struct cursor *list = &cursor->list;
    if (list->failed || list->rest.size == 0)
        return false;
    uint64_t step = cursor_varint(list), offset = cursor_varint(list), size = cursor_varint(list);
    cursor->last_id += step >> 1 ^ (0 - (step & 1));
    *ret = (struct piece_extent){offset ? cursor->last_id : 0, offset ? offset - 1 : 0,
                                 size ? size : PIECE_SIZE};
    /* The file must stay within its limit. An extent of a piece, whose stored offset is not 0, must
     * also have an id and end within the largest possible piece. */
    if (ret->size > FILE_SIZE_LIMIT - cursor->end || ret->offset > PIECE_SIZE_MAX ||
        (offset && (!ret->id || ret->offset + ret->size > PIECE_SIZE_MAX)))
        list->failed = true;
    cursor->end += ret->size;
    return !list->failed;
}

uint64_t piece_list_size(struct bytes list)
{
    struct piece_cursor cursor = {.list = cursor_of(list)};
    struct piece_extent extent;
    while (piece_cursor_next(&cursor, &extent)) {
    }
    return cursor.list.failed ? 0 : cursor.end;
}

uint64_t piece_list_hole_bytes(struct bytes list)
{
    struct piece_cursor cursor = {.list = cursor_of(list)};
    struct piece_extent extent;
    uint64_t sum = 0;
    while (piece_cursor_next(&cursor, &extent))
        sum += extent.id ? 0 : extent.size;
    return sum;
}
