/* The cursor returns keys from a buffer of rows. When that is used up, load() refills it, according
 * to what the index (spans.h) has at the position:
 *
 *     a span with rows       load_rows   uses them, and looks up only the keys that changed since
 *     a span without rows    load_span   walks the span in the view
 *     anything else          load_gap    walks up to the next span, in parts of a span's size
 *
 * What was read from the view is offered to the index, for later readers.
 *
 * The rows of a span are its live keys in order, each as:
 *
 *     size of the key (4), size of the rest (4), key, head, value if inline
 */
#include "mvcc/index/span_cursor.h"

#include <stdlib.h>

#include "mvcc/index/range.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define ROW_HEADER_SIZE 8
#define LOWEST_KEY bytes_of("\0", 1) /* no key is empty */
#define NO_END bytes_of("\0", 1)     /* as range_end */

/* ---- rows ---- */

static struct bytes row_key(struct bytes rows)
{
    return bytes_of(rows.data + ROW_HEADER_SIZE, get_le32(rows.data));
}

/* Removes the first row from rows, and returns it. */
static struct bytes row_take(struct bytes *rows)
{
    size_t size = (size_t)ROW_HEADER_SIZE + get_le32(rows->data) + get_le32(rows->data + 4);
    struct bytes row = bytes_of(rows->data, size);
    *rows = bytes_skip(*rows, size);
    return row;
}

/* Removes the rows before end from rows, and returns their number. */
static int64_t rows_skip(struct bytes *rows, struct bytes end)
{
    int64_t count = 0;
    for (; rows->size && span_is_before(row_key(*rows), end); count++)
        row_take(rows);
    return count;
}

static void row_append(struct buf *rows, const struct index_cursor *from)
{
    uint8_t head[HEAD_SIZE_MAX];
    size_t head_size = head_encode(head, &from->head);
    struct bytes value = from->head.is_inline ? from->inline_value : BYTES_EMPTY;
    buf_append_le32(rows, (uint32_t)from->key.size);
    buf_append_le32(rows, (uint32_t)(head_size + value.size));
    buf_append(rows, index_cursor_key(from));
    buf_append(rows, bytes_of(head, head_size));
    buf_append(rows, value);
}

/* Makes rows the current ones, from the position on, and moves the position to their end. */
static void rows_enter(struct span_cursor *cursor, struct blob *rows, struct bytes to)
{
    blob_unref(cursor->rows);
    cursor->rows = rows;
    cursor->unread = blob_bytes(rows);
    rows_skip(&cursor->unread, buf_bytes(&cursor->position));
    buf_assign(&cursor->position, to);
}

/* ---- walking the view ---- */

struct span_walk {
    struct bytes from;
    struct buf *to; /* lowered if the walk ends at keys_max */
    size_t keys_max;
    bool wants_rows;
    /* results */
    size_t count, steps;
    struct blob *rows;
};

static void walker_init(struct index_cursor *walker, const struct view *view, struct bytes from,
                        struct bytes to, kv_rev at)
{
    index_cursor_init(walker, view, from, to.size ? to : NO_END, at);
}

static enum err_code walk_run(struct span_cursor *cursor, struct span_walk *walk, struct err *err)
{
    struct index_cursor walker;
    struct view view = *cursor->view;
    size_t unbounded = SIZE_MAX;
    enum err_code code;
    /* The cost of the walk is measured by the budget of the view, so it needs one. */
    if (!view.steps)
        view.steps = &unbounded;
    size_t steps_before = *view.steps;
    buf_clear(&cursor->new_rows);
    walker_init(&walker, &view, walk->from, buf_bytes(walk->to), cursor->at);
    while (!(code = range_next(&walker, BYTES_EMPTY, err)) && walker.found) {
        if (walk->wants_rows)
            row_append(&cursor->new_rows, &walker);
        if (++walk->count == walk->keys_max) {
            /* The walk ends at the smallest possible key after this one. */
            buf_assign(walk->to, index_cursor_key(&walker));
            buf_append_u8(walk->to, 0);
            break;
        }
    }
    index_cursor_release(&walker);
    walk->steps = steps_before - *view.steps;
    if (!code && walk->wants_rows)
        walk->rows = blob_copy(buf_bytes(&cursor->new_rows));
    return code;
}

static void walk_offer(struct span_cursor *cursor, const struct span_walk *walk)
{
    spans_offer(cursor->spans, walk->from, buf_bytes(walk->to), cursor->at, (int64_t)walk->count,
                walk->rows);
}

static enum err_code load_span(struct span_cursor *cursor, struct err *err)
{
    struct span_place *place = &cursor->place;
    struct span_walk walk = {buf_bytes(&place->from), &place->to, SIZE_MAX, .wants_rows = true};
    enum err_code code = walk_run(cursor, &walk, err);
    if (code)
        return code;
    walk_offer(cursor, &walk);
    rows_enter(cursor, walk.rows, buf_bytes(walk.to));
    return ERR_OK;
}

/* Walks a part of what the index does not cover. With total, it only counts. The walk becomes a
 * span if it was expensive enough. A hole, which is the whole gap before a span, becomes one
 * however small it is, or each count across it would need a seek. */
static enum err_code load_gap(struct span_cursor *cursor, int64_t *total, struct err *err)
{
    const struct span_limits *limits = spans_limits(cursor->spans);
    struct span_place *place = &cursor->place;
    struct span_walk walk = {buf_bytes(&cursor->position), &place->to, limits->keys,
                             .wants_rows = !total};
    bool is_hole = place->to.size && bytes_equal(buf_bytes(&place->from), walk.from);
    if (span_is_before(cursor->end, buf_bytes(&place->to))) {
        buf_assign(&place->to, cursor->end);
        is_hole = false;
    }
    /* No rows are kept and no span is made, so there is no reason to stop early. */
    if (total && place->kind == SPAN_UNINDEXED)
        walk.keys_max = SIZE_MAX;
    enum err_code code = walk_run(cursor, &walk, err);
    if (code)
        return code;
    if (place->kind == SPAN_GAP && (is_hole || walk.steps >= limits->steps_min))
        walk_offer(cursor, &walk);
    if (total)
        *total += (int64_t)walk.count;
    rows_enter(cursor, walk.rows, buf_bytes(walk.to));
    return ERR_OK;
}

/* ---- updating the rows of a span ---- */

/* Returns the keys of span_place.changed in order. The caller frees the array. */
static struct bytes *changed_sort(struct bytes changed, size_t *ret_count)
{
    struct bytes *keys = mem_xalloc(changed.size / sizeof(uint32_t) * sizeof *keys);
    size_t count = 0;
    for (struct cursor rest = cursor_of(changed); rest.rest.size; count++)
        keys[count] = cursor_take(&rest, cursor_le32(&rest));
    qsort(keys, count, sizeof *keys, bytes_compare_items);
    *ret_count = count;
    return keys;
}

/* Copies the rows before key from old to new_rows, and drops that of key. Returns their number. */
static size_t rows_copy_before(struct buf *new_rows, struct bytes *old, struct bytes key)
{
    struct bytes all = *old;
    int64_t count = rows_skip(old, key);
    buf_append(new_rows, bytes_of(all.data, all.size - old->size));
    if (old->size && bytes_equal(row_key(*old), key))
        row_take(old);
    return (size_t)count;
}

/* Merges the rows of the place with the versions of its changed keys. */
static enum err_code rows_merge(struct span_cursor *cursor, struct span_walk *walk, struct err *err)
{
    struct index_cursor walker;
    struct bytes old = blob_bytes(cursor->place.rows);
    size_t count;
    struct bytes *keys = changed_sort(buf_bytes(&cursor->place.changed), &count);
    enum err_code code = ERR_OK;
    buf_clear(&cursor->new_rows);
    walker_init(&walker, cursor->view, walk->from, buf_bytes(walk->to), cursor->at);
    for (size_t i = 0; i < count && !code; i++) {
        if (i && bytes_equal(keys[i - 1], keys[i]))
            continue;
        walk->count += rows_copy_before(&cursor->new_rows, &old, keys[i]);
        /* The walker moves only if it is behind. If it is beyond the key, that key is deleted. */
        if (!i || (walker.found && bytes_compare(index_cursor_key(&walker), keys[i]) < 0)) {
            index_cursor_skip_to(&walker, keys[i]);
            code = range_next(&walker, BYTES_EMPTY, err);
        }
        if (!code && walker.found && bytes_equal(index_cursor_key(&walker), keys[i])) {
            row_append(&cursor->new_rows, &walker);
            walk->count++;
        }
    }
    walk->count += rows_copy_before(&cursor->new_rows, &old, BYTES_EMPTY);
    index_cursor_release(&walker);
    free(keys);
    return code;
}

static enum err_code load_rows(struct span_cursor *cursor, struct err *err)
{
    struct span_place *place = &cursor->place;
    struct span_walk walk = {
        .from = buf_bytes(&place->from), .to = &place->to, .rows = place->rows};
    if (place->changed.size) {
        enum err_code code = rows_merge(cursor, &walk, err);
        blob_unref(place->rows);
        if (code)
            return code;
        walk.rows = blob_copy(buf_bytes(&cursor->new_rows));
        walk_offer(cursor, &walk);
    }
    rows_enter(cursor, walk.rows, buf_bytes(walk.to));
    return ERR_OK;
}

/* ---- the cursor ---- */

/* Advances the position, and leaves the keys that it passed in unread, or counted in *total. */
static enum err_code load(struct span_cursor *cursor, int64_t *total, struct err *err)
{
    spans_find(cursor->spans, buf_bytes(&cursor->position), cursor->at, &cursor->place);
    if (cursor->place.kind == SPAN_ROWS)
        return load_rows(cursor, err);
    if (cursor->place.kind == SPAN_NO_ROWS)
        return load_span(cursor, err);
    return load_gap(cursor, total, err);
}

static bool has_more_spans(const struct span_cursor *cursor)
{
    return span_is_before(buf_bytes(&cursor->position), cursor->end);
}

void span_cursor_init(struct span_cursor *cursor, struct spans *spans, const struct view *view,
                      struct bytes key, struct bytes range_end, kv_rev at)
{
    CHECK(range_end.size && !view->batch && !kv_is_pin(at));
    *cursor = (struct span_cursor){.spans = spans, .view = view, .at = at};
    cursor->end = bytes_equal(range_end, NO_END) ? BYTES_EMPTY : range_end;
    buf_assign(&cursor->position, key.size ? key : LOWEST_KEY);
    spans_begin_read(spans);
}

void span_cursor_release(struct span_cursor *cursor)
{
    blob_unref(cursor->rows);
    buf_release(&cursor->position);
    buf_release(&cursor->new_rows);
    buf_release(&cursor->place.from);
    buf_release(&cursor->place.to);
    buf_release(&cursor->place.changed);
}

enum err_code span_cursor_next(struct span_cursor *cursor, struct err *err)
{
    cursor->found = false;
    while (!cursor->unread.size && has_more_spans(cursor)) {
        enum err_code code = load(cursor, NULL, err);
        if (code)
            return code;
    }
    if (!cursor->unread.size || !span_is_before(row_key(cursor->unread), cursor->end))
        return ERR_OK;
    cursor->key = row_key(cursor->unread);
    struct bytes row = row_take(&cursor->unread);
    struct cursor rest = cursor_of(bytes_skip(row, ROW_HEADER_SIZE + cursor->key.size));
    head_decode(&rest, &cursor->head);
    CHECK(!rest.failed);
    cursor->inline_value = rest.rest;
    cursor->found = true;
    return view_spend(cursor->view, 1, err);
}

enum err_code span_cursor_count(struct span_cursor *cursor, int64_t *total, struct err *err)
{
    enum err_code code = ERR_OK;
    cursor->found = false;
    while (!code) {
        *total += rows_skip(&cursor->unread, cursor->end);
        if (!has_more_spans(cursor))
            break;
        if (!spans_count(cursor->spans, &cursor->position, cursor->end, cursor->at, total))
            code = load(cursor, total, err);
    }
    return code;
}
