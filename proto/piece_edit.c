#include "proto/piece_edit.h"

#include "proto/base/hash.h"

#define PATCHED_MARK BYTES_LITERAL("\x00\x01")
#define EDIT_MARK BYTES_LITERAL("\x00\x02")
#define LIST_HASH_SEED 0x6c697374

/* ---- reading a list by offsets ---- */

struct walker {
    struct piece_cursor cursor;
    struct piece_extent extent; /* ends at cursor.end */
};

/* Finds what the list has from offset on, up to size bytes of one extent. Offsets must not
 * decrease. Returns false if the list ends before. */
static bool walker_part(struct walker *walker, uint64_t offset, uint64_t size,
                        struct piece_extent *ret)
{
    while (walker->cursor.end <= offset)
        if (!piece_cursor_next(&walker->cursor, &walker->extent))
            return false;
    uint64_t rest = walker->cursor.end - offset;
    *ret = walker->extent;
    /* A run of zeros, whose id is 0, has no offset. */
    ret->offset += ret->id ? ret->size - rest : 0;
    ret->size = rest < size ? rest : size;
    return true;
}

/* ---- writing a list ---- */

struct writer {
    struct buf *to;
    uint64_t last_id;
    struct piece_extent pending; /* size 0: none */
};

static void writer_flush(struct writer *writer)
{
    if (writer->pending.size)
        piece_list_append(writer->to, &writer->last_id, &writer->pending);
    writer->pending.size = 0;
}

static bool continues(const struct piece_extent *first, const struct piece_extent *second)
{
    return first->size && first->id == second->id &&
           (!first->id || first->offset + first->size == second->offset);
}

static void writer_add(struct writer *writer, const struct piece_extent *extent)
{
    if (continues(&writer->pending, extent)) {
        writer->pending.size += extent->size;
        return;
    }
    writer_flush(writer);
    writer->pending = *extent;
}

/* ---- patches ---- */

void piece_patch_make(struct bytes base, struct bytes list, struct buf *ret)
{
    struct walker before = {.cursor.list = cursor_of(base)};
    struct walker after = {.cursor.list = cursor_of(list)};
    struct writer writer = {.to = ret};
    struct piece_extent part, old;
    uint64_t kept = 0;
    /* Walks both lists in parts that end wherever an extent of either ends. A part with the same
     * chunk and offset in both is kept. Any other becomes an extent of the patch, after the number
     * of bytes that were kept before it, unless it only extends the previous extent. */
    for (uint64_t offset = 0; walker_part(&after, offset, UINT64_MAX, &part); offset += part.size) {
        bool has_old = walker_part(&before, offset, part.size, &old);
        part.size = has_old ? old.size : part.size;
        if (has_old && old.id == part.id && old.offset == part.offset) {
            writer_flush(&writer);
            kept += part.size;
            continue;
        }
        if (!continues(&writer.pending, &part)) {
            writer_flush(&writer);
            buf_append_varint(ret, kept);
            kept = 0;
        }
        writer_add(&writer, &part);
    }
    writer_flush(&writer);
    if (kept)
        buf_append_varint(ret, kept);
}

bool piece_patch_apply(struct bytes base, struct bytes patch, struct buf *ret)
{
    struct walker before = {.cursor.list = cursor_of(base)};
    struct piece_cursor cursor = {.list = cursor_of(patch)};
    struct writer writer = {.to = ret};
    struct piece_extent part;
    size_t start = ret->size;
    while (!cursor.list.failed && cursor.list.rest.size) {
        for (uint64_t kept = cursor_varint(&cursor.list); kept; kept -= part.size) {
            if (!walker_part(&before, cursor.end, kept, &part))
                return false;
            writer_add(&writer, &part);
            cursor.end += part.size;
        }
        if (piece_cursor_next(&cursor, &part))
            writer_add(&writer, &part);
    }
    writer_flush(&writer);
    return !cursor.list.failed && cursor.end && ret->size - start <= REQUEST_SIZE_MAX;
}

bool piece_patch_next(struct piece_cursor *cursor, struct piece_extent *ret)
{
    (void)cursor_varint(&cursor->list);
    return piece_cursor_next(cursor, ret);
}

/* ---- patched lists ---- */

void piece_patched_encode(uint64_t base_id, struct bytes patch, struct buf *ret)
{
    buf_append(ret, PATCHED_MARK);
    buf_append_le64(ret, base_id);
    buf_append(ret, patch);
}

bool piece_patched_decode(struct bytes stored, uint64_t *ret_base_id, struct bytes *ret_patch)
{
    if (!bytes_starts_with(stored, PATCHED_MARK))
        return false;
    struct cursor cursor = cursor_of(bytes_skip(stored, PATCHED_MARK.size));
    *ret_base_id = cursor_le64(&cursor);
    *ret_patch = cursor.rest;
    return true;
}

/* ---- edits ---- */

uint64_t piece_list_hash(struct bytes list)
{
    return hash_bytes(LIST_HASH_SEED, list);
}

void piece_edit_encode(const struct piece_edit *edit, struct buf *ret)
{
    buf_append(ret, EDIT_MARK);
    buf_append_varint(ret, (uint64_t)edit->base);
    buf_append_varint(ret, edit->value_id);
    buf_append_le64(ret, edit->list_hash);
    buf_append_varint(ret, edit->patch.size);
    buf_append(ret, edit->patch);
    buf_append(ret, edit->pieces);
}

static bool pieces_are_valid(const struct piece_edit *edit)
{
    struct cursor pieces = cursor_of(edit->pieces);
    struct bytes bytes;
    for (uint64_t id, last = edit->value_id; piece_edit_next_piece(&pieces, &id, &bytes); last = id)
        if (id <= last || bytes.size == 0 || bytes.size > PIECE_SIZE_MAX)
            return false;
    return !pieces.failed;
}

bool piece_edit_decode(struct bytes value, struct piece_edit *ret)
{
    if (!bytes_starts_with(value, EDIT_MARK))
        return false;
    struct cursor cursor = cursor_of(bytes_skip(value, EDIT_MARK.size));
    ret->base = (kv_rev)cursor_varint(&cursor);
    ret->value_id = cursor_varint(&cursor);
    ret->list_hash = cursor_le64(&cursor);
    ret->patch = cursor_take(&cursor, cursor_varint(&cursor));
    ret->pieces = cursor.rest;
    return !cursor.failed && ret->base >= 0 && (ret->base || !ret->value_id) &&
           pieces_are_valid(ret);
}

void piece_edit_append_piece(struct buf *pieces, uint64_t id, struct bytes bytes)
{
    buf_append_varint(pieces, id);
    buf_append_varint(pieces, bytes.size);
    buf_append(pieces, bytes);
}

bool piece_edit_next_piece(struct cursor *pieces, uint64_t *ret_id, struct bytes *ret_bytes)
{
    if (pieces->failed || pieces->rest.size == 0)
        return false;
    *ret_id = cursor_varint(pieces);
    *ret_bytes = cursor_take(pieces, cursor_varint(pieces));
    return !pieces->failed;
}
