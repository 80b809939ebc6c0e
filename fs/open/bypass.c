#include "fs/open/bypass.h"

void bypass_on_shown(const struct fs_op *op, const struct node *node, const struct image *shown)
{
    /* The writer's own fstat(2) is no bypass. An invisible caller cannot be identified, so its
     * GETATTR is taken for the writer's if it gets the saved version. Any other program is noticed
     * anyway: a call by name begins with a LOOKUP, and the fstat(2) of a reader gets the image of
     * that reader. */
    bool is_writer = op->request.pid == 0 && op->request.kind == KERNEL_GETATTR && !shown;
    if (op->task.is_replay || is_writer)
        return;
    LIST_FOR_EACH(link, &node->open->images) {
        const struct image *image = container_of(link, struct image, of_file);
        if (image_is_rewrite(image) && image_is_dirty(image) && image != shown)
            node->open->is_bypassed = true;
    }
}

void bypass_on_request(const struct fs_op *op)
{
    const struct kernel_request *request = &op->request;
    const struct handle *reader = request->kind == KERNEL_READ ? handle_of(op) : NULL;
    if (reader)
        bypass_on_shown(op, op->node, reader->image);
    else if (request->kind == KERNEL_OPEN && (request->flags & O_ACCMODE) != O_WRONLY)
        bypass_on_shown(op, op->node, NULL);
}
