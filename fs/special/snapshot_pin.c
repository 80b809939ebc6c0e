#include "fs/special/snapshot_pin.h"

#include <errno.h>
#include <stdlib.h>

#include "fs/special/past_access.h"
#include "fs/special/snapshot.h"
#include "fs/special/state_internal.h"
#include "proto/base/mem.h"
#include "proto/when.h"

#define BARRIER_SHARED_MS 20 /* see snapshot_pin.h */

static void lookup_start(struct fs_op *op, bool has_barrier);

/* The query also finds a pin of a folder above this one, which does not count. A result without a
 * barrier is used only if it is the pin that the thread has just found behind one. */
static void lookup_on_found(struct fs_op *op, enum err_code code)
{
    const struct history_result *result = op->task.kv.history;
    const struct history_scope scope = snapshot_scope(op);
    struct fs *fs = op->task.fs;
    bool is_found = !code && result->count && history_scope_equal(&result->pins[0].scope, &scope);
    kv_rev revision = is_found ? result->pins[0].revision : 0;
    if (is_found && snapshot_of(op)->has_barrier) {
        fs->special_state->pin.thread = op->request.pid;
        fs->special_state->pin.folder = op->node->id;
        fs->special_state->pin.revision = revision;
        fs->special_state->pin.newest = op->task.kv.revision;
        fs->special_state->pin.at_ms = op->received_ns / NS_PER_MS;
    }
    if (code != ERR_OK)
        op_answer_code(op, code, true);
    else if (!snapshot_of(op)->has_barrier && revision != fs->special_state->pin.revision)
        lookup_start(op, true);
    else if (!is_found)
        op_answer_errno(op, ENOENT);
    else
        snapshot_answer(op, revision);
}

static void lookup_start(struct fs_op *op, bool has_barrier)
{
    const struct history_query query = {.kind = HISTORY_PINS,
                                        .scope = snapshot_scope(op),
                                        .name = op->request.name,
                                        .serializable = !has_barrier};
    snapshot_of(op)->has_barrier = has_barrier;
    snapshot_query(op, &query, lookup_on_found);
}

/* Returns true if op asks for the pin that was found last, and the store has not changed since. */
static bool is_repeated(const struct fs_op *op)
{
    struct fs *fs = op->task.fs;
    return op->node->id == fs->special_state->pin.folder &&
           node_find(&fs->nodes, op->node, NODE_PAST, STEP_COMPONENT, op->request.name,
                     fs->special_state->pin.revision) &&
           kv_is_current(fs->kv, fs->special_state->pin.newest,
                         fs->options.reads == FS_READS_LEASE);
}

void snapshot_pin_lookup(struct fs_op *op)
{
    const struct fs *fs = op->task.fs;
    bool is_walking = op->request.pid > 0 && op->request.pid == fs->special_state->pin.thread &&
                      fs_now_ms() - fs->special_state->pin.at_ms < BARRIER_SHARED_MS;
    if (!past_access_allows_pins(op))
        op_answer_errno(op, ENOENT);
    else if (is_repeated(op))
        snapshot_answer(op, fs->special_state->pin.revision);
    else
        lookup_start(op, !is_walking);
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

/* An errno cannot name the limit, so the log does. */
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
    if (code == ERR_TOO_WIDE)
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
