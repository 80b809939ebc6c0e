/* There are two passes. The first visits all keys, and collects the byte ranges that their values
 * use. The second visits all chunks, and rewrites each that is not wholly used, with zeros in the
 * rest.
 *
 * Chunks and whole values can share a value row (mvcc/FORMAT), so uses are collected by row. place
 * identifies that row.
 */
#include "mvcc/home/unused_bytes.h"

#include <stdlib.h>

#include "mvcc/index/large.h"

struct use {
    struct revision place;
    uint64_t offset, end;
};

struct sweep {
    struct view view;
    struct batch *batch;
    kv_rev revision;
    struct buf uses;    /* struct use; sorted before the chunks are visited */
    struct arena arena; /* of one key */
    struct err *err;
};

/* ---- finding the uses ---- */

static void add_use(struct sweep *sweep, struct revision place, uint64_t offset, uint64_t size)
{
    struct use use = {place, offset, offset + size};
    buf_append(&sweep->uses, bytes_of(&use, sizeof use));
}

static enum err_code add_extent(struct sweep *sweep, struct piece_extent extent)
{
    struct head head;
    if (!extent.id)
        return ERR_OK;
    enum err_code code = index_get(&sweep->view, piece_key(extent.id, &sweep->arena),
                                   sweep->revision, NULL, &head, NULL, sweep->err);
    if (code == ERR_NOT_FOUND)
        return err_set(sweep->err, ERR_CORRUPT, "the backup lacks a piece of a large file");
    if (!code)
        add_use(sweep, head.place, extent.offset, extent.size);
    return code;
}

static enum err_code add_uses(struct sweep *sweep, struct index_cursor *keys)
{
    const struct head *head = &keys->head;
    struct large_list list;
    struct piece_extent extent;
    if (head->is_inline || piece_is_key(index_cursor_key(keys)))
        return ERR_OK;
    add_use(sweep, head->place, 0, stored_size(head));
    if (!head->list_size)
        return ERR_OK;
    enum err_code code = large_list_read(&sweep->view, head, &sweep->arena, &list, sweep->err);
    /* A list that is stored as a patch also uses the whole chunk that has its base. */
    if (!code)
        code = add_extent(sweep, (struct piece_extent){.id = list.base_id, .size = list.base.size});
    for (struct piece_cursor cursor = {.list = cursor_of(list.list)};
         !code && piece_cursor_next(&cursor, &extent);)
        code = add_extent(sweep, extent);
    return code;
}

static int compare_uses(const void *left, const void *right)
{
    const struct use *a = left, *b = right;
    int order = revision_compare(a->place, b->place);
    return order ? order : (a->offset > b->offset) - (a->offset < b->offset);
}

/* ---- clearing ---- */

/* Returns the first use of the row at place, and their number. */
static const struct use *find_uses(const struct sweep *sweep, struct revision place,
                                   size_t *ret_count)
{
    const struct use *uses = (const void *)sweep->uses.data;
    size_t count = sweep->uses.size / sizeof *uses, low = 0;
    for (size_t high = count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (revision_compare(uses[middle].place, place) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_count = 0;
    while (low + *ret_count < count && revision_compare(uses[low + *ret_count].place, place) == 0)
        ++*ret_count;
    return *ret_count ? &uses[low] : NULL;
}

/* Returns true if the uses, which are sorted by offset, leave no gap in the first size bytes. */
static bool is_covered(const struct use *uses, size_t count, uint64_t size)
{
    uint64_t covered = 0;
    for (size_t i = 0; i < count && uses[i].offset <= covered; i++)
        covered = uses[i].end > covered ? uses[i].end : covered;
    return covered >= size;
}

static enum err_code write_chunk(struct sweep *sweep, const struct index_cursor *keys,
                                 struct bytes value)
{
    uint8_t row[VALUE_ROW_SIZE];
    enum err_code code = ERR_OK;
    if (keys->head.is_inline)
        code = index_put_compacted(sweep->batch, index_cursor_key(keys), &keys->head, value,
                                   sweep->err);
    else
        batch_put(sweep->batch, index_value_row(row, keys->head.place), value);
    if (!code)
        code = batch_write(sweep->batch, sweep->err);
    batch_clear(sweep->batch);
    return code;
}

static enum err_code clear_chunk(struct sweep *sweep, struct index_cursor *keys)
{
    size_t count;
    struct bytes old;
    const struct use *uses = find_uses(sweep, keys->head.place, &count);
    if (is_covered(uses, count, keys->head.size))
        return ERR_OK;
    enum err_code code = index_cursor_value(keys, &sweep->arena, &old, sweep->err);
    if (code)
        return code;
    uint8_t *kept = arena_zalloc(&sweep->arena, old.size);
    for (size_t i = 0; i < count; i++) {
        if (uses[i].end > old.size)
            return err_set(sweep->err, ERR_CORRUPT, "a piece is shorter than its extent");
        memcpy(kept + uses[i].offset, old.data + uses[i].offset, uses[i].end - uses[i].offset);
    }
    return write_chunk(sweep, keys, bytes_of(kept, old.size));
}

static enum err_code visit_prefix(struct sweep *sweep, struct bytes prefix,
                                  enum err_code (*visit)(struct sweep *, struct index_cursor *))
{
    struct index_cursor keys;
    struct buf end = {0};
    enum err_code code = ERR_OK;
    kv_prefix_end(&end, prefix);
    index_cursor_init(&keys, &sweep->view, prefix, buf_bytes(&end), sweep->revision);
    while (!code && !(code = index_cursor_next(&keys, sweep->err)) && keys.found) {
        code = visit(sweep, &keys);
        arena_clear(&sweep->arena);
    }
    index_cursor_release(&keys);
    buf_release(&end);
    return code;
}

enum err_code unused_bytes_clear(struct backend *backend, struct batch *batch, kv_rev revision,
                                 struct err *err)
{
    struct sweep sweep = {
        .view = view_open_passing(backend), .batch = batch, .revision = revision, .err = err};
    enum err_code code = visit_prefix(&sweep, BYTES_EMPTY, add_uses);
    if (sweep.uses.size)
        qsort(sweep.uses.data, sweep.uses.size / sizeof(struct use), sizeof(struct use),
              compare_uses);
    if (!code)
        code = visit_prefix(&sweep, BYTES_LITERAL(KV_PIECE_PREFIX), clear_chunk);
    view_release(&sweep.view);
    buf_release(&sweep.uses);
    arena_release(&sweep.arena);
    return code;
}
