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

static bool is_asked_about(const struct fs_op *op)
{
    struct stat attr;
    if (op->request.uid == 0 || op->task.is_replay)
        return false;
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

static bool permits(const struct fs_op *op, const struct fs_file *file, int wants)
{
    const struct caller caller = caller_of(op);
    return access_permits(&caller, &file->attr, xattr_get(&file->meta, ACL_ACCESS), wants);
}

/* A "x%+" has no permissions, nor has a root that no key names. */
static bool is_open_to_all(const struct fs_op *op, const struct node *node)
{
    return node->step == STEP_PARTIAL ||
           (node_is_root(node) && op->task.fs->layout.prefix.size == 0);
}

static void past_on_last(struct fs_op *op, enum err_code code);

static void past_end(struct fs_op *op)
{
    void (*next)(struct fs_op * op) = op->keep.past.next;
    memset(&op->keep, 0, sizeof(op->keep));
    next(op);
}

static void past_above(struct fs_op *op)
{
    struct node *node = op->keep.past.node;
    op->keep.past.node = node_is_revision(node) ? NULL : node->parent;
    op->keep.past.wants = X_OK;
}

static void past_check(struct fs_op *op)
{
    while (op->keep.past.node &&
           (op->keep.past.wants == 0 || is_open_to_all(op, op->keep.past.node)))
        past_above(op);
    if (!op->keep.past.node) {
        past_end(op);
        return;
    }
    bool current = !op->keep.past.is_current;
    op->keep.past.is_current = true;
    op_look_last(op, op->keep.past.node, 0, current, past_on_last);
}

/* Goes on with the directory above, unless what was found refuses the caller. */
static void past_judge(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK && code != ERR_NOT_FOUND) {
        op_answer_code(op, code, false);
    } else if (code == ERR_OK && !permits(op, &op->task.file, op->keep.past.wants)) {
        op_answer_errno(op, EACCES);
    } else {
        past_above(op);
        past_check(op);
    }
}

/* What stands there today, or stood there last, may have come after the revision: then it is
 * another file or directory, and the one of then has permissions of its own. */
static void past_on_last(struct fs_op *op, enum err_code code)
{
    const struct fs_file *file = &op->task.file;
    struct node *node = op->keep.past.node;
    kv_rev created =
        S_ISDIR(file->attr.st_mode) ? file->directory_create_revision : file->create_revision;
    if (code == ERR_OK && created > node->revision && permits(op, file, op->keep.past.wants))
        op_look_last(op, node, node->revision, false, past_judge);
    else
        past_judge(op, code);
}

void past_access(struct fs_op *op, void (*next)(struct fs_op *op))
{
    if (!is_asked_about(op)) {
        next(op);
        return;
    }
    op->keep.past.next = next;
    op->keep.past.node = op->node;
    op->keep.past.wants = wants_of(op);
    past_check(op);
}
