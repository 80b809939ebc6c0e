#include "fs/open/permits.h"

#include <errno.h>
#include <unistd.h>

#include "fs/open/handles.h"
#include "proto/acl.h"
#include "fs/tree/cache.h"
#include "proto/xattr.h"

#define OPEN_TO_EXECUTE 040 /* the kernel's __FMODE_EXEC among the flags of an OPEN */
#define REFUSAL_LOG_PAUSE_MS 10000

struct caller caller_of(const struct fs_op *op)
{
    return (struct caller){op->request.uid, op->request.gid, op->request.pid};
}

/* Rejects op, because the newest attributes of node do not permit it. The first response is ESTALE,
 * so that the kernel checks the call again. If the retry is rejected too, it gets error. */
static bool refuse(struct fs_op *op, const struct node *node, int error)
{
    if (node)
        cache_forget_attr(op->task.fs, node);
    op_answer_errno(op, estale_may_answer(op->task.fs->handles, op->request.pid) ? ESTALE : error);
    return false;
}

static bool permits(struct fs_op *op, const struct node *node, const struct stat *attr,
                    struct bytes acl, int mask)
{
    struct caller caller = caller_of(op);
    /* If the kernel has had these very attributes, its own check is enough. */
    bool is_checked = node && (node->kind != NODE_LIVE || !cache_is_unchecked(node, attr, acl));
    return op->task.is_replay || is_checked || access_permits(&caller, attr, acl, mask) ||
           refuse(op, node, EACCES);
}

bool permits_access(struct fs_op *op, const struct node *node, const struct fs_file *file, int mask)
{
    return permits(op, node, &file->attr, xattr_get(&file->meta, ACL_ACCESS), mask);
}

int permits_mask(int flags)
{
    if (flags & OPEN_TO_EXECUTE)
        return X_OK;
    int access = flags & O_ACCMODE;
    return (access != O_WRONLY ? R_OK : 0) | (access != O_RDONLY || flags & O_TRUNC ? W_OK : 0);
}

bool permits_open(struct fs_op *op, const struct node *node, const struct fs_file *file)
{
    return permits_access(op, node, file, permits_mask(op->request.flags));
}

bool permits_names(struct fs_op *op, struct node *directory, const struct stat *removed)
{
    struct caller caller = caller_of(op);
    const struct stat *attr = &tree_directory(directory)->told.attr;
    if (op->task.is_replay || !tree_directory(directory)->told.known)
        return true;
    if (removed && !access_may_remove(&caller, attr, removed))
        return refuse(op, directory, EPERM);
    return permits(op, tree_directory(directory), attr,
                   blob_bytes(tree_directory(directory)->told.acl), W_OK | X_OK);
}

static void log_refusal(struct fs *fs, struct bytes key)
{
    if (fs_now_ms() < fs->handles->next_refusal_log_ms)
        return;
    fs->handles->next_refusal_log_ms = fs_now_ms() + REFUSAL_LOG_PAUSE_MS;
    fs_say(
        fs, LOG_LEVEL_NOTICE,
        "the setting client_folders forbids creating, removing or renaming \"%.*s\": write to an "
        "existing file, or use \"concordfs put\", \"concordfs del\" or \"concordfs restore\"",
        (int)key.size, (const char *)key.data);
}

bool permits_key(struct fs_op *op, struct bytes key)
{
    struct fs *fs = op->task.fs;
    fs->status_ms = 0; /* the setting may have been stored a moment ago */
    struct bytes setting = bytes_of_text(fs_status(fs)->client_folders);
    bool is_protected = op->request.kind == KERNEL_RENAME ? client_folders_overlap(setting, key)
                                                          : client_folders_contain(setting, key);
    if (!is_protected)
        return true;
    log_refusal(fs, key);
    op_answer_errno(op, EACCES);
    return false;
}

int permits_change(const struct fs_op *op, const struct stat *now, struct access_change *ret)
{
    const struct kernel_request *request = &op->request;
    unsigned set = request->set;
    struct caller caller = caller_of(op);
    *ret = (struct access_change){.sets_mode = set & KERNEL_SET_MODE,
                                  .mode = request->attr.st_mode & 07777,
                                  .sets_uid = set & KERNEL_SET_UID,
                                  .uid = request->attr.st_uid,
                                  .sets_gid = set & KERNEL_SET_GID,
                                  .gid = request->attr.st_gid,
                                  .sets_times = set & (KERNEL_SET_MTIME | KERNEL_SET_ATIME),
                                  .touches = set & (KERNEL_SET_MTIME_NOW | KERNEL_SET_ATIME_NOW),
                                  .acl = blob_bytes(op->node->told.acl)};
    int error = op->task.is_replay ? 0 : access_change(&caller, now, ret);
    bool keeps_owner =
        (!ret->sets_uid || ret->uid == now->st_uid) && (!ret->sets_gid || ret->gid == now->st_gid);
    /* A file without a stored owner shows the mount's user. sed -i and cp -a copy that owner with a
     * chown that changes nothing, which must not store it. */
    enum meta_type type = S_ISDIR(now->st_mode) ? META_DIRECTORY : META_FILE;
    if (keeps_owner && tree_is_mount_user(&op->task.fs->layout, type, request->uid, now->st_gid))
        ret->sets_uid = ret->sets_gid = false;
    return error;
}

int permits_acl(const struct fs_op *op, const struct stat *now, struct access_change *ret,
                bool *ret_is_kept)
{
    struct caller caller = caller_of(op);
    struct bytes acl = op->request.data;
    bool is_access = bytes_equal(op->request.name, ACL_ACCESS);
    *ret = (struct access_change){.sets_mode = is_access && acl.size,
                                  .mode = acl_mode(acl, now->st_mode & 07777)};
    *ret_is_kept = is_access ? acl_is_extended(acl) : acl.size > 0;
    /* Clears the set-group-ID bit if the caller may not set it. The kernel does this itself only
     * for a chmod. An invisible caller keeps the bit, because its groups are unknown. */
    if (ret->mode & S_ISGID && caller.thread > 0 && !access_may_set_gid_bit(&caller, now))
        ret->mode &= ~(mode_t)S_ISGID;
    return access_owns(&caller, now) ? access_change(&caller, now, ret) : EPERM;
}

bool image_permits_adopting(const struct image *image, const struct fs_file *file)
{
    const struct stat *attr = &file->attr;
    struct bytes acl = xattr_get(&file->meta, ACL_ACCESS);
    bool is_sticky = tree_directory(image->node->parent)->told.attr.st_mode & S_ISVTX;
    if ((is_sticky && attr->st_uid != image->maker.uid) ||
        !access_permits(&image->maker, attr, acl, W_OK))
        return false;
    LIST_FOR_EACH(link, &image->shown_by) {
        const struct handle *handle = container_of(link, struct handle, of_image);
        if (!access_permits(&handle->caller, attr, acl, permits_mask(handle->flags & O_ACCMODE)))
            return false;
    }
    return true;
}
