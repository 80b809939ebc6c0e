#include "fs/staging/edit.h"

#include "proto/piece_edit.h"

#define CARRIED_BYTES_MAX (512 * KIB)
#define CARRIED_PIECES_MAX 1024
#define BLOCK_SIZE (4 * KIB) /* in which a value is compared with its base */

/* The last extents of a growing file are merged when there are TAIL_EXTENTS_MIN, and the result is
 * TAIL_GROWTH times as large as each of them. So a byte is rewritten at most once for each factor
 * of TAIL_GROWTH up to PIECE_SIZE, and the number of small extents is logarithmic. */
#define TAIL_EXTENTS_MIN 8
#define TAIL_GROWTH 4

void edit_release(struct edit *edit)
{
    buf_release(&edit->base_list);
    buf_release(&edit->pieces);
    buf_release(&edit->encoded);
    *edit = (struct edit){0};
}

static bool is_unsaved(const struct extent *extent)
{
    return extent->piece && !piece_is_stored(extent->piece);
}

static uint64_t unsaved_bytes(const struct rope *content)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < content->count; i++)
        bytes += is_unsaved(&content->extents[i]) ? content->extents[i].size : 0;
    return bytes;
}

static bool can_carry(const struct rope *content)
{
    uint64_t count = 0;
    for (size_t i = 0; i < content->count; i++) {
        const struct extent *extent = &content->extents[i];
        if (!is_unsaved(extent))
            continue;
        if (extent->piece->state == PIECE_QUEUED)
            return false;
        count++;
    }
    return count <= CARRIED_PIECES_MAX && unsaved_bytes(content) <= CARRIED_BYTES_MAX;
}

/* ---- a base that is one value ---- */

/* Makes the blocks that content shares with base refer to value. Returns their size. */
static uint64_t refer_to_value(struct rope *content, const struct rope *base, struct piece *value)
{
    uint64_t end = base->size < content->size ? base->size : content->size, kept = 0;
    struct rope block = {0};
    for (uint64_t offset = 0; offset < end; offset += BLOCK_SIZE) {
        uint64_t size = end - offset < BLOCK_SIZE ? end - offset : BLOCK_SIZE;
        rope_resize(&block, 0);
        rope_copy(&block, 0, content, offset, size);
        if (!rope_has_at(base, offset, &block))
            continue;
        rope_set(content, (struct extent){offset, size, value, offset});
        kept += size;
    }
    rope_release(&block);
    return kept;
}

/* Makes content refer to base, a version that is one value, as a chunk. The whole value stays in
 * the store while a byte of it is used. So this is done only if content keeps at least half of it,
 * and has no more new bytes than kept ones. */
static void adopt_value(struct edit *edit, struct uploads *uploads, struct rope *content,
                        const struct rope *base, kv_rev revision)
{
    struct piece *value = piece_get(&uploads->pieces, ++uploads->next_id);
    struct rope result = {0};
    rope_assign(&result, content);
    uint64_t kept = refer_to_value(&result, base, value);
    uint64_t written = result.size - rope_hole_bytes(&result) - kept;
    if (2 * kept >= base->size && kept >= written && can_carry(&result)) {
        rope_assign(content, &result);
        edit->base = revision;
        edit->value_id = value->id;
        piece_list_append(&edit->base_list, &(uint64_t){0},
                          &(struct piece_extent){.id = value->id, .size = base->size});
    }
    rope_release(&result);
    piece_unref(value);
}

void edit_begin(struct edit *edit, struct uploads *uploads, struct rope *content,
                const struct rope *base, kv_rev revision)
{
    *edit = (struct edit){.has_begun = true, .base_size = base->size};
    if (base->size == 0)
        return;
    /* A base in chunks begins with a stored chunk or a hole. One value has only local bytes. */
    if (!is_unsaved(&base->extents[0])) {
        edit->base = revision;
        rope_encode(base, &edit->base_list);
    } else if (base->size > EDIT_WHOLE_MAX / 2 && base->size <= PIECE_SIZE_MAX &&
               content->size > EDIT_WHOLE_MAX) {
        adopt_value(edit, uploads, content, base, revision);
    }
}

/* ---- merging ---- */

static bool find_tail(const struct rope *content, struct extent *ret)
{
    uint64_t total = 0, largest = 0;
    *ret = (struct extent){0};
    for (size_t count = 1; count <= content->count; count++) {
        const struct extent *extent = &content->extents[content->count - count];
        total += extent->size;
        largest = extent->size > largest ? extent->size : largest;
        if (!extent->piece || total > PIECE_SIZE)
            break;
        if (count >= TAIL_EXTENTS_MIN && largest * TAIL_GROWTH <= total)
            *ret = (struct extent){.start = extent->start, .size = total};
    }
    return ret->size > 0;
}

/* A chunk stays in the store with all its bytes while one of them is used. So a file that fits into
 * one value becomes one again when most of it is new, or it shrinks below a power of two. */
static bool is_better_whole(const struct edit *edit, const struct rope *content)
{
    uint64_t size = content->size;
    if (size > FILE_SIZE_WHOLE || rope_hole_bytes(content) > EDIT_WHOLE_MAX)
        return false;
    /* The XOR exceeds size only if base_size has a higher bit, so a power of two lies between. */
    bool has_shrunk = size < edit->base_size && size < (size ^ edit->base_size);
    return size <= EDIT_WHOLE_MAX || has_shrunk || size < 2 * unsaved_bytes(content);
}

bool edit_find_merge(const struct edit *edit, const struct rope *content, struct extent *ret)
{
    bool has_grown = content->size > edit->base_size;
    if (edit->value_id) /* it cannot be read as a chunk yet */
        return false;
    *ret = (struct extent){.size = content->size};
    if (is_better_whole(edit, content) || (has_grown && find_tail(content, ret)))
        return true;
    for (size_t i = 0; i < content->count; i++) {
        const struct extent *extent = &content->extents[i];
        if (is_unsaved(extent) && rope_find_crowd(content, extent->start, extent->start, true, ret))
            return true;
    }
    /* The last window may have more extents than others, until the file grows beyond it. */
    uint64_t previous = content->size - 1 - PIECE_SIZE;
    return has_grown && content->size > PIECE_SIZE &&
           rope_find_crowd(content, previous, previous, true, ret);
}

/* ---- the entry ---- */

bool edit_carry(struct edit *edit, struct uploads *uploads, struct rope *content)
{
    if (!can_carry(content))
        return false;
    for (size_t i = 0; i < content->count; i++) {
        struct extent extent = content->extents[i];
        if (!is_unsaved(&extent))
            continue;
        struct bytes bytes = extent_bytes(&extent);
        struct piece *piece = piece_get(&uploads->pieces, ++uploads->next_id);
        piece_edit_append_piece(&edit->pieces, piece->id, bytes);
        piece_cache(piece, bytes, NULL);
        rope_set(content, (struct extent){extent.start, extent.size, piece, 0});
        piece_unref(piece);
    }
    return true;
}

void edit_encode(struct edit *edit, struct bytes list)
{
    struct buf patch = {0};
    piece_patch_make(buf_bytes(&edit->base_list), list, &patch);
    if (edit->value_id || edit->pieces.size || patch.size < list.size)
        piece_edit_encode(&(struct piece_edit){.base = edit->base,
                                               .value_id = edit->value_id,
                                               .list_hash = piece_list_hash(list),
                                               .patch = buf_bytes(&patch),
                                               .pieces = buf_bytes(&edit->pieces)},
                          &edit->encoded);
    buf_release(&patch);
    buf_release(&edit->pieces);
}
