/* Names that are pending: made by CREATE and not committed yet (handle.h). */
#include "fs/open/handles.h"
#include "proto/base/check.h"

/* The image of the pending file. */
static struct image *pending_image(const struct node *node)
{
    CHECK(!list_is_empty(&node->open->images));
    return container_of(node->open->images.next, struct image, of_file);
}

struct node *handle_pending_entry(struct fs *fs, struct node *parent, enum node_step how,
                                  struct bytes name, struct fs_file *ret)
{
    struct node *node = node_find(&fs->nodes, parent, NODE_LIVE, how, name, 0);
    if (!node || !node->pending)
        return NULL;
    const struct image *image = pending_image(node);
    *ret = image->file;
    image_attr(image, &ret->attr);
    return node_ref(node);
}

bool handle_commit_pending(struct fs_op *op, struct node *node, op_step step)
{
    if (!node || !node->pending)
        return false;
    struct image *image = pending_image(node);
    if (op->request.kind == KERNEL_RENAME)
        image_save(image, op, step); /* a rename also publishes the written content */
    else
        image_save_name(image, op, step);
    return true;
}

bool handle_commit_pending_name(struct fs_op *op, struct node *parent, enum node_step how,
                                struct bytes name, op_step step)
{
    if (parent->kind != NODE_LIVE)
        return false;
    struct node *node = node_find(&op->task.fs->nodes, parent, NODE_LIVE, how, name, 0);
    return handle_commit_pending(op, node, step);
}

bool handle_save_next(struct fs_op *op, struct node *node, uint64_t *after, op_step step)
{
    LIST_FOR_EACH(link, &node->open->images) {
        struct image *image = container_of(link, struct image, of_file);
        bool wanted = save_is_running(&image->save) || node->pending ||
                      (image_is_dirty(image) && !image_is_bare(image));
        /* If the file has a newer version, the late output of an orphan is not saved: it is no part
         * of that version (orphans.h). */
        bool is_superseded =
            image->orphans.have_outlived && node->told.mod_revision > image->file.mod_revision;
        if (image->number <= *after || image->removed || !wanted || is_superseded)
            continue;
        *after = image->number;
        image_save(image, op, step);
        return true;
    }
    return false;
}

bool handle_pending_below(const struct fs *fs, const struct node *directory)
{
    LIST_FOR_EACH(link, &fs->nodes.pending) {
        const struct node *node = container_of(link, struct node, of_pending);
        bool pending = node_is_open(node) && !node->removed;
        while (pending && node && node != directory)
            node = node->parent;
        if (pending && node)
            return true;
    }
    return false;
}

void handle_each_pending(const struct fs *fs, const struct node *directory,
                         handle_pending_visit visit, void *context)
{
    LIST_FOR_EACH(link, &fs->nodes.pending) {
        const struct node *node = container_of(link, struct node, of_pending);
        if (node->parent == directory && node_is_open(node) && !node->removed &&
            node->step == STEP_COMPONENT && pending_image(node)->node == node)
            visit(context, node_name(node), pending_image(node)->file.attr.st_ino);
    }
}
