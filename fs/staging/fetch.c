#include "fs/staging/fetch.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/pieces.h"

struct fetch {
    fetch_step step;
    struct rope missing; /* has the pieces that are still to be read, at their places in bytes */
    size_t next;         /* of its extents */
    size_t size;
    uint8_t bytes[];
};

static void finish(struct fs_task *task, enum err_code code)
{
    struct fetch *fetch = task->fetching;
    rope_release(&fetch->missing);
    fetch->step(task, code, bytes_of(fetch->bytes, code ? 0 : fetch->size));
    free(fetch);
}

void fetch_piece(struct fs_task *task, const struct piece *piece, task_step step)
{
    task_prepare(task, KV_RANGE)->range = (struct kv_range){
        .key = piece_key(piece->id, &task->arena), .serializable = true, .even_deleted = true};
    task_submit(task, step);
}

static void on_read(struct fs_task *task, enum err_code code);

static void go_on(struct fs_task *task)
{
    struct fetch *fetch = task->fetching;
    for (; fetch->next < fetch->missing.count; fetch->next++) {
        const struct extent *extent = &fetch->missing.extents[fetch->next];
        if (!extent->piece || extent_read(extent, fetch->bytes + extent->start))
            continue;
        fetch_piece(task, extent->piece, on_read);
        return;
    }
    finish(task, ERR_OK);
}

static void on_read(struct fs_task *task, enum err_code code)
{
    const struct fetch *fetch = task->fetching;
    const struct kv_range_result *range = &task->kv.result.range;
    if (code != ERR_OK || range->count == 0) {
        finish(task, code ? code : ERR_COMPACTED);
        return;
    }
    piece_cache(fetch->missing.extents[fetch->next].piece, range->items[0].value);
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
    if (part.size == size && part.piece && part.piece->draft) {
        step(task, ERR_OK, bytes_of(piece_bytes(part.piece).data + part.offset, size));
        return;
    }
    struct fetch *fetch = task->fetching = mem_xalloc(sizeof(*fetch) + size);
    *fetch = (struct fetch){.step = step, .size = size};
    for (uint64_t done = 0; done < size; done += part.size) {
        part = rope_part(rope, offset + done, size - done);
        part.start = done;
        if (!extent_read(&part, fetch->bytes + done))
            rope_set(&fetch->missing, part);
    }
    go_on(task);
}
