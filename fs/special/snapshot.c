#include "fs/special/snapshot.h"

#include <errno.h>
#include <unistd.h>

#include "fs/open/permits.h"
#include "fs/special/past_access.h"
#include "fs/special/snapshot_pin.h"
#include "fs/special/state_internal.h"
#include "proto/acl.h"
#include "fs/tree/cache.h"
#include "proto/xattr.h"
#include "proto/base/hash.h"
#include "proto/when.h"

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
