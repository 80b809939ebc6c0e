#include "mvcc/index/spans.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/kv.h"

/* ---- recent changes ---- */

/* The most recent changes of users' keys, in a ring of fixed size. A reader that has walked a
 * snapshot finds here what was changed after it (spans.h). It has no lock of its own.
 */

struct recent_change {
    struct bytes key;
    kv_rev revision;
    int delta; /* of the number of live keys: 1, 0 or -1 */
};

/* Changes are numbered from 0; the ring has those in [first, end). */
struct recent {
    kv_rev since; /* it has every change after this revision */
    uint64_t first, end;
    /* private */
    struct recent_slot *slots;
    uint8_t *keys;
    size_t slot_count, keys_size;
    uint64_t keys_end; /* the end of the newest key; only increases, and is used modulo keys_size */
};

#define KEY_BYTES_PER_SLOT 64

struct recent_slot {
    kv_rev revision;
    uint64_t key_start; /* modulo keys_size; a key does not wrap around */
    uint32_t key_size;
    int32_t delta;
};

/* Begins after revision, with room for count changes and 64 bytes of key for each. */
static void recent_init(struct recent *recent, kv_rev revision, size_t count)
{
    *recent = (struct recent){
        .since = revision, .slot_count = count, .keys_size = count * KEY_BYTES_PER_SLOT};
    recent->slots = mem_xalloc(count * sizeof *recent->slots);
    recent->keys = mem_xalloc(recent->keys_size);
}

static void recent_release(struct recent *recent)
{
    free(recent->slots);
    free(recent->keys);
}

static struct recent_slot *slot_at(const struct recent *recent, uint64_t number)
{
    return &recent->slots[number % recent->slot_count];
}

/* Returns true if the next change, whose key ends at keys_end, overwrites the oldest one. */
static bool overwrites_oldest(const struct recent *recent)
{
    return recent->end - recent->first == recent->slot_count ||
           recent->keys_end - slot_at(recent, recent->first)->key_start > recent->keys_size;
}

/* Copies change, and forgets the oldest ones as needed. Revisions do not decrease. */
static void recent_add(struct recent *recent, const struct recent_change *change)
{
    size_t size = change->key.size, offset = recent->keys_end % recent->keys_size;
    /* The key can never fit. The ring is emptied, since it must have all changes after "since". */
    if (size > recent->keys_size) {
        recent->first = recent->end;
        recent->since = change->revision;
        return;
    }
    /* A key must be contiguous, so the rest of the buffer is skipped if it is too short. */
    if (size > recent->keys_size - offset) {
        recent->keys_end += recent->keys_size - offset;
        offset = 0;
    }
    recent->keys_end += size;
    while (recent->first < recent->end && overwrites_oldest(recent))
        recent->since = slot_at(recent, recent->first++)->revision;
    if (size)
        memcpy(recent->keys + offset, change->key.data, size);
    *slot_at(recent, recent->end++) = (struct recent_slot){
        change->revision, recent->keys_end - size, (uint32_t)size, change->delta};
}

/* Returns the number of the first change after revision; end if there is none. */
static uint64_t recent_after(const struct recent *recent, kv_rev revision)
{
    uint64_t low = recent->first, high = recent->end;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (slot_at(recent, middle)->revision > revision)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

/* The key is valid until the next recent_add. */
static struct recent_change recent_get(const struct recent *recent, uint64_t number)
{
    CHECK(number >= recent->first && number < recent->end);
    const struct recent_slot *slot = slot_at(recent, number);
    struct bytes key = bytes_of(recent->keys + slot->key_start % recent->keys_size, slot->key_size);
    return (struct recent_change){key, slot->revision, slot->delta};
}

/* ---- spans ---- */

#define HISTORY_MAX 32     /* creations and deletions that a span can undo */
#define CHANGED_MAX 32     /* after more changes, a new walk costs less than their look-ups */
#define GROWTH_MAX 4       /* times span_limits.keys */
#define COUNT_AT_ONCE 1024 /* spans; the writer may be waiting for the lock */
#define SWEEP_READS 1024   /* a full index drops the spans that so many reads have not used */

struct span {
    struct bytes from, to; /* in keys */
    int64_t count;         /* of live keys, after the last change */
    kv_rev last_change;    /* no change is later */
    kv_rev since;          /* history has all creations and deletions after it */
    uint64_t last_read;
    unsigned history_count, changed_count;

    struct blob *rows;
    kv_rev rows_since;  /* they are valid from here on, except for the changed keys */
    struct buf changed; /* for each: revision (8), size (4), key */
    struct list link;   /* in spans.with_rows */

    kv_rev history[HISTORY_MAX]; /* oldest first; negative for a deletion */
    uint8_t keys[];
};

struct spans {
    struct span_limits limits;
    _Atomic uint64_t reads;
    pthread_mutex_t lock; /* of all that follows */
    struct span **sorted;
    size_t count, capacity;
    struct list with_rows; /* least recently used first */
    size_t spans_bytes, rows_bytes;
    uint64_t last_sweep; /* in reads */
    struct recent recent;
};

/* ---- rows ---- */

static void rows_drop(struct spans *spans, struct span *span)
{
    if (!span->rows)
        return;
    spans->rows_bytes -= span->rows->size + span->changed.capacity;
    list_remove(&span->link);
    blob_unref(span->rows);
    buf_release(&span->changed);
    span->rows = NULL;
    span->changed_count = 0;
}

static void rows_evict(struct spans *spans)
{
    while (spans->rows_bytes > spans->limits.rows_bytes)
        rows_drop(spans, container_of(spans->with_rows.next, struct span, link));
}

static void rows_set(struct spans *spans, struct span *span, struct blob *rows, kv_rev at)
{
    rows_drop(spans, span);
    span->rows = blob_ref(rows);
    span->rows_since = span->last_change < at ? span->last_change : at;
    spans->rows_bytes += rows->size;
    list_push_back(&spans->with_rows, &span->link);
}

static void rows_note(struct spans *spans, struct span *span, const struct recent_change *change)
{
    if (span->changed_count == CHANGED_MAX)
        rows_drop(spans, span);
    if (!span->rows)
        return;
    spans->rows_bytes -= span->changed.capacity;
    buf_append_le64(&span->changed, (uint64_t)change->revision);
    buf_append_le32(&span->changed, (uint32_t)change->key.size);
    buf_append(&span->changed, change->key);
    spans->rows_bytes += span->changed.capacity;
    span->changed_count++;
}

static void rows_lend(struct spans *spans, struct span *span, kv_rev at, struct span_place *place)
{
    struct cursor changed = cursor_of(buf_bytes(&span->changed));
    while (changed.rest.size && (kv_rev)cursor_le64(&changed) <= at) {
        uint32_t size = cursor_le32(&changed);
        buf_append_le32(&place->changed, size);
        buf_append(&place->changed, cursor_take(&changed, size));
    }
    place->rows = blob_ref(span->rows);
    list_remove(&span->link);
    list_push_back(&spans->with_rows, &span->link);
}

/* ---- counts ---- */

static void count_note(struct span *span, const struct recent_change *change)
{
    span->last_change = change->revision;
    if (!change->delta)
        return;
    if (span->history_count == HISTORY_MAX) {
        span->since = llabs(span->history[0]);
        memmove(span->history, span->history + 1, --span->history_count * sizeof *span->history);
    }
    span->history[span->history_count++] = change->revision * change->delta;
    span->count += change->delta;
    CHECK(span->count >= 0);
}

static int64_t count_at(const struct span *span, kv_rev at)
{
    int64_t count = span->count;
    if (span->last_change <= at)
        return count;
    for (unsigned i = span->history_count; i > 0 && llabs(span->history[i - 1]) > at; i--)
        count -= span->history[i - 1] > 0 ? 1 : -1;
    return count;
}

/* ---- the sorted array ---- */

/* Returns the index of the first span that ends after key. */
static size_t search(const struct spans *spans, struct bytes key)
{
    size_t low = 0, high = spans->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (span_is_before(key, spans->sorted[middle]->to))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

static struct span *span_at(const struct spans *spans, size_t index)
{
    return index < spans->count ? spans->sorted[index] : NULL;
}

static bool span_contains(const struct span *span, struct bytes key)
{
    return span && bytes_compare(span->from, key) <= 0 && span_is_before(key, span->to);
}

static size_t span_bytes(struct bytes from, struct bytes to)
{
    return sizeof(struct span) + 2 * sizeof(struct span *) + from.size + to.size;
}

static void span_free(struct spans *spans, struct span *span)
{
    rows_drop(spans, span);
    spans->spans_bytes -= span_bytes(span->from, span->to);
    free(span);
}

static struct span *span_insert(struct spans *spans, size_t index, struct bytes from,
                                struct bytes to)
{
    struct span *span = mem_xzalloc(sizeof *span + from.size + to.size);
    span->from = bytes_of(memcpy(span->keys, from.data, from.size), from.size);
    span->to = bytes_of(span->keys + from.size, to.size);
    if (to.size)
        memcpy(span->keys + from.size, to.data, to.size);
    if (spans->count == spans->capacity) {
        spans->capacity = spans->capacity ? 2 * spans->capacity : 16;
        spans->sorted = mem_xrealloc(spans->sorted, spans->capacity * sizeof(struct span *));
    }
    memmove(spans->sorted + index + 1, spans->sorted + index,
            (spans->count++ - index) * sizeof(struct span *));
    spans->sorted[index] = span;
    spans->spans_bytes += span_bytes(from, to);
    return span;
}

/* Keeps the bounds after a span has changed. One that has grown too much becomes a gap, which the
 * next reader divides into new spans. */
static void span_settle(struct spans *spans, size_t index)
{
    if ((size_t)spans->sorted[index]->count > GROWTH_MAX * spans->limits.keys) {
        span_free(spans, spans->sorted[index]);
        memmove(spans->sorted + index, spans->sorted + index + 1,
                (--spans->count - index) * sizeof(struct span *));
    }
    rows_evict(spans);
}

/* Drops the spans that are empty, or that were not read since the last sweep. */
static void sweep(struct spans *spans)
{
    size_t kept = 0;
    for (size_t i = 0; i < spans->count; i++) {
        struct span *span = spans->sorted[i];
        if (span->count && span->last_read > spans->last_sweep)
            spans->sorted[kept++] = span;
        else
            span_free(spans, span);
    }
    spans->count = kept;
    spans->last_sweep = spans->reads;
}

static bool is_full(const struct spans *spans)
{
    return spans->spans_bytes >= spans->limits.spans_bytes;
}

/* ---- life ---- */

struct spans *spans_new(kv_rev revision, struct span_limits limits)
{
    struct spans *spans = mem_xzalloc(sizeof *spans);
    spans->limits = limits;
    pthread_mutex_init(&spans->lock, NULL);
    list_init(&spans->with_rows);
    recent_init(&spans->recent, revision, limits.recent_count);
    return spans;
}

void spans_free(struct spans *spans)
{
    if (!spans)
        return;
    for (size_t i = 0; i < spans->count; i++)
        span_free(spans, spans->sorted[i]);
    CHECK(spans->spans_bytes == 0 && spans->rows_bytes == 0);
    free(spans->sorted);
    recent_release(&spans->recent);
    pthread_mutex_destroy(&spans->lock);
    free(spans);
}

const struct span_limits *spans_limits(const struct spans *spans)
{
    return &spans->limits;
}

size_t spans_memory(struct spans *spans)
{
    pthread_mutex_lock(&spans->lock);
    size_t bytes = spans->spans_bytes + spans->rows_bytes;
    pthread_mutex_unlock(&spans->lock);
    return bytes;
}

/* ---- the writer ---- */

void spans_note(struct spans *spans, struct bytes key, kv_rev revision, int delta)
{
    struct recent_change change = {key, revision, delta};
    if (!spans)
        return;
    pthread_mutex_lock(&spans->lock);
    recent_add(&spans->recent, &change);
    size_t index = search(spans, key);
    struct span *span = span_at(spans, index);
    if (span_contains(span, key)) {
        count_note(span, &change);
        rows_note(spans, span, &change);
        span_settle(spans, index);
    }
    pthread_mutex_unlock(&spans->lock);
}

/* ---- readers ---- */

void spans_begin_read(struct spans *spans)
{
    spans->reads++;
}

static bool takes_span(const struct spans *spans, kv_rev at)
{
    return at >= spans->recent.since && !is_full(spans);
}

/* Rows are not replaced by older ones, and the changes after them must be known. */
static bool takes_rows(const struct spans *spans, const struct span *span, kv_rev at)
{
    return at >= (span->rows ? span->rows_since : span->since) &&
           (at >= span->last_change || at >= spans->recent.since);
}

static void place_in_span(struct spans *spans, struct span *span, kv_rev at,
                          struct span_place *place)
{
    span->last_read = spans->reads;
    buf_assign(&place->from, span->from);
    buf_assign(&place->to, span->to);
    if (span->rows && at >= span->rows_since) {
        place->kind = SPAN_ROWS;
        rows_lend(spans, span, at, place);
    } else {
        place->kind = takes_rows(spans, span, at) ? SPAN_NO_ROWS : SPAN_UNINDEXED;
    }
}

static void place_in_gap(const struct spans *spans, size_t index, kv_rev at,
                         struct span_place *place)
{
    place->kind = takes_span(spans, at) ? SPAN_GAP : SPAN_UNINDEXED;
    buf_assign(&place->from, index ? spans->sorted[index - 1]->to : BYTES_EMPTY);
    buf_assign(&place->to, index < spans->count ? spans->sorted[index]->from : BYTES_EMPTY);
}

void spans_find(struct spans *spans, struct bytes key, kv_rev at, struct span_place *place)
{
    place->rows = NULL;
    buf_clear(&place->changed);
    pthread_mutex_lock(&spans->lock);
    if (is_full(spans) && spans->reads - spans->last_sweep >= SWEEP_READS)
        sweep(spans);
    size_t index = search(spans, key);
    if (span_contains(span_at(spans, index), key))
        place_in_span(spans, spans->sorted[index], at, place);
    else
        place_in_gap(spans, index, at, place);
    pthread_mutex_unlock(&spans->lock);
}

bool spans_count(struct spans *spans, struct buf *from, struct bytes to, kv_rev at, int64_t *total)
{
    struct bytes position = buf_bytes(from);
    uint64_t read = spans->reads;
    pthread_mutex_lock(&spans->lock);
    size_t first = search(spans, position), index = first;
    size_t end = to.size ? search(spans, to) : spans->count;
    for (; index < end && index - first < COUNT_AT_ONCE; index++) {
        struct span *span = spans->sorted[index];
        if (at < span->since || !bytes_equal(span->from, position))
            break;
        *total += count_at(span, at);
        span->last_read = read;
        position = span->to;
    }
    if (index > first)
        buf_assign(from, position);
    pthread_mutex_unlock(&spans->lock);
    return index > first;
}

/* Applies the changes after revision at to the rows of span, and to its count if that is new. */
static void replay(struct spans *spans, struct span *span, kv_rev at, bool is_new)
{
    const struct recent *recent = &spans->recent;
    if (!is_new && at >= span->last_change)
        return;
    CHECK(at >= recent->since);
    for (uint64_t number = recent_after(recent, at); number < recent->end; number++) {
        struct recent_change change = recent_get(recent, number);
        if (!span_contains(span, change.key))
            continue;
        if (is_new)
            count_note(span, &change);
        rows_note(spans, span, &change);
    }
}

void spans_offer(struct spans *spans, struct bytes from, struct bytes to, kv_rev at, int64_t count,
                 struct blob *rows)
{
    CHECK(span_is_before(from, to));
    pthread_mutex_lock(&spans->lock);
    size_t index = search(spans, from);
    struct span *span = span_at(spans, index);
    bool is_gap = !span || !span_is_before(span->from, to);
    bool is_same = !is_gap && bytes_equal(span->from, from) && bytes_equal(span->to, to);
    /* A walk becomes a new span only if it lies wholly in a gap, and gives its rows only to a span
     * with exactly its bounds. Any other offer is ignored. */
    if (is_gap ? takes_span(spans, at) : is_same && rows && takes_rows(spans, span, at)) {
        if (is_gap) {
            span = span_insert(spans, index, from, to);
            span->count = count;
            span->since = span->last_change = at;
            span->last_read = spans->reads;
        }
        if (rows)
            rows_set(spans, span, rows, at);
        replay(spans, span, at, is_gap);
        span_settle(spans, index);
    }
    pthread_mutex_unlock(&spans->lock);
}
