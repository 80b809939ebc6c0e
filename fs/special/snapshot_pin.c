#include "fs/special/snapshot_pin.h"

#include <errno.h>
#include <stdlib.h>

#include "fs/special/past_access.h"
#include "fs/special/snapshot.h"
#include "proto/base/mem.h"
#include "proto/when.h"

/* The query also finds a pin of a folder above this one. */
static void lookup_on_found(struct fs_op *op, enum err_code code)
{
    const struct history_result *result = op->task.kv.history;
    const struct history_scope scope = snapshot_scope(op);
    if (code != ERR_OK)
        op_answer_code(op, code, true);
    else if (result->count == 0 || !history_scope_equal(&result->pins[0].scope, &scope))
        op_answer_errno(op, ENOENT);
    else
        snapshot_answer(op, result->pins[0].revision);
}

void snapshot_pin_lookup(struct fs_op *op)
{
    const struct history_query query = {
        .kind = HISTORY_PINS, .scope = snapshot_scope(op), .name = op->request.name};
    if (past_access_allows_pins(op))
        snapshot_query(op, &query, lookup_on_found);
    else
        op_answer_errno(op, ENOENT);
}

/* name_error is the response to a name that no pin can have. */
static void submit_change(struct fs_op *op, enum history_action action, int name_error,
                          op_step step)
{
    if (!op_may_change(op, op->node->parent))
        return;
    if (!past_access_allows_pins(op)) {
        op_answer_errno(op, EACCES);
        return;
    }
    if (!when_is_pin_name(op->request.name)) {
        op_answer_errno(op, name_error);
        return;
    }
    struct history_change *change = ARENA_NEW(&op->task.arena, struct history_change);
    *change = (struct history_change){
        .action = action, .scope = snapshot_scope(op), .name = op->request.name};
    struct kv_request *request = task_prepare(&op->task, KV_HISTORY_CHANGE);
    request->change = change;
    request->privileged = true;
    request->author = op_author(op);
    op_submit(op, step);
}

/* An errno cannot name the limit or the feature level, so the log does. */
static void log_refusal(struct fs_op *op)
{
    struct fs_loop *loop = op->task.fs->loop;
    struct bytes folder = task_directory(&op->task, op->node), name = op->request.name;
    char *line = mem_xformat("cannot create the pin \"%.*s\" of \"%.*s\": %s", (int)name.size,
                             (const char *)name.data, (int)folder.size, (const char *)folder.data,
                             op->task.kv.err.text);
    if (loop->say)
        loop->say(loop, LOG_LEVEL_WARNING, line);
    free(line);
}

static void create_on_committed(struct fs_op *op, enum err_code code)
{
    if (code == ERR_TOO_WIDE || code == ERR_NOT_CAPABLE)
        log_refusal(op);
    if (code == ERR_OK)
        snapshot_answer(op, KV_PIN_BASE + op->task.kv.revision);
    else
        op_answer_code(op, code == ERR_TOO_WIDE ? ERR_TOO_BIG : code, true);
}

void snapshot_pin_create(struct fs_op *op)
{
    submit_change(op, HISTORY_PIN, EINVAL, create_on_committed);
}

static void release_on_committed(struct fs_op *op, enum err_code code)
{
    op_answer_code(op, code, true);
}

void snapshot_pin_release(struct fs_op *op)
{
    submit_change(op, HISTORY_UNPIN, EROFS, release_on_committed);
}
