#include "fs/staging/ahead.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/pieces.h"

#define RUN_MIN (512 * KIB) /* read without a seek before anything is loaded */
#define LOAD_PIECES_MAX 4
#define LOAD_BYTES (LOAD_PIECES_MAX * PIECE_SIZE)
#define DISTANCE (2 * LOAD_BYTES)  /* a load begins at most so far ahead of the reader */
#define LOADS_MAX 4                /* of a mount at one time */
#define EXTENT_SIZE_MIN (32 * KIB) /* smaller ones are later changes, with other ids */

static_assert((LOADS_MAX + 1) * LOAD_BYTES < PIECES_CACHED_MAX, "loads do not displace each other");

struct piece_load {
    struct fs_task task;
    struct list waits;
    size_t count;
    struct piece *pieces[LOAD_PIECES_MAX]; /* referenced; their ids are consecutive */
};

/* ---- a load ---- */

/* The response lacks pieces that were deleted. */
static void cache_response(struct piece_load *load)
{
    const struct kv_range_result *range = &load->task.kv.result.range;
    struct loan *loan = loan_take(&load->task.kv.arena);
    for (size_t i = 0, item = 0; i < load->count && item < range->count; i++)
        if (bytes_equal(range->items[item].key, piece_key(load->pieces[i]->id, &load->task.arena)))
            piece_cache(load->pieces[i], range->items[item++].value, loan);
    loan_unref(loan);
}

static void on_loaded(struct fs_task *task, enum err_code code)
{
    struct piece_load *load = container_of(task, struct piece_load, task);
    if (code == ERR_OK)
        cache_response(load);
    load->pieces[0]->of->load_count--;
    for (size_t i = 0; i < load->count; i++) {
        load->pieces[i]->load = NULL;
        piece_unref(load->pieces[i]);
    }
    for (struct list *link; (link = list_pop_front(&load->waits)) != NULL;) {
        struct ahead_wait *wait = container_of(link, struct ahead_wait, link);
        wait->done(wait);
    }
    task_release(task);
    free(load);
}

static void load_start(struct fs *fs, struct piece *const *pieces, size_t count)
{
    struct piece_load *load = mem_xzalloc(sizeof(*load));
    struct arena *arena = &load->task.arena;
    task_init(&load->task, fs);
    list_init(&load->waits);
    for (; load->count < count; load->count++) {
        load->pieces[load->count] = piece_ref(pieces[load->count]);
        pieces[load->count]->load = load;
    }
    pieces[0]->of->load_count++;
    task_prepare(&load->task, KV_RANGE)->range =
        (struct kv_range){.key = piece_key(pieces[0]->id, arena),
                          .range_end = piece_key(pieces[0]->id + count, arena),
                          .serializable = true};
    task_submit(&load->task, on_loaded);
}

bool ahead_await(const struct piece *piece, struct ahead_wait *wait)
{
    if (piece->load)
        list_push_back(&piece->load->waits, &wait->link);
    return piece->load != NULL;
}

/* ---- a reader ---- */

static bool is_to_load(const struct extent *extent)
{
    const struct piece *piece = extent->piece;
    return piece && piece_is_stored(piece) && !piece->draft && !piece->load &&
           extent->size >= EXTENT_SIZE_MIN;
}

/* Finds pieces with consecutive ids in about LOAD_BYTES from *offset on, and advances that. */
static size_t find_run(const struct rope *rope, uint64_t *offset,
                       struct piece *ret[LOAD_PIECES_MAX])
{
    uint64_t end = *offset + LOAD_BYTES;
    size_t count = 0;
    for (size_t i = rope_index(rope, *offset); i < rope->count && *offset < end; i++) {
        const struct extent *extent = &rope->extents[i];
        if (is_to_load(extent) && (!count || extent->piece != ret[count - 1])) {
            if (count == LOAD_PIECES_MAX || (count && extent->piece->id != ret[count - 1]->id + 1))
                break;
            ret[count++] = extent->piece;
        }
        *offset = extent->start + extent->size;
    }
    return count;
}

/* Drops the cached chunks that the reader has passed. A stream then reuses the same few buffers,
 * and leaves the cache to other readers. */
static void drop_behind(const struct rope *rope, uint64_t start, uint64_t end)
{
    for (size_t i = rope_index(rope, start); i < rope->count; i++) {
        const struct extent *extent = &rope->extents[i];
        if (extent->start + extent->size > end)
            return;
        if (extent->piece && extent->size == PIECE_SIZE)
            piece_uncache(extent->piece);
    }
}

void ahead_on_read(struct ahead *ahead, struct fs *fs, const struct rope *rope, uint64_t offset,
                   uint64_t size)
{
    if (offset != ahead->end)
        *ahead = (struct ahead){.start = offset};
    ahead->end = offset + size;
    if (offset - ahead->start < RUN_MIN || rope->size <= FILE_SIZE_WHOLE)
        return;
    if (rope->size > PIECES_CACHED_MAX)
        drop_behind(rope, offset - (size < offset ? size : offset), offset);
    if (ahead->looked < ahead->end)
        ahead->looked = ahead->end;
    while (ahead->looked < rope->size && ahead->looked < ahead->end + DISTANCE && !fs->stopping) {
        struct piece *pieces[LOAD_PIECES_MAX];
        uint64_t next = ahead->looked;
        size_t count = find_run(rope, &next, pieces);
        /* A single chunk is left to fetch.h. */
        if (count > 1 && pieces[0]->of->load_count == LOADS_MAX)
            return;
        if (count > 1)
            load_start(fs, pieces, count);
        ahead->looked = next;
    }
}
