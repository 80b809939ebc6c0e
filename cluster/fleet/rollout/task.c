#include "cluster/fleet/rollout/task.h"

#include "proto/base/check.h"

#include "proto/rollout.h"

static void on_done(struct kv_request *request, enum err_code code)
{
    struct task *task = container_of(request, struct task, request);
    CHECK(task->state == TASK_RUNNING);
    task->state = TASK_ENDED;
    task->code = code;
    task->wake(task->context);
}

static void submit(struct task *task, struct kv_request request)
{
    CHECK(task->state == TASK_IDLE);
    task->state = TASK_RUNNING;
    task->request = request;
    /* privileged allows writes of system keys. is_guest makes this member's own mount treat the
     * changes as those of another writer. */
    task->request.privileged = task->request.is_guest = true;
    task->request.done = on_done;
    kv_submit(task->kv, &task->request);
}

void task_write(struct task *task)
{
    submit(task, (struct kv_request){.kind = KV_TXN, .txn = task->txn.txn});
}

void task_query(struct task *task, struct history_query query)
{
    task->query = query;
    task->query.serializable = true;
    task->query.scope.key = arena_copy(&task->arena, query.scope.key);
    task->query.after = arena_copy(&task->arena, query.after);
    submit(task, (struct kv_request){.kind = KV_HISTORY_QUERY, .query = &task->query});
}

void task_change(struct task *task, struct history_change change)
{
    task_change_for(task, BYTES_EMPTY, change);
}

void task_change_for(struct task *task, struct bytes requester, struct history_change change)
{
    task->author = (struct author){.program = ROLLOUT_AUTHOR,
                                   .requester = arena_copy(&task->arena, requester)};
    task->change = change;
    task->change.scope.key = arena_copy(&task->arena, change.scope.key);
    task->change.name = arena_copy(&task->arena, change.name);
    task->change.message = arena_copy(&task->arena, change.message);
    task->change.edits = arena_copy(&task->arena, change.edits);
    submit(task, (struct kv_request){
                     .kind = KV_HISTORY_CHANGE, .change = &task->change, .author = &task->author});
}

/* An error of the kind ERR_KIND_RESULT is the store's answer to the request, and a repeat would get
 * the same answer. NO_SPACE is the exception, since space can become free. */
bool task_may_retry(const struct task *task)
{
    CHECK(task->state == TASK_ENDED);
    return task->code && (task->code == ERR_NO_SPACE || err_kind(task->code) != ERR_KIND_RESULT);
}

void task_reset(struct task *task)
{
    CHECK(task->state != TASK_RUNNING);
    kv_request_release(&task->request);
    fleet_txn_release(&task->txn);
    arena_release(&task->arena);
    task->state = TASK_IDLE;
}

void task_cancel(struct task *task)
{
    kv_cancel(task->kv, &task->request);
}
