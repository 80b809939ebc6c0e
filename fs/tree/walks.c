#include "fs/tree/walks.h"

void walks_begin(struct walks *walks, pid_t thread, uint64_t node, uint64_t moves)
{
    struct walk *last = &walks->last[(size_t)thread % WALKS_THREADS];
    if (thread > 0)
        *last = (struct walk){node, moves, last->earlier, thread, false};
}

struct walk walks_advance(struct walks *walks, const struct kernel_request *request)
{
    struct walk *last = &walks->last[(size_t)request->pid % WALKS_THREADS], before = *last;
    if (before.thread != request->pid)
        return (struct walk){0};
    last->earlier = request->kind == KERNEL_LOOKUP ? before.node : 0;
    if (request->node == before.node && request->kind == KERNEL_GETATTR)
        last->has_attributes = true;
    else if (request->node != before.node || request->kind != KERNEL_GETXATTR) /* of an ACL */
        last->node = 0;
    return before;
}
