/* A bookmark has the last row that was searched: the size of its key (varint), the key, and its
 * main and sub revision (varints). The entries of the memo follow, as le64. */
#include "mvcc/history/erasure_search.h"

#include <stdlib.h>

#include "mvcc/history/erasure_paths.h"
#include "mvcc/index/large.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/index/pinned.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/erasure.h"

/* A page ends after this much work. If the query has a limit, the page ends after limit * ROW_BYTES
 * instead. */
#define PAGE_BYTES (64 * MIB)
#define ROW_BYTES 512 /* the work that a row counts as, in addition to its content */
#define MEMO_SLOTS ((size_t)1 << 17)
#define MEMO_ENTRIES_MAX (MEMO_SLOTS / 4 * 3) /* so many fit into a request, beside the paths */
/* Cached chunks: enough for both sides of a boundary between extents. */
#define KEPT_PIECES 4

struct search {
    const struct history_source *source;
    struct erasure_paths paths;
    struct bytes text;
    kv_rev since;
    uint64_t page_bytes;
    uint64_t work, searched; /* in bytes: the work towards page_bytes; the content searched */

    /* The memo: a hash table with open addressing, which saves searching shared data twice. Each
     * entry is the hash that identifies a value or some extents that were searched. Its lowest bit
     * is set if the text was found there. */
    uint64_t *memo;
    size_t memo_count;

    struct kept_piece {
        uint64_t id;
        struct bytes data;
        struct arena arena;
    } pieces[KEPT_PIECES];
    size_t next_piece;
    struct buf extents, window, window_bytes; /* the first two of struct piece_extent */
    struct arena scratch;                     /* of one version */

    struct found {
        struct buf list, last_key;
    } versions, unpacked;
};

static bool has_text(struct search *search, struct bytes data)
{
    search->searched += data.size;
    return data.size && memmem(data.data, data.size, search->text.data, search->text.size);
}

/* ---- the memo ---- */

/* Returns the slot with the entry for hash, or else the empty slot in which that entry belongs. */
static uint64_t *memo_slot(const struct search *search, uint64_t hash)
{
    size_t at = (hash >> 2) % MEMO_SLOTS;
    while (search->memo[at] && search->memo[at] >> 2 != hash >> 2)
        at = (at + 1) % MEMO_SLOTS;
    return &search->memo[at];
}

static bool memo_find(const struct search *search, uint64_t hash, bool *ret)
{
    uint64_t entry = *memo_slot(search, hash);
    *ret = entry & 1;
    return entry != 0;
}

/* The second bit keeps an entry from being 0. */
static void memo_add(struct search *search, uint64_t hash, bool is_found)
{
    if (search->memo_count++ == MEMO_ENTRIES_MAX) {
        memset(search->memo, 0, MEMO_SLOTS * sizeof *search->memo);
        search->memo_count = 1;
    }
    *memo_slot(search, hash) = (hash & ~UINT64_C(3)) | 2 | is_found;
}

/* ---- values in chunks ---- */

/* *ret is valid until KEPT_PIECES other chunks have been read. COMPACTED: the chunk is erased. */
static enum err_code read_piece(struct search *search, kv_rev revision, uint64_t id,
                                struct bytes *ret)
{
    struct kept_piece *kept = search->pieces;
    while (kept < search->pieces + KEPT_PIECES && kept->id != id)
        kept++;
    if (kept == search->pieces + KEPT_PIECES) {
        kept = &search->pieces[search->next_piece++ % KEPT_PIECES];
        arena_clear(&kept->arena);
        kept->id = 0;
        enum err_code code =
            large_piece(search->source->view, revision, &(struct piece_extent){.id = id},
                        &kept->arena, &kept->data, search->source->err);
        if (code)
            return code;
        kept->id = id;
        search->work += kept->data.size;
    }
    *ret = kept->data;
    return ERR_OK;
}

/* Searches the concatenated bytes of some extents. A single extent of size 0 stands for its whole
 * chunk. If a chunk is erased, the text is not found, but this result stays out of the memo: a
 * restore may have stored the same chunk again, so that it is readable at another revision. */
static enum err_code search_joined(struct search *search, kv_rev revision,
                                   const struct piece_extent *extents, size_t count, bool *ret)
{
    uint64_t hash = hash_bytes(0, bytes_of(extents, count * sizeof *extents));
    struct bytes data = BYTES_EMPTY;
    search->work += count * sizeof *extents;
    if (memo_find(search, hash, ret))
        return ERR_OK;
    buf_clear(&search->window_bytes);
    for (const struct piece_extent *extent = extents; extent < extents + count; extent++) {
        enum err_code code = extent->id ? read_piece(search, revision, extent->id, &data) : ERR_OK;
        if (code)
            return code == ERR_COMPACTED ? ERR_OK : code;
        if (!extent->id)
            memset(buf_extend(&search->window_bytes, extent->size), 0, extent->size);
        else if (data.size < extent->offset + extent->size)
            return err_set(search->source->err, ERR_CORRUPT, "a stored chunk is too short");
        else if (extent->size)
            buf_append(&search->window_bytes, bytes_of(data.data + extent->offset, extent->size));
    }
    *ret = has_text(search, extents->size ? buf_bytes(&search->window_bytes) : data);
    memo_add(search, hash, *ret);
    return ERR_OK;
}

static void add_to_window(struct search *search, struct piece_extent extent)
{
    if (!extent.id)
        extent.offset = 0;
    buf_append(&search->window, bytes_of(&extent, sizeof extent));
}

/* Searches across the boundary before the extent with the index first. This finds a text that
 * begins exactly at the boundary, or begins in the previous extent and crosses the boundary. */
static enum err_code search_junction(struct search *search, kv_rev revision, size_t first,
                                     bool *ret)
{
    const struct piece_extent *extents = (const void *)search->extents.data;
    size_t count = search->extents.size / sizeof *extents;
    uint64_t wanted = search->text.size;
    buf_clear(&search->window);
    if (first) {
        const struct piece_extent *before = &extents[first - 1];
        uint64_t size = min_u64(before->size, wanted);
        add_to_window(
            search, (struct piece_extent){before->id, before->offset + before->size - size, size});
    }
    for (size_t i = first; i < count && wanted; i++) {
        uint64_t size = min_u64(extents[i].size, wanted);
        add_to_window(search, (struct piece_extent){extents[i].id, extents[i].offset, size});
        wanted -= size;
    }
    return search_joined(search, revision, (const void *)search->window.data,
                         search->window.size / sizeof *extents, ret);
}

/* With only_content, the bytes of a chunk that the version does not use are left out. */
static enum err_code search_pieces(struct search *search, const struct head *head,
                                   bool only_content, bool *ret)
{
    const struct history_source *source = search->source;
    struct piece_extent extent;
    struct bytes list;
    *ret = false;
    enum err_code code = large_list(source->view, head, &search->scratch, &list, source->err);
    if (code)
        return code == ERR_COMPACTED ? ERR_OK : code;
    buf_clear(&search->extents);
    for (struct piece_cursor cursor = {.list = cursor_of(list)};
         piece_cursor_next(&cursor, &extent);)
        buf_append(&search->extents, bytes_of(&extent, sizeof extent));
    const struct piece_extent *extents = (const void *)search->extents.data;
    for (size_t i = 0; i < search->extents.size / sizeof extent && !code && !*ret; i++) {
        extent = only_content ? extents[i] : (struct piece_extent){.id = extents[i].id};
        code = search_junction(search, head->mod.main, i, ret);
        if (!code && !*ret && extent.id)
            code = search_joined(search, head->mod.main, &extent, 1, ret);
    }
    return code;
}

/* ---- one version ---- */

static enum err_code search_value(struct search *search, const struct head *head, bool *ret)
{
    const struct history_source *source = search->source;
    uint64_t hash = hash_u64(hash_u64((uint64_t)head->place.main) + (uint64_t)head->place.sub);
    struct bytes value = BYTES_EMPTY;
    enum err_code code;
    if (memo_find(search, hash, ret))
        return ERR_OK;
    if (head->list_size)
        code = search_pieces(search, head, false, ret);
    else if (!(code = index_stored(source->view, head, &search->scratch, &value, source->err)))
        *ret = has_text(search, value);
    search->work += value.size;
    /* A miss in a list may be due to an erased chunk, which search_joined keeps out of the memo. */
    if (!code && (*ret || !head->list_size))
        memo_add(search, hash, *ret);
    return code;
}

static void add_found(struct found *found, struct bytes key, const struct head *head)
{
    erasure_list_append(&found->list, buf_bytes(&found->last_key),
                        &(struct erasure_version){key, head->mod.main, head->mod.sub});
    buf_assign(&found->last_key, key);
}

static enum err_code search_version(struct search *search, struct bytes key,
                                    const struct head *head, struct bytes inline_value,
                                    bool is_current)
{
    bool is_found = false, is_in_content = true;
    enum err_code code = ERR_OK;
    arena_clear(&search->scratch);
    if (head->is_inline)
        is_found = has_text(search, inline_value);
    else if (head->list_size || head->size >= search->text.size)
        code = search_value(search, head, &is_found);
    if (!code && is_found && head->list_size && is_current && !pin_is_copy(key))
        code = search_pieces(search, head, true, &is_in_content);
    if (!code && is_found)
        add_found(is_in_content ? &search->versions : &search->unpacked, key, head);
    return code;
}

/* ---- the keys ---- */

/* Finds the first key at or after key that is in the paths. Returns false if there is none. */
static bool find_in_paths(const struct erasure_paths *paths, struct bytes key, struct bytes *ret)
{
    size_t low = 0, high = paths->interval_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        struct bytes end = paths->intervals[middle].end;
        if (end.size && bytes_compare(end, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == paths->interval_count)
        return false;
    *ret = bytes_compare(key, paths->intervals[low].first) < 0 ? paths->intervals[low].first : key;
    return true;
}

/* As find_in_paths, but among all stored keys: the copies that pins have of keys in the paths are
 * wanted too. */
static bool find_wanted(struct search *search, struct bytes key, struct bytes *ret)
{
    struct bytes pins = BYTES_LITERAL(PIN_DATA_PREFIX), next;
    struct arena *arena = &search->scratch;
    arena_clear(arena);
    if (!pin_is_copy(key)) {
        bool is_found = find_in_paths(&search->paths, key, ret);
        if (bytes_compare(key, pins) > 0 || (is_found && bytes_compare(*ret, pins) < 0))
            return is_found;
        *ret = pins;
        return true;
    }
    struct bytes marker = bytes_of(key.data, min_u64(key.size, PIN_SPACE_SIZE - 1));
    struct key_interval copies = key_interval_below(arena, marker);
    *ret = find_in_paths(&search->paths, pin_copied_key(key), &next)
               ? name_joined(arena, copies.first, next)
               : copies.end;
    return true;
}

/* The position in column k, where the versions of each key follow each other, newest first. */
struct search_walk {
    struct view_iterator *rows;
    struct buf key, next_key, row;
    struct revision last; /* the last version of key that was passed; zeros: none */
};

static void walk_seek(struct search_walk *walk, struct bytes key, struct revision revision)
{
    buf_clear(&walk->row);
    index_key_append(&walk->row, key, revision);
    view_iterator_seek(walk->rows, buf_bytes(&walk->row));
}

static void walk_seek_key(struct search_walk *walk, struct bytes key)
{
    walk_seek(walk, key, (struct revision){KV_PIN_BASE - 1, REVISION_SUB_MAX});
}

/* Searches the row at the position of walk, and moves on. */
static enum err_code take_row(struct search *search, struct search_walk *walk, bool *ret_has_ended)
{
    const struct history_source *source = search->source;
    struct bytes value, wanted;
    struct head head;
    buf_clear(&walk->next_key);
    enum err_code code =
        index_key_decode(view_iterator_key(walk->rows), view_iterator_value(walk->rows),
                         &walk->next_key, &head, &value, source->err);
    if (code)
        return code;
    struct bytes key = buf_bytes(&walk->next_key);
    search->work += ROW_BYTES + (head.is_inline ? value.size : 0);
    if (!bytes_equal(key, buf_bytes(&walk->key))) {
        *ret_has_ended = !find_wanted(search, key, &wanted);
        if (*ret_has_ended)
            return ERR_OK;
        if (!bytes_equal(key, wanted)) {
            walk_seek_key(walk, wanted);
            return ERR_OK;
        }
        buf_assign(&walk->key, key);
        walk->last = (struct revision){0};
    }
    kv_rev ended = walk->last.main;
    bool is_passed = revision_compare(head.mod, walk->last) == 0; /* by the previous page */
    bool is_too_old = head.mod.main <= search->since || (ended && ended <= source->floor);
    if (!is_passed && !is_too_old && !head.is_tombstone && !head.is_erased)
        code = search_version(search, key, &head, value, !ended);
    walk->last = head.mod;
    if (is_too_old && ended) {
        buf_append_u8(&walk->next_key, 0);
        walk_seek_key(walk, buf_bytes(&walk->next_key));
    } else {
        view_iterator_next(walk->rows);
    }
    return code;
}

/* ---- pages ---- */

static enum err_code bookmark_decode(struct search *search, struct bytes from,
                                     struct search_walk *ret)
{
    struct cursor cursor = cursor_of(from);
    buf_assign(&ret->key, cursor_take(&cursor, cursor_varint(&cursor)));
    uint64_t main = cursor_varint(&cursor), sub = cursor_varint(&cursor);
    while (!cursor.failed && cursor.rest.size) {
        uint64_t entry = cursor_le64(&cursor);
        memo_add(search, entry, entry & 1);
    }
    if (cursor.failed || main >= (uint64_t)KV_PIN_BASE || sub > REVISION_SUB_MAX)
        return err_set(search->source->err, ERR_INVALID, "the bookmark is malformed");
    ret->last = (struct revision){(kv_rev)main, (int64_t)sub};
    return ERR_OK;
}

static void bookmark_encode(const struct search *search, const struct search_walk *walk,
                            struct buf *ret)
{
    buf_append_varint(ret, walk->key.size);
    buf_append(ret, buf_bytes(&walk->key));
    buf_append_varint(ret, (uint64_t)walk->last.main);
    buf_append_varint(ret, (uint64_t)walk->last.sub);
    for (size_t i = 0; i < MEMO_SLOTS; i++)
        if (search->memo[i])
            buf_append_le64(ret, search->memo[i]);
}

/* A page ends only after a row of a wanted key, because only these rows advance the bookmark. So
 * each page makes progress. */
static enum err_code search_page(struct search *search, struct bytes bookmark,
                                 struct buf *ret_bookmark)
{
    struct search_walk walk = {.rows = view_iterator_new(search->source->view)};
    enum err_code code = bookmark.size ? bookmark_decode(search, bookmark, &walk)
                                       : erasure_paths_check(search->source, &search->paths);
    bool has_ended = false;
    if (!code)
        walk_seek(&walk, buf_bytes(&walk.key), walk.last);
    while (!code && !has_ended && !ret_bookmark->size) {
        struct revision before = walk.last;
        has_ended =
            !view_iterator_valid(walk.rows) || view_iterator_key(walk.rows).data[0] != COLUMN_KEY;
        code = has_ended ? view_iterator_status(walk.rows, search->source->err)
                         : take_row(search, &walk, &has_ended);
        if (search->work >= search->page_bytes && revision_compare(before, walk.last))
            bookmark_encode(search, &walk, ret_bookmark);
    }
    view_iterator_free(walk.rows);
    buf_release(&walk.key);
    buf_release(&walk.next_key);
    buf_release(&walk.row);
    return code;
}

static void search_release(struct search *search)
{
    struct buf *buffers[] = {&search->extents,           &search->window,
                             &search->window_bytes,      &search->versions.list,
                             &search->versions.last_key, &search->unpacked.list,
                             &search->unpacked.last_key};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++)
        buf_release(buffers[i]);
    for (size_t i = 0; i < KEPT_PIECES; i++)
        arena_release(&search->pieces[i].arena);
    arena_release(&search->scratch);
    free(search->memo);
}

enum err_code erasure_search_run(const struct history_source *source,
                                 const struct history_query *query, struct history_result *ret)
{
    struct search search = {.source = source,
                            .text = query->text,
                            .since = query->revision,
                            .page_bytes =
                                (uint64_t)(query->limit ? query->limit * ROW_BYTES : PAGE_BYTES),
                            .memo = mem_xzalloc(MEMO_SLOTS * sizeof *search.memo)};
    struct buf bookmark = {0}, encoded = {0};
    enum err_code code = erasure_paths_load(source, query, &search.paths);
    if (!code)
        code = search_page(&search, query->bookmark, &bookmark);
    erasure_page_encode(&(struct erasure_page){.versions = buf_bytes(&search.versions.list),
                                               .unpacked = buf_bytes(&search.unpacked.list),
                                               .bookmark = buf_bytes(&bookmark),
                                               .searched_bytes = search.searched},
                        &encoded);
    ret->erasure = arena_copy(source->arena, buf_bytes(&encoded));
    buf_release(&encoded);
    buf_release(&bookmark);
    search_release(&search);
    return code;
}
