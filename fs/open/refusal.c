#include "fs/open/refusal.h"

#include <errno.h>
#include <fcntl.h>

#include "fs/kernel/notify.h"
#include "fs/open/conflict.h"
#include "fs/open/handle.h"
#include "fs/tree/tree.h"

static void on_removed(struct fs_op *op, enum err_code code)
{
    struct fs *fs = op->task.fs;
    struct node *node = op->node;
    uint8_t room[NAME_SIZE_MAX];
    struct bytes name;
    if (code == ERR_OK && op->task.kv.result.txn.succeeded) {
        tree_parent_kept(&op->task, node->parent);
        if (notify_name_of(node, room, &name))
            notify_entry(fs, node->parent->id, name);
        node_remove(&fs->nodes, node);
        handle_on_removed(node, handle_key(op, node));
    }
    op_answer_errno(op, op->keep.file.error);
}

/* Removes a file that O_EXCL or a pause of its writer has published, unless it has changed. */
static void remove_file(struct fs_op *op, const struct image *image)
{
    struct bytes key = task_key(&op->task, op->node);
    struct tree tree;
    tree_init(&tree, &op->task);
    tree_compare(&tree, key, BYTES_EMPTY, KV_COMPARE_MOD, KV_EQUAL, image->file.mod_revision);
    tree_delete(&tree, key);
    tree_keep_parent(&tree, op->node->parent);
    op_submit_tree(op, &tree, on_removed);
}

static void refuse(struct handle *handle, int error)
{
    handle->refused = error;
    users_clear(&handle->users);
    record_touch(&handle->record);
}

/* Otherwise their later writes would land in the old version. */
static void refuse_rewriters(const struct image *image, int error)
{
    LIST_FOR_EACH(link, &image->shown_by) {
        struct handle *handle = container_of(link, struct handle, of_image);
        bool takes_part = handle->state == HANDLE_REWRITER || handle->users.count ||
                          (handle->state != HANDLE_OPENING && !handle->is_joined);
        if (handle->writable && !handle->refused && takes_part)
            refuse(handle, error);
    }
}

static void on_kept(struct image *image, enum err_code code)
{
    (void)code;
    image_wake(image);
    image_unref(image);
}

/* Gives up the changes of image. step runs once they are a durable conflict. */
static void abandon_as_conflict(struct fs_op *op, struct image *image, enum err_code reason,
                                op_step step)
{
    bool is_keeping = conflict_keep(image, reason, on_kept);
    image_abandon(image);
    if (is_keeping)
        image_await(image_ref(image), op, step);
    else
        step(op, ERR_OK);
}

static void answer_error(struct fs_op *op, enum err_code code)
{
    (void)code;
    op_answer_errno(op, op->keep.file.error);
}

static void discard(struct fs_op *op, enum err_code code)
{
    const struct handle *handle = op->keep.file.handle;
    struct image *image = handle->image;
    int error = op->keep.file.error;
    if (image_is_rewrite(image))
        refuse_rewriters(image, error);
    if (code == ERR_OK && save_is_running(&image->save)) {
        image_await(image, op, discard);
        return;
    }
    bool is_alone = image->changer == handle->number || !staging_has_content(&image->staging);
    bool is_shared = image->writers > 1;
    bool is_whole = image_is_rewrite(image) || (!is_shared && image->node->pending);
    if (save_is_running(&image->save) || image->removed || !(is_whole || is_alone)) {
        image->refused |= is_whole;
        op_answer_errno(op, error);
        return;
    }
    if (error == ESTALE) {
        abandon_as_conflict(op, image, ERR_CONFLICT, answer_error);
        return;
    }
    if (error == EROFS)
        conflict_keep_refused(image, ERR_NO_LEADER);
    if (is_shared && image->node->pending) /* the other writer needs the name */
        image_discard(image);
    else
        image_abandon(image);
    image->refused = !is_shared;
    bool is_creator = !is_shared && image->state == IMAGE_PROVISIONAL &&
                      handle->state == HANDLE_CREATOR &&
                      (!image->changer || image->changer == handle->number);
    if (is_creator && !image->removed && error != EROFS && !node_has_links(op->node))
        remove_file(op, image);
    else
        op_answer_errno(op, error);
}

static void refuse_and_discard(struct fs_op *op, struct handle *handle, int error)
{
    op->keep.file.handle = handle;
    op->keep.file.error = error;
    refuse(handle, error);
    if (error == ESTALE)
        handle->unreported = error;
    discard(op, ERR_OK);
}

void refusal_answer(struct fs_op *op, int error)
{
    if (handle_saves_appends(op->keep.file.handle, op->request.flags))
        op_answer_errno(op, error);
    else
        refuse_and_discard(op, op->keep.file.handle, error);
}

void refusal_answer_resize(struct fs_op *op, struct handle *handle, int error)
{
    bool is_too_large = error == EFBIG || error == ENOSPC || error == EDQUOT;
    if (is_too_large && handle && !handle_saves_appends(handle, handle->flags) &&
        (image_is_unfinished(handle->image) ||
         (handle->state == HANDLE_CREATOR && handle->image->state == IMAGE_PROVISIONAL)))
        refuse_and_discard(op, handle, error);
    else
        op_answer_errno(op, error);
}

static void discard_killed(struct fs_op *op, enum err_code code)
{
    struct image *image = handle_of(op)->image;
    if (code != ERR_OK || !image_is_unfinished(image)) {
        op->keep.file.next(op, ERR_OK);
        return;
    }
    refuse_rewriters(image, EIO);
    if (save_is_running(&image->save))
        image_await(image, op, discard_killed);
    else
        abandon_as_conflict(op, image, ERR_CANCELED, op->keep.file.next);
}

void refusal_on_killed(struct fs_op *op, op_step step)
{
    op->keep.file.next = step;
    op->ignores_signals = true;
    op->task.interrupted = false;
    discard_killed(op, ERR_OK);
}

bool refusal_on_stop(struct image *image)
{
    bool replaces = !image_is_new(image) && image->staging.live.kind == STAGING_REPLACE;
    if (!image->writers || !(image_is_rewrite(image) || replaces))
        return false;
    image->refused = true;
    if (staging_is_live(&image->staging))
        conflict_keep_refused(image, ERR_CLOSING);
    return true;
}
