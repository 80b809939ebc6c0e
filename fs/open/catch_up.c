/* Moving a handle to a newer version of its file. It stays at the version it was opened at, so that
 * archive readers and programs that keep a file open for months read one version. It moves when
 * the file is locked (coherence.h) and in two other cases; size, times and content move together:
 *
 *   it asks at the end for more            along appends: the newest version begins with its own
 *   it has done so for FOLLOWS_MS          it follows the file (tail -F): to the newest version,
 *                                          also a rewritten or truncated one
 *
 * Asking is READ at the end, and GETATTR by its process. Only a handle without unsaved changes
 * moves. The maker of a new file will write from its beginning, and the kernel asks for the
 * attributes as soon as it is made: that does not move it onto what another host has written
 * there. */
#include "fs/open/coherence.h"
#include "fs/open/handles.h"
#include "fs/staging/prefix.h"
#include "proto/base/check.h"

#define FOLLOWS_MS 1000

struct catch_up {
    uint64_t handle;      /* its id: GETATTR does not keep it open */
    uint64_t image;       /* the number of the one that it shows */
    struct image *newest; /* referenced; NULL: not known yet */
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

static void answer(struct fs_op *op, enum err_code code)
{
    (void)code;
    op->keep.catch_up->step(op, ERR_OK);
}

/* Errors leave the handle where it is. */
static void finish(struct fs_op *op)
{
    struct image *newest = op->keep.catch_up->newest;
    bool is_coherent = newest && newest == op->node->open->coherent;
    if (newest)
        image_unref(newest);
    if (!is_coherent || !coherence_update(op, answer))
        answer(op, ERR_OK);
}

/* Returns the content of image, unless it was dropped from memory. */
static const struct rope *rope_of(const struct image *image)
{
    return image->content && image->content->is_read ? &image->content->rope : NULL;
}

/* Returns the handle, if it can move and still shows the image that is being compared. */
static struct handle *compared_of(const struct fs_op *op)
{
    struct handle *handle = movable_of(op);
    return handle && handle->image->number == op->keep.catch_up->image ? handle : NULL;
}

static void on_compared(struct fs_task *task, enum err_code code)
{
    struct fs_op *op = container_of(task, struct fs_op, task);
    struct handle *handle = compared_of(op);
    if (code == ERR_OK && handle)
        coherence_move(handle, op->keep.catch_up->newest);
    finish(op);
}

static void compare(struct fs_op *op, enum err_code code)
{
    const struct handle *handle = compared_of(op);
    const struct rope *own = handle ? rope_of(handle->image) : NULL;
    const struct rope *newest = rope_of(op->keep.catch_up->newest);
    if (code == ERR_OK && own && newest)
        prefix_check(&op->task, newest, own, on_compared);
    else
        finish(op);
}

static void on_loaded(struct fs_op *op, enum err_code code)
{
    struct catch_up *catch_up = op->keep.catch_up;
    struct handle *handle = movable_of(op);
    if (code != ERR_OK || !handle || handle->image == catch_up->newest ||
        handle->image->file.mod_revision > catch_up->newest->file.mod_revision) {
        finish(op);
    } else if (follows(handle)) {
        handle->has_moved = true;
        coherence_move(handle, catch_up->newest);
        finish(op);
    } else {
        catch_up->image = handle->image->number;
        if (!content_load(op, handle->image, compare))
            compare(op, ERR_OK);
    }
}

static void on_looked_up(struct fs_op *op, enum err_code code)
{
    struct catch_up *catch_up = op->keep.catch_up;
    struct handle *handle = movable_of(op);
    if (code == ERR_OK && handle &&
        !handle_on_found(handle->node, task_looked_key(&op->task), &op->task.file,
                         op->task.kv.revision) &&
        handle->image == handle->node->open->shared)
        handle = NULL; /* it is on a newer version than the one that was found */
    bool is_newest = handle && op->task.file.mod_revision == handle->image->file.mod_revision;
    if (code == ERR_OK && is_newest) /* else other handles of this image have yet to move */
        handle->image->checked_revision = op->task.kv.revision;
    if (code != ERR_OK || !handle || is_newest) {
        finish(op);
        return;
    }
    catch_up->newest = image_share(op->task.fs->handles, handle->node, &op->task.file,
                                   handle_key(op, handle->node), op->task.kv.revision);
    if (!content_load(op, catch_up->newest, on_loaded))
        on_loaded(op, ERR_OK);
}

bool handle_catch_up(struct fs_op *op, struct handle *handle, op_step step)
{
    note_asked(handle);
    if (!is_movable(handle) || handle->image->made_here ||
        fs_status(op->task.fs)->revision <= handle->image->checked_revision)
        return false;
    op->keep.catch_up = ARENA_NEW(&op->task.arena, struct catch_up);
    *op->keep.catch_up = (struct catch_up){.handle = handle->id, .step = step};
    handle_look(op, handle->node, false, on_looked_up);
    return true;
}
