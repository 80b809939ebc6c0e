/* Two ways through an interval. In the order of keys it is streamed: the walk ends when limit items are
 * built and one more was seen, unless the caller wants the total. Any other order needs the heads of all
 * keys: whenever twice as many as the limit are gathered they are sorted and cut, so memory holds no more
 * than that. Values are read last, of what the answer holds (sorting by value reads all of them).
 *
 * A count, and a range in the order of keys that wants the total, take keys and heads from the index of spans.
 */
#include "mvcc/index/range.h"

#include <stdlib.h>

#include "mvcc/backend/value_files.h"
#include "mvcc/backend/values.h"
#include "mvcc/index/index.h"
#include "mvcc/index/large.h"
#include "mvcc/index/names.h"
#include "mvcc/index/span_cursor.h"
#include "mvcc/index/system.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/fleet_range.h"

/* ---- reading values ---- */

/* Reads many values that have rows of their own, in the order of those rows. That is also the order
 * of the value files, and a row that is near the last one costs a few steps instead of a look-up.
 *
 * Threads and errors are as in index.h.
 */

struct value_request {
    const struct head *head; /* neither inline nor in chunks */
    struct bytes *value;     /* gets the value */
};

#define NEAR_ROWS 6                 /* so many steps cost less than a look-up */
#define STEPPED_SIZE_MAX (16 * KIB) /* beside a larger value, a look-up costs little */

static int request_compare(const void *left, const void *right)
{
    const struct value_request *a = left, *b = right;
    return revision_compare(a->head->place, b->head->place);
}

/* Estimates by the revisions whether a few steps lead from one value row to the other. */
static bool is_near(const struct head *before, const struct head *head)
{
    return head->place.main - before->place.main <= NEAR_ROWS && head->size <= STEPPED_SIZE_MAX &&
           before->size <= STEPPED_SIZE_MAX;
}

/* Returns true if iterator reaches row within a few steps. */
static bool step_to(struct backend_iterator *iterator, struct bytes row)
{
    for (int step = 0; iterator->ops->valid(iterator); step++) {
        int order = bytes_compare(iterator->ops->key(iterator), row);
        if (order >= 0 || step == NEAR_ROWS)
            return order == 0;
        iterator->ops->next(iterator);
    }
    return false;
}

/* follows: iterator is on a row shortly before that of head. */
static bool move_to(struct backend_iterator *iterator, const struct head *head, bool follows)
{
    uint8_t encoded[VALUE_ROW_SIZE];
    struct bytes row = index_value_row(encoded, head->place);
    if (follows && step_to(iterator, row))
        return true;
    iterator->ops->seek(iterator, row);
    return step_to(iterator, row);
}

/* Returns false if a value is missing or unreadable. A look-up then reports why. */
static bool read_stepping(struct backend_iterator *iterator, const struct value_request *requests,
                          size_t count, struct arena *arena)
{
    struct value_run run = {0};
    for (size_t i = 0; i < count; i++) {
        const struct head *head = requests[i].head;
        if (!move_to(iterator, head, i > 0))
            return false;
        uint8_t *to = arena_alloc(arena, head->size);
        if (!values_add_to_run(iterator, &run, to, head->size))
            return false;
        *requests[i].value = bytes_of(to, head->size);
    }
    return values_end_run(iterator, &run);
}

static enum err_code look_up(const struct view *view, const struct value_request *requests,
                             size_t count, struct arena *arena, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < count && !code; i++)
        code = index_stored(view, requests[i].head, arena, requests[i].value, err);
    return code;
}

/* Counts the first request, and those after it that are each near the one before. */
static size_t count_near(const struct value_request *requests, size_t count)
{
    size_t near = 1;
    while (near < count && is_near(requests[near - 1].head, requests[near].head))
        near++;
    return near;
}

/* Reorders requests. The values are in arena. view has no batch. */
static enum err_code value_reader_run(const struct view *view, struct value_request *requests,
                               size_t count, struct arena *arena, struct err *err)
{
    struct backend_iterator *iterator = NULL;
    enum err_code code = ERR_OK;
    CHECK(!view->batch);
    if (count)
        qsort(requests, count, sizeof *requests, request_compare);
    while (count && !code) {
        size_t near = count_near(requests, count);
        if (near > 1 && !iterator)
            iterator = view->backend->ops->iterator_new(view->backend, view->snapshot);
        if (near > 1 && read_stepping(iterator, requests, near, arena))
            code = view_spend(view, VIEW_SEEK_STEPS + near, err);
        else
            code = look_up(view, requests, near, arena, err);
        requests += near;
        count -= near;
    }
    if (iterator)
        iterator->ops->free(iterator);
    return code;
}

/* ---- ranges ---- */

#define GATHER_MIN 64                   /* items gathered before they are cut: it would be too often */

struct gathered {
    struct kv_item item;
    struct head head;
};

struct gather {
    const struct view *view;
    const struct kv_range *range;
    struct arena *arena;                /* the answer's */
    struct arena own[2];                /* under a limit: what is gathered, and a place to cut it to */
    struct gathered *items;
    size_t count, capacity;
    int64_t total;
    bool more;
};

enum err_code range_check_revision(kv_rev revision, kv_rev floor, kv_rev newest, struct err *err)
{
    if (revision == 0)
        return ERR_OK;
    if (revision > newest - MUTANT(NEWEST_IS_FUTURE))
        return err_set(err, ERR_FUTURE, "mvcc: required revision is a future revision");
    if (revision < floor || revision < 0)
        return kv_refuse_compacted(err);
    return ERR_OK;
}

enum err_code range_next(struct index_cursor *cursor, struct bytes range_key, struct err *err)
{
    enum err_code code = index_cursor_next(cursor, err);
    if (code || !cursor->found || system_is_visible(range_key, index_cursor_key(cursor)))
        return code;
    index_cursor_skip_to(cursor, system_is_inside(range_key) ? BYTES_LITERAL(KV_FLEET_END) : BYTES_LITERAL(KV_SYSTEM_END));
    return index_cursor_next(cursor, err);
}

void range_item(struct kv_item *ret, struct bytes key, const struct head *head, bool want_times)
{
    *ret = (struct kv_item){.key = key,
                            .create_revision = head->create_revision,
                            .mod_revision = head->mod.main,
                            .version = head->version,
                            .lease = head->lease,
                            .size = head->size,
                            .is_in_pieces = head->list_size > 0};
    if (want_times) {
        ret->create_time = head->create_time;
        ret->mod_time = head->mod_time;
    }
}

static bool wants_values(const struct kv_range *range)
{
    return !range->keys_only && !range->count_only && !range->sizes_only;
}

static bool passes(const struct kv_range *range, const struct head *head)
{
    kv_rev mod = head->mod.main, create = head->create_revision;
    if (range->min_mod_revision && mod < range->min_mod_revision)
        return false;
    if (range->max_mod_revision && mod > range->max_mod_revision)
        return false;
    if (range->min_create_revision && create < range->min_create_revision)
        return false;
    return !range->max_create_revision || create <= range->max_create_revision;
}

static bool is_by_value(const struct kv_range *range)
{
    return range->sort_target == KV_SORT_VALUE;
}

bool range_has_filter(const struct kv_range *range)
{
    return range->min_mod_revision || range->max_mod_revision || range->min_create_revision ||
           range->max_create_revision;
}

/* A target without an order sorts what the first keys are, one more than the limit: so does etcd,
 * which reads everything for an order or a filter alone. */
static bool is_cut_first(const struct kv_range *range)
{
    return range->limit > 0 && range->sort_order == KV_SORT_NONE && !range_has_filter(range);
}

bool range_is_in_key_order(const struct kv_range *range)
{
    return range->sort_target == KV_SORT_KEY && range->sort_order != KV_SORT_DESCEND;
}

/* ---- sorting ---- */

static int number_compare(int64_t a, int64_t b)
{
    return a < b ? -1 : a > b;
}

static int item_compare(enum kv_sort_target target, const struct kv_item *a,
                        const struct kv_item *b)
{
    switch (target) {
    case KV_SORT_VERSION:
        return number_compare(a->version, b->version);
    case KV_SORT_CREATE:
        return number_compare(a->create_revision, b->create_revision);
    case KV_SORT_MOD:
        return number_compare(a->mod_revision, b->mod_revision);
    case KV_SORT_VALUE:
        return bytes_compare(a->value, b->value);
    case KV_SORT_KEY:
        break;
    }
    return bytes_compare(a->key, b->key);
}

/* Equal ones stay in the order of their keys. */
static int gathered_compare(const void *left, const void *right, void *context)
{
    const struct kv_range *range = context;
    const struct kv_item *a = &((const struct gathered *)left)->item;
    const struct kv_item *b = &((const struct gathered *)right)->item;
    int order = item_compare(range->sort_target, a, b);
    if (range->sort_order == KV_SORT_DESCEND)
        order = -order;
    return order ? order : bytes_compare(a->key, b->key);
}

/* ---- gathering ---- */

static bool is_full(const struct gather *gather)
{
    size_t size_max = gather->range->size_max;
    if (size_max && gather->count && gather->arena->taken + gather->count * sizeof(struct kv_item) >= size_max)
        return true;
    return gather->range->limit > 0 && gather->count >= (size_t)gather->range->limit;
}

/* Reads a value that stands in pieces, as kv_range.want_lists says. Other writes would wait for a txn that reads it. */
static enum err_code gather_large(const struct gather *gather, struct gathered *one, struct arena *arena, struct err *err)
{
    const struct head *head = &one->head;
    if (gather->range->want_lists)
        return large_list(gather->view, head, arena, &one->item.value, err);
    if (gather->range->range_end.size || gather->view->batch)
        return large_read_or_mark(gather->view, head, arena, &one->item.value, err);
    if (head->size > VALUE_BY_NAME_MAX)
        return err_set(err, ERR_TOO_BIG, "the value has more than %llu MiB; read it from a mount", VALUE_BY_NAME_MAX / MIB);
    return large_read(gather->view, head, head->size, arena, &one->item.value, err);
}

static struct gathered *gather_head(struct gather *gather, struct bytes key, const struct head *head, struct arena *arena)
{
    if (gather->count == gather->capacity) {
        gather->capacity = gather->capacity ? gather->capacity * 2 : 16;
        gather->items = mem_xrealloc(gather->items, gather->capacity * sizeof(*gather->items));
    }
    struct gathered *one = &gather->items[gather->count++];
    one->head = *head;
    range_item(&one->item, arena_copy(arena, key), head, gather->range->want_times);
    return one;
}

static enum err_code gather_add(struct gather *gather, struct index_cursor *cursor, bool with_value,
                                struct arena *arena, struct err *err)
{
    struct gathered *one = gather_head(gather, index_cursor_key(cursor), &cursor->head, arena);
    if (with_value && one->head.list_size)
        return gather_large(gather, one, arena, err);
    return with_value ? index_cursor_value(cursor, arena, &one->item.value, err) : ERR_OK;
}

/* Moves behind all keys that share the name of the one under the cursor, if any do. */
static void skip_name(const struct kv_range *range, struct index_cursor *cursor)
{
    struct bytes key = index_cursor_key(cursor);
    if (!range->one_of_name || key.size <= range->name_place)
        return;
    struct bytes rest = bytes_skip(key, range->name_place);
    const uint8_t *slash = memchr(rest.data, '/', rest.size);
    if (!slash)
        return;
    struct buf behind = {0};
    buf_append(&behind, bytes_of(key.data, (size_t)(slash - key.data)));
    buf_append_u8(&behind, '/' + 1);
    index_cursor_skip_to(cursor, buf_bytes(&behind));
    buf_release(&behind);
}

static void skip_past(struct index_cursor *cursor, struct bytes key)
{
    struct buf next = {0};
    buf_append(&next, key);
    buf_append_u8(&next, 0);
    index_cursor_skip_to(cursor, buf_bytes(&next));
    buf_release(&next);
}

static enum err_code stream(struct gather *gather, struct index_cursor *cursor, struct err *err)
{
    const struct kv_range *range = gather->range;
    for (;;) {
        enum err_code code = range_next(cursor, range->key, err);
        if (code || !cursor->found)
            return code;
        gather->total++;
        if (!range->count_only && passes(range, &cursor->head)) {
            gather->more = is_full(gather);
            if (!gather->more)
                code = gather_add(gather, cursor, wants_values(range), gather->arena, err);
            if (code || (gather->more && range->any_total))
                return code;
        }
        skip_name(range, cursor);
    }
}

static void gather_sort(struct gather *gather)
{
    if (gather->count)
        qsort_r(gather->items, gather->count, sizeof(*gather->items), gathered_compare,
                (void *)(uintptr_t)gather->range);
}

/* Sorts, keeps the first of them up to the limit, and frees what the others held. */
static void gather_cut(struct gather *gather)
{
    struct arena *from = &gather->own[0], *to = &gather->own[1];
    gather_sort(gather);
    gather->more = true;
    gather->count = (size_t)gather->range->limit;
    for (size_t i = 0; i < gather->count; i++) {
        struct kv_item *item = &gather->items[i].item;
        item->key = arena_copy(to, item->key);
        item->value = arena_copy(to, item->value);
    }
    arena_clear(from);
    struct arena cleared = *from;
    *from = *to;
    *to = cleared;
}

static bool is_to_cut(const struct gather *gather)
{
    return is_full(gather) && gather->count >= GATHER_MIN &&
           gather->count / 2 >= (size_t)gather->range->limit;
}

static enum err_code gather_all(struct gather *gather, struct index_cursor *cursor, struct err *err)
{
    const struct kv_range *range = gather->range;
    struct arena *arena = range->limit > 0 ? &gather->own[0] : gather->arena;
    for (;;) {
        enum err_code code = range_next(cursor, range->key, err);
        if (code || !cursor->found)
            return code;
        gather->total++;
        if (range->count_only || !passes(range, &cursor->head) ||
            (is_cut_first(range) && gather->count > (size_t)range->limit))
            continue;
        if (is_to_cut(gather) && !is_cut_first(range))
            gather_cut(gather);
        code = gather_add(gather, cursor, is_by_value(range), arena, err);
        if (code)
            return code;
    }
}

/* Reads the value of an item, or takes the one that it was sorted by. */
static enum err_code value_finish(const struct gather *gather, struct gathered *one,
                                  struct err *err)
{
    struct kv_item *item = &one->item;
    if (!wants_values(gather->range))
        item->value = BYTES_EMPTY;
    else if (!is_by_value(gather->range) && one->head.list_size)
        return gather_large(gather, one, gather->arena, err);
    else if (!is_by_value(gather->range))
        return index_value(gather->view, item->key, &one->head, gather->arena, &item->value, err);
    else if (gather->range->limit > 0)
        item->value = arena_copy(gather->arena, item->value);
    return ERR_OK;
}

static enum err_code gather_finish(struct gather *gather, struct err *err)
{
    enum err_code code = ERR_OK;
    gather_sort(gather);
    if (is_full(gather) && gather->count > (size_t)gather->range->limit) {
        gather->more = true;
        gather->count = (size_t)gather->range->limit;
    }
    for (size_t i = 0; i < gather->count && !code; i++) {
        struct gathered *one = &gather->items[i];
        if (gather->range->limit > 0)
            one->item.key = arena_copy(gather->arena, one->item.key);
        code = value_finish(gather, one, err);
    }
    return code;
}

static void answer(const struct gather *gather, struct kv_range_result *ret)
{
    *ret = (struct kv_range_result){
        .total = gather->total, .more = gather->more, .count = gather->count};
    ret->items = ARENA_NEW_ARRAY(gather->arena, struct kv_item, gather->count);
    for (size_t i = 0; i < gather->count; i++)
        ret->items[i] = gather->items[i].item;
}

enum err_code range_read(const struct view *view, const struct kv_range *range, kv_rev at,
                         struct arena *arena, struct kv_range_result *ret, struct err *err)
{
    struct gather gather = {.view = view, .range = range, .arena = arena};
    struct index_cursor cursor;
    index_cursor_init(&cursor, view, range->key, range->range_end, at);
    if (range->after.size)
        skip_past(&cursor, range->after);
    enum err_code code = range_is_in_key_order(range) ? stream(&gather, &cursor, err)
                                                      : gather_all(&gather, &cursor, err);
    index_cursor_release(&cursor);
    if (!code && !range_is_in_key_order(range))
        code = gather_finish(&gather, err);
    if (!code)
        answer(&gather, ret);
    free(gather.items);
    arena_release(&gather.own[0]);
    arena_release(&gather.own[1]);
    return code;
}

/* Each save of a mount asks for the head that it has just written. The batch has that without a seek. */
enum err_code range_read_newest(const struct view *view, const struct kv_range *range, kv_rev at, struct arena *arena,
                                struct kv_range_result *ret, struct err *err)
{
    if (!range->sizes_only || range->count_only || range->range_end.size || range_has_filter(range) || !names_covers(range->key))
        return range_read(view, range, at, arena, ret, err);
    struct head head;
    enum err_code code = index_head(view->batch, range->key, &head, err);
    *ret = (struct kv_range_result){.items = ARENA_NEW(arena, struct kv_item), .count = !code, .total = !code};
    if (!code)
        range_item(ret->items, arena_copy(arena, range->key), &head, range->want_times);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* ---- with the index of spans ---- */

/* A reader that needs no total scans once, and would only displace what others read again. */
static bool is_for_index(const struct kv_range *range, kv_rev at)
{
    return range->range_end.size && (range_is_in_key_order(range) || range->count_only) && !range->any_total &&
           !range->one_of_name && !range->even_compacted && !kv_is_pin(at) && !system_is_inside(range->key);
}

/* Gathers the items with their inline values, and counts the rest. */
static enum err_code stream_spans(struct gather *gather, struct span_cursor *cursor, struct err *err)
{
    const struct kv_range *range = gather->range;
    while (!range->count_only && !gather->more) {
        enum err_code code = span_cursor_next(cursor, err);
        if (code || !cursor->found)
            return code;
        gather->total++;
        if (!passes(range, &cursor->head))
            continue;
        gather->more = is_full(gather);
        if (gather->more)
            break;
        struct gathered *one = gather_head(gather, cursor->key, &cursor->head, gather->arena);
        if (wants_values(range) && one->head.is_inline)
            one->item.value = arena_copy(gather->arena, cursor->inline_value);
    }
    return span_cursor_count(cursor, &gather->total, err);
}

/* Returns BUSY before any value is read in vain, if the steps of the view do not suffice for all. */
static enum err_code values_check_steps(const struct gather *gather, struct err *err)
{
    struct view trial = *gather->view;
    if (!trial.steps)
        return ERR_OK;
    size_t left = *trial.steps, steps = 0;
    for (size_t i = 0; i < gather->count; i++)
        if (!gather->items[i].head.is_inline)
            steps += VIEW_SEEK_STEPS + stored_size(&gather->items[i].head) / VIEW_STEP_BYTES;
    trial.steps = &left;
    return view_spend(&trial, steps, err);
}

static enum err_code values_read(const struct gather *gather, struct err *err)
{
    enum err_code code = values_check_steps(gather, err);
    struct value_request *requests = mem_xalloc(gather->count * sizeof *requests);
    size_t count = 0;
    for (size_t i = 0; i < gather->count && !code; i++) {
        struct gathered *one = &gather->items[i];
        if (one->head.list_size)
            code = gather_large(gather, one, gather->arena, err);
        else if (!one->head.is_inline)
            requests[count++] = (struct value_request){&one->head, &one->item.value};
    }
    if (!code)
        code = value_reader_run(gather->view, requests, count, gather->arena, err);
    free(requests);
    return code;
}

enum err_code range_read_indexed(struct spans *spans, const struct view *view, const struct kv_range *range, kv_rev at,
                                 struct arena *arena, struct kv_range_result *ret, struct err *err)
{
    struct gather gather = {.view = view, .range = range, .arena = arena};
    struct span_cursor cursor;
    if (!spans || !is_for_index(range, at))
        return range_read(view, range, at, arena, ret, err);
    span_cursor_init(&cursor, spans, view, range->key, range->range_end, at);
    enum err_code code = stream_spans(&gather, &cursor, err);
    span_cursor_release(&cursor);
    if (!code && wants_values(range))
        code = values_read(&gather, err);
    if (!code)
        answer(&gather, ret);
    free(gather.items);
    return code;
}
