#include "fs/request/make.h"

#include <errno.h>

#include "fs/open/handle.h"
#include "fs/open/mark.h"
#include "fs/open/permits.h"
#include "fs/request/requests.h"
#include "fs/tree/tree.h"
#include "proto/base/check.h"

struct make {
    enum meta_type type;
    mode_t mode;
    dev_t rdev;
    struct bytes key, value;
    struct meta meta;
    size_t read;                    /* where the txn's answer tells of what was made */
};

static void make_again(struct fs_op *op, enum err_code code);
static void make_on_committed(struct fs_op *op, enum err_code code);
static void make_on_looked_up(struct fs_op *op, enum err_code code);

void make_start(struct fs_op *op, enum meta_type type, mode_t mode, dev_t rdev, struct bytes value)
{
    struct make *make = ARENA_NEW(&op->task.arena, struct make);
    op->keep.pointer = make;
    make->type = type;
    make->mode = mode;
    make->rdev = rdev;
    if (!op_take_name(op, true))
        return;
    if (type == META_DIRECTORY && op->how != STEP_COMPONENT) {
        op_answer_errno(op, EINVAL);
        return;
    }
    make->value = arena_copy(&op->task.arena, value);
    if (!handle_commit_pending_name(op, op->node, op->how, op->raw, make_again))
        make_again(op, ERR_OK);
}

static void compare_absent(const struct fs_op *op, struct tree *tree, const struct make *make)
{
    if (op->how == STEP_COMPONENT)
        tree_absent(tree, make->key);
    else
        tree_absent_value(tree, make->key);     /* "%@": the directory is there, its value is not */
}

static void make_again(struct fs_op *op, enum err_code code)
{
    struct make *make = op->keep.pointer;
    if (code != ERR_OK) {
        op_answer_code(op, code, true);
        return;
    }
    /* The key each time: another host may have renamed the folder since the last one. */
    if (!op_made_name_key(op, &make->key) || !permits_key(op, make->key) || !permits_names(op, op->node, NULL))
        return;
    tree_new_meta(op, op->node, make->type, make->mode, &make->meta);
    make->meta.rdev = make->rdev;
    make->meta.is_unfinished = op->request.kind == KERNEL_CREATE && mark_applies(op->request.flags);
    struct tree tree;
    tree_init(&tree, &op->task);
    if (!op_fence(op, &tree, op->node, op->how, op->raw))
        return;
    tree_parent_permits(&tree, op->node);
    compare_absent(op, &tree, make);
    if (make->type == META_DIRECTORY) {
        tree_put_directory(&tree, make->key, &make->meta);
        make->read = tree_read_directory(&tree, make->key);
    } else {
        bool has_key = make->type == META_FILE || make->type == META_SYMLINK;
        if (has_key)
            tree_put(&tree, make->key, make->value);
        tree_put_meta(&tree, make->key, &make->meta);
        make->read = has_key ? tree_read(&tree, make->key) : tree_read_meta(&tree, make->key);
    }
    op_submit_tree(op, &tree, make_on_committed);
}

static void make_answer(struct fs_op *op)
{
    struct make *make = op->keep.pointer;
    struct fs *fs = op->task.fs;
    const struct kv_item *item = tree_item(&op->task, make->read);
    CHECK(item != NULL);
    tree_made(&op->task, make->key, item, &make->meta, &op->task.file);
    struct node *node = op_entry_node(op, op->node, op->how, op->raw, &op->task.file);
    if (op->request.kind == KERNEL_CREATE)
        op_created(op, node, make->key);
    else
        op_answer_entry(op, node, &op->task.file);
    node_unref(&fs->nodes, node);
}

static void make_on_committed(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK)
        op_answer_code(op, code, true);
    else if (op->task.kv.result.txn.succeeded)
        make_answer(op);
    else
        op_look_below(op, op->node, op->how, op->raw, make_on_looked_up);
}

static void make_on_looked_up(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK)
        op_answer_errno(op, EEXIST);
    else if (code == ERR_NOT_FOUND)
        op_parent_again(op, op->node, make_again);
    else
        op_answer_code(op, code, true);
}
