#include "fs/special/snapshot.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "fs/open/permits.h"
#include "fs/special/past_access.h"
#include "fs/special/state_internal.h"
#include "fs/tree/cache.h"
#include "proto/acl.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/when.h"
#include "proto/xattr.h"

void snapshot_attr(const struct fs *fs, const struct node *node, struct stat *ret)
{
    const struct stat *live = &node->parent->told.attr;
    uint64_t ino = layout_past_ino(hash_u64(live->st_ino), 0);
    layout_virtual(&fs->layout, ino, S_IFDIR | 0555, 0, layout_time(live->st_mtim), ret);
    ret->st_uid = live->st_uid;
    ret->st_gid = live->st_gid;
    ret->st_nlink = 1; /* 2 would tell find(1) that it contains no folders */
    if (geteuid() != 0) { /* the kernel must let the member's user create pins */
        ret->st_uid = geteuid();
        ret->st_mode |= S_IWUSR;
    }
}

struct node *snapshot_take_node(struct fs_op *op, enum node_kind kind, struct bytes name, kv_rev revision)
{
    struct nodes *nodes = &op->task.fs->nodes;
    struct node *node = node_find(nodes, op->node, kind, STEP_COMPONENT, name, revision);
    node = node ? node_ref(node) : node_new(nodes, op->node, kind, STEP_COMPONENT, name, revision);
    node_unref(nodes, op->examined);
    return op->examined = node;
}

struct history_scope snapshot_scope(struct fs_op *op)
{
    return history_scope_of_directory(task_directory(&op->task, op->node));
}

void snapshot_query(struct fs_op *op, const struct history_query *query, op_step step)
{
    struct history_query *copy = ARENA_NEW(&op->task.arena, struct history_query);
    *copy = *query;
    copy->serializable |= op->task.fs->options.reads == FS_READS_LOCAL;
    task_prepare(&op->task, KV_HISTORY_QUERY)->query = copy;
    op_submit(op, step);
}

/* ---- .snapshot ---- */

static void self_on_stat(struct fs_op *op, enum err_code code);

/* The kernel has just checked the folder, behind a read barrier. */
void snapshot_lookup_self(struct fs_op *op) { op_look(op, op->node, false, self_on_stat); }

static void self_on_stat(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK) {
        op_answer_code(op, code, true);
        return;
    }
    if (!op->node->told.known)
        cache_told(op->node, &op->task.file);
    struct node *node = snapshot_take_node(op, NODE_SNAPSHOTS, op->request.name, 0);
    struct fs_file file = {0};
    snapshot_attr(op->task.fs, node, &file.attr);
    op_answer_entry(op, node, &file);
}

static void opendir_on_stat(struct fs_op *op, enum err_code code)
{
    const struct caller caller = caller_of(op);
    const struct fs_file *folder = &op->task.file;
    if (code == ERR_OK && !access_permits(&caller, &folder->attr, xattr_get(&folder->meta, ACL_ACCESS), R_OK))
        code = ERR_DENIED;
    snapshot_of(op)->step(op, code);
}

void snapshot_opendir(struct fs_op *op, op_step step)
{
    snapshot_of(op)->step = step;
    op_look(op, op->node->parent, true, opendir_on_stat);
}

/* ---- a name of a revision ---- */

static void find_on_permitted(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK)
        op_look(op, op->examined, false, snapshot_of(op)->step);
    else
        snapshot_of(op)->step(op, code);
}

static void find_on_applied(struct fs_op *op, enum err_code code)
{
    const struct node *node = op->examined;
    if (code == ERR_OK)
        past_access_test(op, &(struct past_question){.node = node, .revision = node->revision}, find_on_permitted);
    else
        snapshot_of(op)->step(op, code);
}

/* A count at the revision, of a key that cannot be: it costs one point read and answers COMPACTED or
 * FUTURE where the revision is not kept or not yet. */
void snapshot_find(struct fs_op *op, kv_rev revision, op_step step)
{
    snapshot_take_node(op, NODE_PAST, op->request.name, revision);
    snapshot_of(op)->step = step;
    struct kv_request *request = task_prepare(&op->task, KV_RANGE);
    request->range = (struct kv_range){.key = BYTES_LITERAL("\0"), .revision = revision,
                                       .count_only = true,
                                       .serializable = op->task.fs->options.reads == FS_READS_LOCAL};
    op_submit(op, find_on_applied);
}

/* ---- .snapshot/REV ---- */

static void revision_on_found(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK && !S_ISDIR(op->task.file.attr.st_mode))
        code = ERR_NOT_FOUND;
    if (code == ERR_OK)
        op_answer_entry(op, op->examined, &op->task.file);
    else
        op_answer_code(op, code, true);
}

void snapshot_answer(struct fs_op *op, kv_rev revision)
{
    snapshot_take_node(op, NODE_PAST, op->request.name, revision);
    snapshot_of(op)->step = revision_on_found;
    find_on_applied(op, ERR_OK);
}

static void time_on_resolved(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK && op->task.kv.history->points[0].revision == 0)
        code = ERR_COMPACTED;
    if (code == ERR_OK)
        snapshot_answer(op, op->task.kv.history->points[0].revision);
    else
        op_answer_code(op, code, true);
}

static void lookup_time(struct fs_op *op, kv_time time)
{
    kv_time *times = ARENA_NEW(&op->task.arena, kv_time);
    *times = time;
    snapshot_query(op, &(struct history_query){.kind = HISTORY_TIMES, .times = times, .time_count = 1,
                                               .must_be_final = true, .serializable = true},
                   time_on_resolved);
}

void snapshot_lookup(struct fs_op *op)
{
    struct when when = when_parse_name(op->request.name);
    if (when.kind == WHEN_REVISION)
        snapshot_find(op, when.revision, revision_on_found);
    else if (when.kind == WHEN_TIME)
        lookup_time(op, when.time);
    else if (when.kind == WHEN_PIN)
        snapshot_pin_lookup(op);
    else
        op_answer_errno(op, ENOENT);
}

/* ---- pins ---- */

#define BARRIER_SHARED_MS 20 /* see snapshot.h */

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
