/* A release runs these steps, which are in reverse order in this file:
 *
 *     write_back ─▶ save_guarded ─▶ save_next ─▶ lock_table_release
 *
 * It has the kernel write back dirty pages, saves the guarded files, and then the locked file and
 * its companions. Each step handles one image at a time, and locking->after is the number of the
 * last one. A failure is noted in locking->error, and does not keep the lock from ending. */
#include "fs/lock/release.h"

#include "fs/lock/fence.h"
#include "fs/lock/table.h"
#include "fs/open/coherence.h"
#include "fs/open/handles.h"
#include "proto/base/check.h"

/* ---- what a lock has guarded ---- */

/* Saves the other files that a write lock has guarded, before it ends. With a separate lock file,
 * the next holder on another host would otherwise read their old content.
 *
 * Only files that were opened after the lock was granted count. Companions (fence.h) have their own
 * rule. Of the others, it saves:
 *   - the written rewrites and new files that the opener of the lock file has begun and still
 *     uses, unless that process was killed. A lock file is empty, or is locked up to its end and
 *     not by another thread than the one that began them;
 *   - those that are finished, but whose save no close has waited for (verdict.h, orphans.h).
 *     They may be a stranger's, so their failure is not reported.
 *
 * Loop thread only.
 */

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

/* Returns which of the two cases above applies to image, by the write locks that ending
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

static void on_guarded_saved(struct fs_op *op, enum err_code code)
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

/* Saves the next such file of the write locks on file that op ends. Returns true if step follows
 * with the result, which must then call this again. Content that fails is kept as a conflict, and
 * can no longer replace a newer version. */
static bool guarded_save_next(struct fs_op *op, const struct locked *file, op_step step)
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
            image_save(image, op, on_guarded_saved);
            return true;
        }
    }
    return false;
}

/* ---- releasing ---- */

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
