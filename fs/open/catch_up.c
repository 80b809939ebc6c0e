/* Moving a handle to a newer version of its file. It stays at the version it was opened at, so that
 * archive readers and programs that keep a file open for months read one version. It moves in three
 * cases, and size, times and content move together:
 *
 *   a lock is taken through it             to the newest version
 *   it asks at the end for more            along appends: the newest version begins with its own
 *   it has done so for FOLLOWS_MS          it follows the file (tail -F): to the newest version,
 *                                          also a rewritten or truncated one
 *
 * Asking is READ at the end, and GETATTR by its process. Only a handle without unsaved changes
 * moves. The maker of a new file will write from its beginning, and the kernel asks for the
 * attributes as soon as it is made: that does not move it onto what another host has written
 * there. */
#include "fs/open/handles.h"
#include "proto/base/check.h"

#define FOLLOWS_MS 1000

struct catch_up {
    uint64_t handle;      /* its id: GETATTR does not keep it open */
    struct image *newest; /* referenced; NULL: not known yet */
    bool is_locked;
    op_step step;
};

static bool is_movable(const struct handle *handle)
{
    const struct image *image = handle->image;
    return handle->node->kind == NODE_LIVE && !image->is_apart && !image->removed &&
           !image_is_dirty(image) && !save_is_running(&image->save);
}

void handle_note_read(struct handle *handle, bool reached_end, bool has_data)
{
    handle->reached_end = reached_end;
    if (has_data)
        handle->asks_since_ms = 0;
}

/* An archive reader may have read the end last: it follows the file only once it asks there
 * again. */
static void note_asked(struct handle *handle)
{
    if (handle->reached_end && handle->asks_since_ms == 0)
        handle->asks_since_ms = fs_now_ms();
}

static bool follows(const struct handle *handle)
{
    return handle->asks_since_ms && fs_now_ms() - handle->asks_since_ms >= FOLLOWS_MS;
}

/* The handle that is to move; NULL: it was closed or changed meanwhile. */
static struct handle *movable_of(const struct fs_op *op)
{
    struct handle *handle = handle_by_id(op->task.fs->handles, op->keep.catch_up->handle);
    return handle && is_movable(handle) ? handle : NULL;
}

static void finish(struct fs_op *op, enum err_code code)
{
    struct catch_up *catch_up = op->keep.catch_up;
    if (catch_up->newest)
        image_unref(catch_up->newest);
    catch_up->step(op, catch_up->is_locked && code != ERR_NOT_FOUND ? code : ERR_OK);
}

static bool begins_with_own(const struct image *newest, const struct image *own)
{
    return own->content && own->content->is_read &&
           rope_has_at(&newest->content->rope, 0, &own->content->rope);
}

static void on_own_loaded(struct fs_op *op, enum err_code code)
{
    const struct catch_up *catch_up = op->keep.catch_up;
    struct handle *handle = movable_of(op);
    if (code == ERR_OK && handle && begins_with_own(catch_up->newest, handle->image))
        handle_show(handle, catch_up->newest);
    finish(op, code);
}

static void on_loaded(struct fs_op *op, enum err_code code)
{
    const struct catch_up *catch_up = op->keep.catch_up;
    struct handle *handle = movable_of(op);
    if (code != ERR_OK || !handle) {
        finish(op, code);
        return;
    }
    if (catch_up->is_locked || follows(handle)) {
        handle->has_moved = true;
        handle_show(handle, catch_up->newest);
        finish(op, code);
    } else if (!content_load(op, handle->image, on_own_loaded)) {
        on_own_loaded(op, ERR_OK);
    }
}

static void on_looked_up(struct fs_op *op, enum err_code code)
{
    struct catch_up *catch_up = op->keep.catch_up;
    struct handle *handle = movable_of(op);
    if (code == ERR_OK && handle &&
        !handle_on_found(handle->node, task_looked_key(&op->task), &op->task.file,
                         op->task.kv.revision) &&
        handle->image == handle->node->shared)
        handle = NULL; /* it is on a newer version than the one that was found */
    bool is_newest = handle && op->task.file.mod_revision == handle->image->file.mod_revision;
    if (code == ERR_OK && is_newest) /* else other handles of this image have yet to move */
        handle->image->checked_revision = op->task.kv.revision;
    if (code != ERR_OK || !handle || is_newest) {
        finish(op, code);
        return;
    }
    catch_up->newest = image_share(op->task.fs->handles, handle->node, &op->task.file,
                                   handle_key(op, handle->node), op->task.kv.revision);
    if (!content_load(op, catch_up->newest, on_loaded))
        on_loaded(op, ERR_OK);
}

static bool start(struct fs_op *op, struct handle *handle, bool is_locked, op_step step)
{
    struct catch_up *catch_up = ARENA_NEW(&op->task.arena, struct catch_up);
    *catch_up = (struct catch_up){.handle = handle->id, .is_locked = is_locked, .step = step};
    op->keep.catch_up = catch_up;
    /* The member has applied what gave the lock, unless that is a local one. */
    handle_look(op, handle->node, is_locked && op->task.fs->options.locks == FS_LOCKS_LOCAL,
                on_looked_up);
    return true;
}

bool handle_catch_up(struct fs_op *op, struct handle *handle, op_step step)
{
    note_asked(handle);
    return is_movable(handle) && !handle->image->made_here &&
           fs_status(op->task.fs)->revision > handle->image->checked_revision &&
           start(op, handle, false, step);
}

bool handle_catch_up_locked(struct fs_op *op, struct handle *handle, op_step step)
{
    return is_movable(handle) && start(op, handle, true, step);
}
