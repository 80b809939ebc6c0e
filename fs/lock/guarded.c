#include "fs/lock/guarded.h"

#include "fs/lock/fence.h"
#include "fs/open/handles.h"
#include "proto/base/check.h"

/* Returns true if lock may be there for the sake of writer's file. A database locks ranges of its
 * own content, and a thread that locks a log knows nothing of what other threads write. */
static bool is_of_lock_file(const struct lock *lock, const struct handle *locker,
                            const struct handle *writer)
{
    struct process_door *door = writer->image->handles->processes;
    bool is_of_other_thread = lock->thread > 0 && lock->thread != writer->caller.thread &&
                              process_has(door, writer->opener, lock->thread);
    return image_size(locker->image) == 0 || (lock->end == LOCK_OFFSET_LAST && !is_of_other_thread);
}

static bool is_written_by_holder(const struct image *image, const struct lock *lock)
{
    struct process_door *door = image->handles->processes;
    const struct handle *locker = handle_by_id(image->handles, lock->handle);
    bool has_own_lock = image == image->node->open->coherent;
    if (!locker || locker->opener <= 0 || has_own_lock || image->refused || image->is_interrupted)
        return false;
    LIST_FOR_EACH(link, &image->shown_by) {
        const struct handle *handle = container_of(link, struct handle, of_image);
        if (handle_is_output(handle) && handle->opener == locker->opener &&
            users_include(&handle->users, locker->opener) && is_of_lock_file(lock, locker, handle))
            return door->is_killed(door, locker->opener) != PROC_YES;
    }
    return false;
}

enum guarding { GUARDS_NOTHING, GUARDS_IF_FINISHED, GUARDS_OWN };

/* Returns which of the two cases of guarded.h applies to image, by the write locks that ending
 * gives up and that were granted before image was opened. */
static enum guarding guarding_of(const struct image *image, const struct locked *file,
                                 const struct lock *ending)
{
    enum guarding guarding = GUARDS_NOTHING;
    for (size_t i = 0; i < file->held.count; i++) {
        struct lock_set one = {.items = &file->held.items[i], .count = 1};
        if (!one.items->is_write || !lock_set_meets(&one, ending) ||
            image->number <= one.items->opened)
            continue;
        if (image_is_written(image) && is_written_by_holder(image, one.items))
            return GUARDS_OWN;
        guarding = GUARDS_IF_FINISHED;
    }
    return guarding;
}

static void on_saved(struct fs_op *op, enum err_code code)
{
    struct image *image = op->locking->saving;
    if (code != ERR_OK)
        image->merge = MERGE_NEVER;
    image_unref(image);
    op->locking->guarded.step(op, code);
}

/* Returns true if step follows. */
static bool await_if_finished(struct fs_op *op, struct image *image, op_step step)
{
    (void)orphans_save(image);
    if (!image->save.awaited || !save_is_closing(image))
        return false;
    image_await(image, op, step);
    return true;
}

static uint64_t oldest_lock(const struct locked *file)
{
    uint64_t opened = UINT64_MAX;
    for (size_t i = 0; i < file->held.count; i++)
        if (file->held.items[i].is_write && file->held.items[i].opened < opened)
            opened = file->held.items[i].opened;
    return opened;
}

/* Returns the link of the oldest image with a higher number. Usually, few have one. */
static struct list *first_after(struct list *images, uint64_t number)
{
    struct list *link = images;
    while (link->previous != images &&
           container_of(link->previous, struct image, all)->number > number)
        link = link->previous;
    return link;
}

bool guarded_save_next(struct fs_op *op, const struct locked *file, op_step step)
{
    struct locking *locking = op->locking;
    struct handles *handles = op->task.fs->handles;
    CHECK(locking->ends_writing);
    CHECK(op->ignores_signals);
    if (!locking->guarded.step)
        locking->guarded = (struct guarded){oldest_lock(file), handles->opened, step};
    for (struct list *link = first_after(&handles->images, locking->guarded.after);
         link != &handles->images; link = link->next) {
        struct image *image = container_of(link, struct image, all);
        if (image->number > locking->guarded.last || !image_is_dirty(image) ||
            fence_is_companion(file, image->node->parent, node_name(image->node)))
            continue;
        locking->guarded.after = image->number;
        enum guarding guarding = guarding_of(image, file, &locking->lock);
        if (guarding == GUARDS_IF_FINISHED && await_if_finished(op, image, step))
            return true;
        if (guarding == GUARDS_OWN) {
            locking->saving = image_ref(image);
            image_save(image, op, on_saved);
            return true;
        }
    }
    return false;
}
