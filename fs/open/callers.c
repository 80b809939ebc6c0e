#include "fs/open/callers.h"

#include <sched.h>

#include "fs/kernel/invisible.h"
#include "fs/open/handles.h"
#include "proto/base/check.h"

#define LINEAGE_MS 1000
#define CALL_WAIT_MS 200 /* for a preempted caller to begin waiting */

pid_t callers_process(const struct fs_op *op)
{
    return process_of(op->task.fs->handles->processes, op->request.pid);
}

bool callers_descend(struct handles *handles, pid_t process, pid_t ancestor)
{
    if (process <= 0 || ancestor <= 0)
        return false;
    struct process_lineage *lineage = &handles->lineages[process % LINEAGES_KEPT];
    int64_t now = fs_now_ms();
    if (lineage->processes[0] != process || now >= lineage->until_ms)
        *lineage = (struct process_lineage){{process}, 1, now + LINEAGE_MS};
    for (uint32_t i = 0; i < LINEAGE_LENGTH_MAX; i++) {
        CHECK(i <= lineage->length);
        if (i == lineage->length)
            lineage->processes[lineage->length++] =
                handles->processes->parent_of(handles->processes, lineage->processes[i - 1]);
        if (lineage->processes[i] == ancestor || lineage->processes[i] <= 1)
            return lineage->processes[i] == ancestor;
    }
    return false;
}

bool callers_may_be_fork(const struct fs_op *op, pid_t process)
{
    struct handles *handles = op->task.fs->handles;
    struct process_door *door = handles->processes;
    CHECK(op->request.kind != KERNEL_FLUSH);
    return op->request.pid > 0 && process > 0 && door->is_fork(door, op->request.pid) != PROC_NO &&
           (callers_descend(handles, callers_process(op), process) ||
            door->parent_of(door, process) < 0);
}

/* ---- the system call ---- */

struct call_wait {
    struct fs_timer timer;
    struct fs_op *op;
    op_step step;
    int64_t until_ms;
};

/* /proc has refused to show the system call. Guesses from the preceding requests whether a GETATTR
 * is by name: such a call begins with a LOOKUP (fs/tree/walks.h). At the first refusal the kernel
 * may still have cached names, so a missing LOOKUP proves nothing and the call stays unknown. */
static void infer_call(struct fs_op *op)
{
    struct fs *fs = op->task.fs;
    if (op->request.kind == KERNEL_GETATTR && fs_needs_lookups(fs))
        op->call.kind =
            walk_has_just_found(op->walk, op->node->id) ? CALL_STAT_NAME : CALL_STAT_DESCRIPTOR;
    invisible_note_refusal(fs, FS_SIGHT_NO_CALLS);
}

bool callers_is_opening(const struct fs_op *op)
{
    CHECK(op->request.kind == KERNEL_SETATTR);
    enum proc_answer answer = op->request.pid > 0 ? intent_is_open(op->request.pid) : PROC_NO;
    /* The SETATTR of truncate(2) follows the LOOKUP of the node, so op->walk still names that node.
     * In open(2), the OPEN comes between the two, and has cleared op->walk. */
    if (answer == PROC_UNKNOWN)
        return fs_needs_lookups(op->task.fs) && op->walk.node != op->node->id;
    return answer == PROC_YES;
}

bool callers_is_renaming(const struct fs_op *op, const struct node *node)
{
    struct process_door *door = op->task.fs->handles->processes;
    CHECK(op->request.kind == KERNEL_LOOKUP);
    enum proc_answer answer = door->is_renaming(door, op->request.pid);
    return answer == PROC_UNKNOWN ? walk_has_just_found(op->walk, node->id) : answer == PROC_YES;
}

/* Returns false if the caller is still running. */
static bool read_call(struct fs_op *op)
{
    struct process_door *door = op->task.fs->handles->processes;
    op->call = op->request.pid > 0 ? door->call_of(door, op->request.pid)
                                   : (struct intent_call){CALL_UNKNOWN, -1};
    if (op->call.kind == CALL_UNKNOWN && op->request.pid > 0)
        infer_call(op);
    return op->call.kind != CALL_RUNNING;
}

static void on_waited(struct fs_timer *timer)
{
    struct call_wait *wait = container_of(timer, struct call_wait, timer);
    struct fs_op *op = wait->op;
    if (!read_call(op) && fs_now_ms() < wait->until_ms) {
        fs_timer_set(op->task.fs, timer, 1);
        return;
    }
    if (op->call.kind == CALL_RUNNING)
        op->call.kind = CALL_UNKNOWN;
    wait->step(op, ERR_OK);
}

/* /proc shows the system call only once the caller sleeps. But the caller's request wakes the loop
 * thread, which often takes over the caller's CPU core before the caller has gone to sleep. So this
 * function yields the core, and then polls. */
bool callers_await_call(struct fs_op *op, op_step step)
{
    if (op->call.kind != CALL_UNASKED || read_call(op))
        return false;
    sched_yield();
    if (read_call(op))
        return false;
    struct call_wait *wait = ARENA_NEW(&op->task.arena, struct call_wait);
    *wait = (struct call_wait){.op = op, .step = step, .until_ms = fs_now_ms() + CALL_WAIT_MS};
    fs_timer_init(&wait->timer, on_waited);
    fs_timer_set(op->task.fs, &wait->timer, 0);
    return true;
}
