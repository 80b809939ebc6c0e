#include "fs/open/open_turn.h"

#include "fs/open/handles.h"

/* How long after its OPEN an unused handle may still get its truncation. The first limit is for a
 * write-only handle, the second for a handle that can also read. Programs often leave the second
 * kind idle, so later opens wait less for it. */
#define WRITER_WAIT_MS 1000
#define UPDATER_WAIT_MS 50

struct open_wait {
    struct fs_timer timer;
    struct fs_op *op;
    op_step step;
};

static bool may_truncate(pid_t thread, int flags)
{
    return thread == 0 && (flags & O_ACCMODE) != O_RDONLY && !(flags & O_APPEND);
}

static bool expects_truncation(const struct node *node)
{
    for (const struct handle *handle = NULL; (handle = handle_next_own(node, 0, handle)) != NULL;) {
        int64_t wait_ms = handle->readable ? UPDATER_WAIT_MS : WRITER_WAIT_MS;
        if (handle->state == HANDLE_OPENING && may_truncate(handle->caller.thread, handle->flags) &&
            fs_now_ms() - handle->checked_ms < wait_ms)
            return true;
    }
    return false;
}

static void on_waited(struct fs_timer *timer)
{
    const struct open_wait *wait = container_of(timer, struct open_wait, timer);
    if (expects_truncation(wait->op->node))
        fs_timer_set(wait->op->task.fs, timer, 1);
    else
        wait->step(wait->op, ERR_OK);
}

bool open_turn_await(struct fs_op *op, op_step step)
{
    if (!may_truncate(op->request.pid, op->request.flags) || !expects_truncation(op->node))
        return false;
    struct open_wait *wait = ARENA_NEW(&op->task.arena, struct open_wait);
    *wait = (struct open_wait){.op = op, .step = step};
    fs_timer_init(&wait->timer, on_waited);
    fs_timer_set(op->task.fs, &wait->timer, 1);
    return true;
}
