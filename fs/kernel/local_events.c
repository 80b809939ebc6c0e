#include "fs/kernel/local_events.h"

#include "fs/kernel/state_internal.h"
#include "fs/tree/task.h"

void local_events_on_request(const struct fs_op *op)
{
    enum kernel_kind kind = op->request.kind;
    if (kind == KERNEL_WRITE || kind == KERNEL_FALLOCATE || op_is_change(op))
        op->node->changed_request = op->task.fs->requests;
}

/* Returns the node at which the kernel has reported the last change, or NULL. */
static struct node *find_reported(struct fs *fs, const struct notify_place *place)
{
    struct bytes name = bytes_skip(place->key, task_base_at(place->key));
    struct node *node = NULL, *last = place->node;
    while ((node = node_next_at(&fs->nodes, place->parent, name, node)) != NULL)
        if (node->changed_request > (last ? last->changed_request : 0))
            last = node;
    return last;
}

/* Returns true if a program may have got the version before the one that node has just saved. The
 * current node can show it from the kernel's cache, without a request. */
static bool may_have_shown_old_version(const struct node *node)
{
    return node->open->is_bypassed || !node->current;
}

/* The other names of a file with hard links are reported next, in the same revision, and may have
 * no node. bypassed_revision makes them get the extra event too. */
void local_events_on_changed(struct fs *fs, const struct notify_place *place, unsigned changes)
{
    if (!place->parent)
        return;
    struct notify_place reported = *place;
    struct node *node = reported.node = find_reported(fs, place);
    notify_other_nodes(fs, &reported, changes);
    if (!(changes & KV_CHANGED_VALUE))
        return;
    if (node && may_have_shown_old_version(node)) {
        node->open->is_bypassed = false;
        fs->kernel_state->bypassed_revision = fs->own_revision;
    }
    if (fs->kernel_state->bypassed_revision == fs->own_revision)
        notify_saved(fs, &reported);
}
