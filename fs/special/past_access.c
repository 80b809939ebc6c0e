#include "fs/special/past_access.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "fs/open/handles.h"
#include "fs/open/permits.h"
#include "fs/tree/acl.h"
#include "fs/tree/xattr.h"

/* What the request needs of its own node, as for access(2). */
static int wants_of(const struct fs_op *op)
{
    switch (op->request.kind) {
    case KERNEL_LOOKUP:
        return X_OK;
    case KERNEL_OPENDIR:
    case KERNEL_GETXATTR:
        return R_OK;
    case KERNEL_OPEN:
        return permits_mask(op->request.flags);
    default:
        return 0;
    }
}

static bool is_exempt(const struct fs_op *op)
{
    return op->request.uid == 0 || op->task.is_replay;
}

static bool needs_check(const struct fs_op *op)
{
    struct stat attr;
    switch (op->request.kind) {
    case KERNEL_LOOKUP:
    case KERNEL_OPENDIR:
    case KERNEL_READLINK:
    case KERNEL_LISTXATTR:
        return true;
    case KERNEL_GETXATTR:
        return !acl_is_name(op->request.name); /* else the kernel's own check */
    /* else it is refused anyway */
    case KERNEL_OPEN:
        return (op->request.flags & O_ACCMODE) == O_RDONLY;
    /* else an fstat */
    case KERNEL_GETATTR:
        return !handle_attr_for(op, &attr);
    default:
        return false;
    }
}

/* Returns true if the file that was looked up last grants what the check needs of it. */
static bool is_granted(const struct fs_op *op)
{
    const struct caller caller = caller_of(op);
    const struct fs_file *file = &op->task.file;
    return access_permits(&caller, &file->attr, xattr_get(&file->meta, ACL_ACCESS),
                          op->keep.past.wants);
}

/* A "x%+" has no permissions, nor has a root that no key names. */
static bool is_open_to_all(const struct fs_op *op, const struct node *node)
{
    return node->step == STEP_PARTIAL ||
           (node_is_root(node) && op->task.fs->layout.prefix.size == 0);
}

/* Ends op unless the result of a lookup lets the check continue. Returns true if it has ended. */
static bool try_reject(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK && code != ERR_NOT_FOUND)
        op_answer_code(op, code, op->request.kind == KERNEL_LOOKUP);
    else if (code == ERR_OK && !is_granted(op))
        op_answer_errno(op, EACCES);
    else
        return false;
    return true;
}

static void look(struct fs_op *op, enum kv_life life, kv_rev revision, op_step step)
{
    bool current = !op->keep.past.is_current;
    op->keep.past.is_current = true;
    op_look_history(op, op->keep.past.key, life, revision, current, step);
}

static void look_at_last_state(struct fs_op *op, kv_rev revision, op_step step)
{
    look(op, op->keep.past.is_directory ? KV_LIFE_DIRECTORY : KV_LIFE_VALUE, revision, step);
}

/* The key of a node follows the live folder in which .snapshot was entered. If that folder was
 * renamed during the check, the request would use keys that were not checked. */
static void check_end(struct fs_op *op)
{
    void (*next)(struct fs_op * op) = op->keep.past.next;
    bool has_moved = !bytes_equal(task_key(&op->task, op->keep.past.node), op->keep.past.node_key);
    memset(&op->keep, 0, sizeof(op->keep));
    if (has_moved)
        op_answer_errno(op, ESTALE);
    else
        next(op);
}

static void check_on_old_state(struct fs_op *op, enum err_code code);
static void check_on_last_at_key(struct fs_op *op, enum err_code code);
static void check_on_last_state(struct fs_op *op, enum err_code code);

static void check_folder(struct fs_op *op, struct bytes key, int wants)
{
    op->keep.past.key = key;
    op->keep.past.is_directory = true;
    op->keep.past.wants = wants;
    look(op, KV_LIFE_ANY, op->keep.past.revision, check_on_old_state);
}

/* Continues with the folder that contains the key, up to the root of the mount. */
static void check_parent(struct fs_op *op)
{
    struct bytes key = op->keep.past.key;
    size_t base = task_base_at(key);
    if (!op->keep.past.is_directory && op->keep.past.node->step == STEP_OWN_VALUE)
        check_folder(op, key, X_OK);
    else if (base > 0 && base >= op->task.fs->layout.prefix.size)
        check_folder(op, task_folder_of(key), X_OK);
    else
        check_end(op);
}

static void check_on_old_state(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK && !S_ISDIR(op->task.file.attr.st_mode))
        code = ERR_NOT_FOUND;
    if (!try_reject(op, code))
        look_at_last_state(op, 0, check_on_last_at_key);
}

/* The last file or directory at the key may have been created after the revision. Then the one of
 * that revision is a different one, with permissions of its own. */
static void check_on_last_at_key(struct fs_op *op, enum err_code code)
{
    const struct fs_file *file = &op->task.file;
    if (try_reject(op, code))
        return;
    kv_rev created =
        S_ISDIR(file->attr.st_mode) ? file->directory_create_revision : file->create_revision;
    if (code == ERR_OK && created > op->keep.past.revision)
        look_at_last_state(op, op->keep.past.revision, check_on_last_state);
    else
        check_parent(op);
}

static void check_on_last_state(struct fs_op *op, enum err_code code)
{
    if (!try_reject(op, code))
        check_parent(op);
}

/* Checks wants at the key of node, and then the folders above it. */
static void check_start(struct fs_op *op, const struct node *node, kv_rev revision, int wants,
                        void (*next)(struct fs_op *op))
{
    memset(&op->keep, 0, sizeof(op->keep));
    op->keep.past.next = next;
    op->keep.past.node = node;
    op->keep.past.node_key = op->keep.past.key = task_key(&op->task, node);
    op->keep.past.revision = revision;
    op->keep.past.wants = wants;
    if (wants == 0 || is_open_to_all(op, node))
        check_parent(op);
    else if (S_ISDIR(node->told.attr.st_mode))
        check_folder(op, op->keep.past.key, wants);
    else
        look_at_last_state(op, 0, check_on_last_at_key);
}

void past_access(struct fs_op *op, void (*next)(struct fs_op *op))
{
    if (is_exempt(op) || !needs_check(op))
        next(op);
    else
        check_start(op, op->node, op->node->revision, wants_of(op), next);
}

void past_access_enter(struct fs_op *op, kv_rev revision, void (*next)(struct fs_op *op))
{
    if (is_exempt(op))
        next(op);
    else
        check_start(op, op->node->parent, revision, 0, next);
}
