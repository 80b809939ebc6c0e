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

static void discard(struct fs_op *op, enum err_code code)
{
    const struct handle *handle = op->keep.file.handle;
    struct image *image = handle->image;
    int error = op->keep.file.error;
    if (code == ERR_OK && save_is_running(&image->save)) {
        image_await(image, op, discard);
        return;
    }
    bool is_alone = image->changer == handle->number || !staging_has_content(&image->staging);
    bool is_shared = image->writers > 1;
    bool is_whole = !is_shared && (image->is_apart || image->node->pending);
    if (save_is_running(&image->save) || image->removed || !(is_whole || is_alone)) {
        image->refused |= is_whole;
        op_answer_errno(op, error);
        return;
    }
    if (error == EROFS)
        conflict_keep_refused(image, ERR_NO_LEADER);
    if (is_shared && image->node->pending) /* the other writer needs the name */
        image_discard(image);
    else
        image_abandon(image);
    image->refused = !is_shared;
    bool is_creator = !is_shared && image->is_provisional && handle->is_creator &&
                      (!image->changer || image->changer == handle->number);
    if (is_creator && !image->removed && error != EROFS && !node_has_links(op->node))
        remove_file(op, image);
    else
        op_answer_errno(op, error);
}

void refusal_answer(struct fs_op *op, int error)
{
    if (handle_saves_appends(op->keep.file.handle, op->request.flags)) {
        op_answer_errno(op, error);
        return;
    }
    op->keep.file.handle->refused = op->keep.file.error = error;
    discard(op, ERR_OK);
}

bool refusal_on_stop(struct image *image)
{
    bool replaces = !image->is_new && image->staging.live.kind == STAGING_REPLACE;
    if (!image->writers || !(image->is_apart || replaces))
        return false;
    image->refused = true;
    if (staging_is_live(&image->staging))
        conflict_keep_refused(image, ERR_CLOSING);
    return true;
}
