#include "fs/staging/fetch.h"

#include <stdlib.h>

#include "fs/staging/ahead.h"
#include "proto/base/mem.h"
#include "proto/pieces.h"

/* A fetch_range that has to wait. What this host holds is copied to bytes at once. The other
 * extents are noted in missing, which also keeps their pieces if the rope changes meanwhile, and
 * are read one after another. */
struct fetch {
    struct fs_task *task;
    fetch_step step;
    struct ahead_wait wait;
    struct rope missing; /* has the pieces that are still to be read, at their places in bytes */
    size_t next;         /* of its extents */
    size_t size;
    bool is_one_extent; /* the range is within one piece, so it is not copied to bytes */
    uint8_t bytes[];
};

static void finish(struct fs_task *task, enum err_code code, struct bytes bytes)
{
    struct fetch *fetch = task->fetching;
    fetch->step(task, code, bytes);
    rope_release(&fetch->missing);
    free(fetch);
}

void fetch_piece(struct fs_task *task, const struct piece *piece, task_step step)
{
    task_prepare(task, KV_RANGE)->range = (struct kv_range){
        .key = piece_key(piece->id, &task->arena), .serializable = true, .even_deleted = true};
    task_submit(task, step);
}

static void on_read(struct fs_task *task, enum err_code code);

/* Copies the missing extents up to the first whose piece is not here (it has no draft), and waits
 * for that piece. When it is in the cache, this runs again, from the same extent. */
static void go_on(struct fs_task *task)
{
    struct fetch *fetch = task->fetching;
    for (; fetch->next < fetch->missing.count; fetch->next++) {
        const struct extent *extent = &fetch->missing.extents[fetch->next];
        if (fetch->is_one_extent && extent->piece->draft) {
            finish(task, ERR_OK, extent_bytes(extent));
            return;
        }
        if (!extent->piece || extent_read(extent, fetch->bytes + extent->start))
            continue;
        if (!ahead_await(extent->piece, &fetch->wait))
            fetch_piece(task, extent->piece, on_read);
        return;
    }
    finish(task, ERR_OK, bytes_of(fetch->bytes, fetch->size));
}

static void on_loaded(struct ahead_wait *wait)
{
    go_on(container_of(wait, struct fetch, wait)->task);
}

static void on_read(struct fs_task *task, enum err_code code)
{
    const struct fetch *fetch = task->fetching;
    const struct kv_range_result *range = &task->kv.result.range;
    if (code != ERR_OK || range->count == 0) {
        finish(task, code ? code : ERR_COMPACTED, BYTES_EMPTY);
        return;
    }
    struct loan *loan = loan_take(&task->kv.arena);
    piece_cache(fetch->missing.extents[fetch->next].piece, range->items[0].value, loan);
    loan_unref(loan);
    go_on(task);
}

void fetch_range(struct fs_task *task, const struct rope *rope, uint64_t offset, uint64_t size,
                 fetch_step step)
{
    if (offset >= rope->size || size == 0) {
        step(task, ERR_OK, BYTES_EMPTY);
        return;
    }
    size = size < rope->size - offset ? size : rope->size - offset;
    struct extent part = rope_part(rope, offset, size);
    bool is_one_extent = part.size == size && part.piece;
    if (is_one_extent && part.piece->draft) {
        step(task, ERR_OK, extent_bytes(&part));
        return;
    }
    struct fetch *fetch = task->fetching = mem_xalloc(sizeof(*fetch) + (is_one_extent ? 0 : size));
    *fetch = (struct fetch){.task = task,
                            .step = step,
                            .wait.done = on_loaded,
                            .size = size,
                            .is_one_extent = is_one_extent};
    for (uint64_t done = 0; done < size; done += part.size) {
        part = rope_part(rope, offset + done, size - done);
        part.start = done;
        if (!extent_read(&part, fetch->bytes + done))
            rope_set(&fetch->missing, part);
    }
    go_on(task);
}
