#include "fs/staging/rope.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/pieces.h"

/* Extents that may begin in one window. More of them make lists longer; fewer mean that windows are
 * rewritten more often. Very large files get fewer, so that their list fits into an entry. */
#define CROWD_MAX 8
#define CROWD_MIN 2
#define EXTENTS_WANTED 16384
/* With edits: for the last window, and for all while the rope has at most EXTENTS_WANTED extents
 * more than windows. */
#define CROWD_EDITED_MAX 64

static uint64_t window_end(uint64_t offset)
{
    return (offset / PIECE_SIZE + 1) * PIECE_SIZE;
}

/* ---- extents ---- */

size_t rope_index(const struct rope *rope, uint64_t offset)
{
    size_t low = 0, high = rope->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (rope->extents[middle].start + rope->extents[middle].size <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct extent rope_part(const struct rope *rope, uint64_t offset, uint64_t size)
{
    CHECK(offset < rope->size && rope->extents);
    const struct extent *whole = &rope->extents[rope_index(rope, offset)];
    uint64_t skipped = offset - whole->start;
    return (struct extent){offset, min_u64(size, whole->size - skipped), whole->piece,
                           whole->offset + skipped};
}

static void insert(struct rope *rope, size_t at, struct extent extent)
{
    if (rope->count == rope->capacity) {
        rope->capacity = rope->capacity ? 2 * rope->capacity : 2;
        rope->extents = mem_xrealloc(rope->extents, rope->capacity * sizeof(extent));
    }
    CHECK(rope->extents);
    memmove(&rope->extents[at + 1], &rope->extents[at], (rope->count++ - at) * sizeof(extent));
    rope->extents[at] = extent;
    piece_ref(extent.piece);
}

static void erase(struct rope *rope, size_t from, size_t to)
{
    if (from >= to)
        return;
    for (size_t i = from; i < to; i++)
        piece_unref(rope->extents[i].piece);
    memmove(&rope->extents[from], &rope->extents[to],
            (rope->count - to) * sizeof(rope->extents[0]));
    rope->count -= to - from;
}

/* Lets an extent begin at offset, and returns its place. */
static size_t split(struct rope *rope, uint64_t offset)
{
    size_t at = rope_index(rope, offset);
    if (at >= rope->count || rope->extents[at].start == offset)
        return at;
    insert(rope, at + 1, rope_part(rope, offset, UINT64_MAX));
    rope->extents[at].size = offset - rope->extents[at].start;
    return at + 1;
}

/* Makes the extent at this place part of the one before, if it continues that. */
static void join(struct rope *rope, size_t at)
{
    if (at == 0 || at >= rope->count)
        return;
    struct extent *before = &rope->extents[at - 1], *extent = &rope->extents[at];
    if (before->piece != extent->piece ||
        (extent->piece && before->offset + before->size != extent->offset))
        return;
    before->size += extent->size;
    erase(rope, at, at + 1);
}

/* ---- changing ---- */

void rope_release(struct rope *rope)
{
    erase(rope, 0, rope->count);
    free(rope->extents);
    *rope = (struct rope){0};
}

void rope_resize(struct rope *rope, uint64_t size)
{
    if (size > rope->size) {
        insert(rope, rope->count, (struct extent){.start = rope->size, .size = size - rope->size});
        join(rope, rope->count - 1);
    } else {
        size_t at = split(rope, size);
        erase(rope, at, rope->count);
    }
    rope->size = size;
}

void rope_set(struct rope *rope, struct extent extent)
{
    uint64_t end = extent.start + extent.size;
    CHECK(extent.size > 0);
    if (extent.start > rope->size)
        rope_resize(rope, extent.start);
    size_t from = split(rope, extent.start), to = split(rope, end);
    insert(rope, from, extent);
    erase(rope, from + 1, to + 1);
    rope->size = end > rope->size ? end : rope->size;
    join(rope, from + 1);
    join(rope, from);
}

enum err_code rope_merge(struct rope *rope, struct share *share, uint64_t offset, struct bytes data)
{
    struct piece *piece = piece_new(share);
    enum err_code code = draft_write(piece->draft, 0, data);
    if (code == ERR_OK)
        rope_set(rope, (struct extent){offset, data.size, piece, 0});
    piece_unref(piece);
    return code;
}

/* Returns where an open piece takes up to size bytes for offset: the one that has the byte before
 * in the same window, or the one that has offset. Its size is 0 if there is none. */
static struct extent find_open(const struct rope *rope, uint64_t offset, uint64_t size)
{
    size = min_u64(size, window_end(offset) - offset);
    for (uint64_t at = offset % PIECE_SIZE ? offset - 1 : offset; at <= offset && at < rope->size;
         at++) {
        struct extent part = rope_part(rope, at, 1);
        uint64_t inside = part.offset + (offset - at);
        if (part.piece && part.piece->state == PIECE_OPEN && inside + size <= PIECE_SIZE_MAX)
            return (struct extent){offset, size, part.piece, inside};
    }
    return (struct extent){.start = offset};
}

/* Makes the new pieces first: if there is no room for one of them, nothing has changed. */
enum err_code rope_write(struct rope *rope, struct share *share, uint64_t offset, struct bytes data)
{
    struct extent head = find_open(rope, offset, data.size);
    struct rope rest = {0};
    enum err_code code = ERR_OK;
    for (uint64_t done = head.size, size = 0; done < data.size && code == ERR_OK; done += size) {
        size = min_u64(data.size - done, window_end(offset + done) - (offset + done));
        code = rope_merge(&rest, share, offset + done, bytes_of(data.data + done, size));
    }
    if (code == ERR_OK && head.size)
        code = draft_write(head.piece->draft, head.offset, bytes_of(data.data, head.size));
    if (code == ERR_OK && head.size)
        rope_set(rope, head);
    for (size_t i = 0; i < rest.count && code == ERR_OK; i++)
        if (rest.extents[i].piece)
            rope_set(rope, rest.extents[i]);
    rope_release(&rest);
    return code;
}

static void seal(struct piece *piece)
{
    if (piece && piece->state == PIECE_OPEN)
        piece->state = PIECE_SEALED;
}

void rope_copy(struct rope *rope, uint64_t offset, const struct rope *from, uint64_t start,
               uint64_t size)
{
    CHECK(rope != from);
    for (uint64_t done = 0; done < size && start + done < from->size;) {
        struct extent part = rope_part(from, start + done, size - done);
        seal(part.piece);
        part.start = offset + done;
        rope_set(rope, part);
        done += part.size;
    }
}

void rope_follow(struct rope *rope, const struct rope *old, const struct rope *now)
{
    CHECK(old->size == now->size);
    for (uint64_t offset = 0, end = min_u64(rope->size, old->size); offset < end;) {
        struct extent before = rope_part(old, offset, end - offset);
        struct extent part = rope_part(rope, offset, before.size);
        if (part.piece && part.piece == before.piece && part.offset == before.offset)
            rope_copy(rope, offset, now, offset, part.size);
        offset += part.size;
    }
}

void rope_assign(struct rope *rope, const struct rope *from)
{
    CHECK(rope != from);
    rope_resize(rope, 0);
    for (size_t i = 0; i < from->count; i++) {
        seal(from->extents[i].piece);
        insert(rope, i, from->extents[i]);
    }
    rope->size = from->size;
}

void rope_assign_bytes(struct rope *rope, struct bytes bytes)
{
    rope_resize(rope, 0);
    CHECK(rope_write(rope, NULL, 0, bytes) == ERR_OK);
}

/* ---- reading ---- */

bool extent_read(const struct extent *extent, uint8_t *to)
{
    if (!extent->piece)
        memset(to, 0, extent->size);
    else if (extent->piece->draft)
        memcpy(to, extent_bytes(extent).data, extent->size);
    return !extent->piece || extent->piece->draft;
}

uint64_t rope_unsent_size(const struct rope *rope)
{
    uint64_t size = 0;
    for (size_t i = 0; i < rope->count; i++)
        if (rope->extents[i].piece && rope->extents[i].piece->state < PIECE_QUEUED)
            size += rope->extents[i].size;
    return size;
}

bool rope_is_stored(const struct rope *rope)
{
    for (size_t i = 0; i < rope->count; i++)
        if (rope->extents[i].piece && piece_is_stored(rope->extents[i].piece))
            return true;
    return false;
}

uint64_t rope_hole_bytes(const struct rope *rope)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < rope->count; i++)
        bytes += rope->extents[i].piece ? 0 : rope->extents[i].size;
    return bytes;
}

#define HOLE_BLOCK_SIZE 4096

uint64_t rope_seek(const struct rope *rope, uint64_t start, bool wants_hole)
{
    for (size_t i = rope_index(rope, start - start % HOLE_BLOCK_SIZE); i < rope->count; i++) {
        if (rope->extents[i].piece) {
            if (!wants_hole)
                return start;
            continue;
        }
        /* first and end become the bounds of this run of zeros, rounded inwards to blocks. */
        uint64_t first = rope->extents[i].start + HOLE_BLOCK_SIZE - 1;
        while (i + 1 < rope->count && !rope->extents[i + 1].piece)
            i++;
        uint64_t end = rope->extents[i].start + rope->extents[i].size;
        first -= first % HOLE_BLOCK_SIZE;
        end -= end < rope->size ? end % HOLE_BLOCK_SIZE : 0;
        if (!wants_hole)
            return first <= start && start < end ? end : start;
        if (first < end && start < end)
            return first > start ? first : start;
    }
    return rope->size;
}

void rope_flatten(const struct rope *rope, struct buf *ret)
{
    buf_reserve(ret, rope->size);
    for (size_t i = 0; i < rope->count; i++)
        CHECK(extent_read(&rope->extents[i], buf_extend(ret, rope->extents[i].size)));
}

static bool begin_alike(const struct extent *left, const struct extent *right, uint64_t size)
{
    if (left->piece == right->piece && (!left->piece || left->offset == right->offset))
        return true;
    return left->piece && right->piece && left->piece->draft && right->piece->draft &&
           !memcmp(piece_bytes(left->piece).data + left->offset,
                   piece_bytes(right->piece).data + right->offset, size);
}

/* Compares part, from start on, with what rope has at offset. */
static uint64_t equal_until(const struct rope *part, const struct rope *rope, uint64_t offset,
                            uint64_t start)
{
    while (start < part->size && offset + start < rope->size) {
        struct extent wanted = rope_part(part, start, UINT64_MAX),
                      found = rope_part(rope, offset + start, wanted.size);
        if (!begin_alike(&wanted, &found, found.size))
            break;
        start += found.size;
    }
    return start;
}

bool rope_has_at(const struct rope *rope, uint64_t offset, const struct rope *part)
{
    return equal_until(part, rope, offset, 0) == part->size && offset + part->size <= rope->size;
}

uint64_t rope_equal_until(const struct rope *left, const struct rope *right, uint64_t start)
{
    return equal_until(left, right, 0, start);
}

bool rope_is_same(const struct rope *left, const struct rope *right)
{
    bool is_same = left->count == right->count;
    for (size_t i = 0; i < left->count && is_same; i++) {
        const struct extent *a = &left->extents[i], *b = &right->extents[i];
        is_same =
            a->size == b->size && a->piece == b->piece && (!a->piece || a->offset == b->offset);
    }
    return is_same;
}

/* Returns the place of the first extent that begins at offset or later. */
static size_t first_from(const struct rope *rope, uint64_t offset)
{
    size_t at = rope_index(rope, offset);
    return at < rope->count && rope->extents[at].start < offset ? at + 1 : at;
}

/* Returns how many extents may begin in the window at this offset; see CROWD_MAX. */
static uint64_t crowd_allowed(const struct rope *rope, uint64_t window, bool is_edited)
{
    uint64_t windows = rope->size / PIECE_SIZE + 1;
    if (is_edited && (rope->count <= windows + EXTENTS_WANTED || window + PIECE_SIZE >= rope->size))
        return CROWD_EDITED_MAX;
    return min_u64(CROWD_MAX, EXTENTS_WANTED / windows);
}

bool rope_find_crowd(const struct rope *rope, uint64_t first, uint64_t last, bool is_edited,
                     struct extent *ret)
{
    for (uint64_t at = first - first % PIECE_SIZE; at <= last && at < rope->size;
         at += PIECE_SIZE) {
        size_t from = first_from(rope, at), to = first_from(rope, at + PIECE_SIZE);
        if (to - from <= crowd_allowed(rope, at, is_edited) || to - from <= CROWD_MIN)
            continue;
        const struct extent *tail = &rope->extents[to - 1];
        /* The last extent is left out if it is a hole, or reaches into the next window. */
        bool takes_tail = tail->piece && tail->start + tail->size <= at + PIECE_SIZE;
        uint64_t start = rope->extents[from].start;
        *ret = (struct extent){.start = start,
                               .size = tail->start + (takes_tail ? tail->size : 0) - start};
        return true;
    }
    return false;
}

/* ---- lists ---- */

void rope_encode(const struct rope *rope, struct buf *ret)
{
    uint64_t last_id = 0;
    for (size_t i = 0; i < rope->count; i++) {
        const struct extent *extent = &rope->extents[i];
        CHECK(!extent->piece || piece_is_stored(extent->piece));
        uint64_t id = extent->piece ? extent->piece->id : 0;
        piece_list_append(ret, &last_id, &(struct piece_extent){id, extent->offset, extent->size});
    }
}

void rope_decode(struct rope *rope, struct pieces *pieces, struct bytes list)
{
    struct piece_cursor cursor = {.list = cursor_of(list)};
    rope_resize(rope, 0);
    for (struct piece_extent listed; piece_cursor_next(&cursor, &listed);) {
        struct piece *piece = listed.id ? piece_get(pieces, listed.id) : NULL;
        insert(rope, rope->count, (struct extent){rope->size, listed.size, piece, listed.offset});
        join(rope, rope->count - 1);
        rope->size += listed.size;
        piece_unref(piece);
    }
}

void rope_on_published(const struct rope *rope)
{
    for (size_t i = 0; i < rope->count; i++)
        if (rope->extents[i].piece)
            piece_on_published(rope->extents[i].piece);
}
