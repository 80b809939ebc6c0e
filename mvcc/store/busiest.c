#include "mvcc/store/busiest.h"

#include <stdlib.h>

#include "mvcc/index/changes.h"
#include "mvcc/index/index.h"
#include "mvcc/store/store_internal.h"

#define REVISIONS_BACK 256
#define CHANGES_MAX 1024

struct sampled_put {
    struct bytes key;
    uint64_t bytes;
};

struct sample {
    struct arena arena;
    struct sampled_put puts[CHANGES_MAX];
    size_t count;
};

/* An unreadable row only makes the sample smaller. Keys that still have their first version have
 * added nothing to the history. */
static void take_sample(struct store *store, struct sample *sample)
{
    kv_rev floor = store->floor, newest = store_revision(store), first = newest - REVISIONS_BACK;
    struct view view = view_open(store->backend);
    struct change_cursor cursor;
    struct change_row row;
    struct head head, now;
    struct err ignored;
    change_cursor_init(&cursor, &view, (struct revision){first > floor ? first : floor, 0});
    for (size_t i = 0; i < CHANGES_MAX; i++) {
        if (change_cursor_next(&cursor, &sample->arena, &row, &ignored))
            break;
        if (bytes_starts_with(row.key, BYTES_LITERAL(KV_SYSTEM_PREFIX)) ||
            index_newest(&view, row.key, row.revision.main, &head, &ignored) ||
            index_newest(&view, row.key, newest, &now, &ignored) || head.is_tombstone)
            continue;
        /* The put has replaced a version, or has been replaced or deleted since. */
        if (head.version > 1 || now.mod.main != head.mod.main)
            sample->puts[sample->count++] = (struct sampled_put){row.key, row.key.size + head.size};
    }
    change_cursor_release(&cursor);
    view_release(&view);
}

static int by_key(const void *left, const void *right)
{
    return bytes_compare(((const struct sampled_put *)left)->key,
                         ((const struct sampled_put *)right)->key);
}

static uint64_t bytes_below(const struct sample *sample, struct bytes prefix)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < sample->count; i++)
        sum += bytes_starts_with(sample->puts[i].key, prefix) ? sample->puts[i].bytes : 0;
    return sum;
}

/* Sorts the puts by key, and finds the median by bytes. A prefix with more than half of the bytes
 * must contain that key, so only its prefixes are tried, the longest first. */
static struct bytes find_majority(struct sample *sample)
{
    uint64_t half = bytes_below(sample, BYTES_EMPTY) / 2, sum = 0;
    struct bytes median = BYTES_EMPTY;
    qsort(sample->puts, sample->count, sizeof *sample->puts, by_key);
    for (size_t i = 0; i < sample->count && sum <= half; i++) {
        median = sample->puts[i].key;
        sum += sample->puts[i].bytes;
    }
    for (size_t size = median.size; size > 1; size--)
        if (median.data[size - 1] == '/' && bytes_below(sample, bytes_of(median.data, size)) > half)
            return bytes_of(median.data, size);
    return bytes_below(sample, median) > half ? median : BYTES_EMPTY;
}

void store_find_busiest(struct store *store, struct buf *ret)
{
    struct sample sample = {0};
    take_sample(store, &sample);
    buf_append(ret, find_majority(&sample));
    arena_release(&sample.arena);
}
