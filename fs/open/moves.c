#include "fs/open/moves.h"

#include <stdlib.h>

#include "fs/open/handles.h"
#include "proto/base/mem.h"

static void forget_first(struct moves *moves)
{
    buf_release(&moves->items[0].key);
    moves->count--;
    memmove(&moves->items[0], &moves->items[1], moves->count * sizeof(moves->items[0]));
}

void moves_release(struct moves *moves)
{
    while (moves->count)
        forget_first(moves);
    free(moves->items);
    memset(moves, 0, sizeof(*moves));
}

static void add(struct moves *moves, kv_rev revision, struct bytes key)
{
    if (moves->count == MOVES_MAX)
        forget_first(moves);
    if (moves->count == moves->capacity) {
        moves->capacity = moves->capacity ? moves->capacity * 2 : 4;
        moves->items = mem_xrealloc(moves->items, moves->capacity * sizeof(moves->items[0]));
    }
    struct move *move = &moves->items[moves->count++];
    *move = (struct move){.revision = revision};
    buf_append(&move->key, key);
}

void moves_note(struct image *image, kv_rev revision) { add(&image->moves, revision, buf_bytes(&image->place)); }

void moves_copy(struct image *image, const struct image *old)
{
    image_set_place(image, buf_bytes(&old->place));
    for (size_t i = 0; i < old->moves.count; i++)
        add(&image->moves, old->moves.items[i].revision, buf_bytes(&old->moves.items[i].key));
}

void moves_forget(struct moves *moves, kv_rev revision)
{
    while (moves_are_due(moves, revision))
        forget_first(moves);
}

bool moves_are_due(const struct moves *moves, kv_rev revision)
{
    return moves->count && moves->items[0].revision <= revision;
}

/* ---- following ---- */

static struct image *image_of(struct fs_task *task)
{
    struct save *save = container_of(task, struct save, task);
    return container_of(save, struct image, save);
}

/* The same bytes, by another name. */
static void take_content(struct image *image)
{
    struct content *old = image->content;
    if (!old)
        return;
    image->content = content_get(image->handles, buf_bytes(&image->key),
                                  image->file.mod_revision);
    if (old->is_read)
        content_fill(image->handles, image->content, &old->rope);
    content_unref(image->handles, old);
}

/* The handle's base is what this rename made. */
static void take(struct image *image, kv_rev revision, struct bytes key)
{
    struct fs_file file = image->file;
    file.create_revision = file.mod_revision = revision;
    image_set_file(image, &file);
    buf_assign(&image->key, key);
    take_content(image);
}

void moves_arrive(struct image *image, struct bytes key, const struct fs_file *file, kv_rev read)
{
    if (image->node->open->own_last == image->file.mod_revision)
        image->node->open->own_last = file->mod_revision;
    image_set_file(image, file);
    buf_assign(&image->key, key);
    image->store_revision = read;
    take_content(image);
    moves_forget(&image->moves, read);
}

static void on_read(struct fs_task *task, enum err_code code)
{
    struct image *image = image_of(task);
    struct moves *moves = &image->moves;
    const struct kv_range_result *range = &task->kv.result.range;
    if (code != ERR_OK && code != ERR_COMPACTED) {
        moves->step(task, code);
        return;
    }
    kv_rev revision = moves->items[0].revision, before = image->file.mod_revision;
    if (code == ERR_OK)
        before = range->count ? range->items[0].mod_revision : 0;
    if (before && before == image->node->open->own_last)
        image->node->open->own_last = revision;
    if (before == image->file.mod_revision)
        take(image, revision,
             moves->count > 1 ? buf_bytes(&moves->items[1].key) : buf_bytes(&image->place));
    forget_first(moves);
    moves_follow(image, moves->step);
}

void moves_follow(struct image *image, task_step step)
{
    struct fs_task *task = &image->save.task;
    const struct moves *moves = &image->moves;
    image->moves.step = step;
    if (!moves_are_due(moves, image->store_revision)) {
        step(task, ERR_OK);
        return;
    }
    struct kv_request *request = task_prepare(task, KV_RANGE);
    request->range = (struct kv_range){.key = arena_copy(&task->arena, buf_bytes(&moves->items[0].key)),
                                       .revision = moves->items[0].revision - 1, .keys_only = true};
    task_submit(task, on_read);
}
