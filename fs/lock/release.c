/* A release runs these steps, which are in reverse order in this file:
 *
 *     write_back ─▶ save_guarded ─▶ save_next ─▶ lock_table_release
 *
 * It has the kernel write back dirty pages, saves the guarded files, and then the locked file and
 * its companions. Each step handles one image at a time, and locking->after is the number of the
 * last one. A failure is noted in locking->error, and does not keep the lock from ending. */
#include "fs/lock/release.h"

#include "fs/lock/fence.h"
#include "fs/lock/guarded.h"
#include "fs/open/coherence.h"

static bool is_companion(const struct locked *file, const struct image *image)
{
    return fence_is_companion(file, image->node->parent, node_name(image->node));
}

static bool is_coherent(const struct image *image)
{
    return image == image->node->open->coherent;
}

/* Counts the write locks of the host that the request ends, and those that remain. */
static void count_write_locks(const struct locked *file, const struct lock *range,
                              size_t *ret_ending, size_t *ret_staying)
{
    *ret_ending = *ret_staying = 0;
    for (size_t i = 0; i < file->held.count; i++) {
        struct lock_set one = {.items = &file->held.items[i], .count = 1};
        *ret_ending += one.items->is_write && lock_set_meets(&one, range);
        *ret_staying += one.items->is_write && !lock_set_is_within(&one, range);
    }
}

/* Returns the first image after the one with that number that the release is responsible for. */
static struct image *next_image(const struct fs_op *op, const struct locked *file, uint64_t after,
                                bool (*wants)(const struct image *image))
{
    const struct locking *locking = op->locking;
    /* A database with shared memory is saved only when the host's last lock on it ends. */
    if (file->shared && (locking->keeps_lock || !lock_set_is_within(&file->held, &locking->lock)))
        return NULL;
    bool has_companions = file->shared || (locking->ends_writing && fence_has_companions(file));
    const struct list *images =
        has_companions ? &op->task.fs->handles->images : &op->node->open->images;
    LIST_FOR_EACH(link, images) {
        struct image *image = has_companions ? container_of(link, struct image, all)
                                             : container_of(link, struct image, of_file);
        /* A process may have come, written to the database and gone during a save, so only a save
         * that has failed is not repeated. */
        bool repeats = file->shared && wants != is_coherent && !image->refused;
        if ((image->number > after || repeats) && wants(image) &&
            (image->node->open == op->node->open || is_companion(file, image)))
            return image;
    }
    return NULL;
}

/* Returns the file of op, if the host still holds some of what op gives up. */
static struct locked *held_file(const struct fs_op *op)
{
    struct locked *file = table_find_for(op);
    return file && lock_set_meets(&file->held, &op->locking->lock) ? file : NULL;
}

static void note_error(struct fs_op *op, enum err_code code)
{
    if (!op->locking->error)
        op->locking->error = op_errno(op, code, true, false);
}

static void on_saved(struct fs_op *op, enum err_code code);

static void save_next(struct fs_op *op)
{
    struct locking *locking = op->locking;
    const struct locked *file = held_file(op);
    bool (*must_save)(const struct image *image) =
        locking->ends_writing ? coherence_must_save_written : coherence_must_save;
    struct image *image =
        file && !op->task.fs->stopping ? next_image(op, file, locking->after, must_save) : NULL;
    if (image) {
        locking->after = locking->after > image->number ? locking->after : image->number;
        locking->saving = image_ref(image);
        image_save(image, op, on_saved);
    } else if (file && !locking->keeps_lock) {
        lock_table_release(op);
    } else {
        locking->next(op);
    }
}

static void on_saved(struct fs_op *op, enum err_code code)
{
    struct image *image = op->locking->saving;
    const struct locked *file = table_find_for(op);
    size_t ending, staying = 0;
    if (code != ERR_OK) {
        if (file)
            count_write_locks(file, &op->locking->lock, &ending, &staying);
        note_error(op, code);
        coherence_on_unsaved(image, op->locking->error, staying == 0 || (file && file->shared));
    }
    image_unref(image);
    save_next(op);
}

static void save_guarded(struct fs_op *op, enum err_code code)
{
    const struct locked *file = held_file(op);
    bool may_guard = file && !file->shared && op->locking->ends_writing && !op->task.fs->stopping;
    note_error(op, code);
    if (!may_guard || !guarded_save_next(op, file, save_guarded))
        save_next(op);
}

static void write_back(struct fs_op *op, enum err_code code)
{
    struct locking *locking = op->locking;
    const struct locked *file = held_file(op);
    note_error(op, code);
    for (const struct image *image;
         file && (file->shared || locking->ends_writing) &&
         (image = next_image(op, file, locking->after, is_coherent)) != NULL;) {
        locking->after = image->number;
        if (coherence_write_back(op, image->node, write_back))
            return;
    }
    locking->after = 0;
    if (file && locking->ends_writing)
        fence_unsaved(file);
    save_guarded(op, ERR_OK);
}

void release_request(struct fs_op *op, void (*next)(struct fs_op *op))
{
    struct locking *locking = op->locking;
    const struct locked *file = held_file(op);
    struct handle *handle = handle_of(op);
    size_t ending = 0, staying;
    locking->next = next;
    if (file) {
        count_write_locks(file, &locking->lock, &ending, &staying);
        op->ignores_signals = true;
        op->task.interrupted = false;
    }
    locking->ends_writing = ending > 0;
    if (ending && handle && op->request.kind != KERNEL_FLUSH)
        locking->error = handle->unreported;
    write_back(op, ERR_OK);
}

void release_on_last(struct locked *file)
{
    coherence_unlock(file->node);
    if (!file->shared)
        return;
    file->caught_up = 0;
    LIST_FOR_EACH(link, &file->table->fs->handles->images) {
        const struct image *image = container_of(link, struct image, all);
        const struct locked *own = is_coherent(image) ? table_find(file->table, image->node) : NULL;
        if (is_coherent(image) && is_companion(file, image) && (!own || !own->held.count))
            coherence_unlock(image->node);
    }
}
