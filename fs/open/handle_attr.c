/* Attributes of open files: what a process with a handle is told, and changes that are staged with what
 * it writes, so that tar, cp and rsync cost one commit a file. */
#include <errno.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/open/coherence.h"
#include "fs/open/handles.h"
#include "fs/open/inode.h"
#include "fs/open/order.h"
#include "fs/open/permits.h"
#include "fs/tree/cache.h"
#include "proto/acl.h"
#include "fs/tree/intent.h"
#include "proto/xattr.h"

/* ---- what a process sees ---- */

static int rank(const struct image *image)
{
    if (image_is_dirty(image))
        return image->is_replaced || (!image->is_apart && image_is_bare(image)) ? 2 : 3;
    return image == image->node->open->coherent;
}

/* The wanted one of this process's handles on the node: of those with unsaved changes if there is one (a truncation
 * that is replaced, or in place, comes last), else of those under a lock, else of all, the last opened. */
static struct handle *find_handle(const struct node *node, pid_t pid, bool (*wants)(const struct handle *))
{
    struct handle *best = NULL;
    for (struct handle *handle = NULL; (handle = handle_next_own(node, pid, handle)) != NULL;) {
        if (!wants(handle))
            continue;
        int more = best ? rank(handle->image) - rank(best->image) : 1;
        if (more > 0 || (more == 0 && handle->number > best->number))
            best = handle;
    }
    return best;
}

/* A rewrite with nothing of its own to show gives way to later changes of this host, and under a lock to those of any. */
static bool wants_any(const struct handle *handle)
{
    const struct image *image = handle->image;
    const struct open_file *file = handle->node->open;
    if (!image->is_apart || image->owes_truncation)
        return !image->owes_truncation;
    if (!image_is_dirty(image))
        return !file->coherent && file->own_last <= image->file.mod_revision;
    return !coherence_has_overtaken(image) && (!image->yields || file->own_last <= image->changed_after);
}

/* Takes attribute changes: its file was just made, or it has something to save. */
static bool wants_staging(const struct handle *handle)
{
    const struct image *image = handle->image;
    return image->made_here || (handle->writable && image_is_dirty(image));
}

/* The handle of an OPEN with O_TRUNC: the kernel asks for size 0 right after it, from the same thread, and says no
 * handle. truncate(2) looks the same, but first checks the permission with a GETATTR, because OPEN has invalidated the
 * attributes. O_TRUNC sends one only for a set-id file, or for a security module. */
static struct handle *find_fresh(const struct node *node, pid_t pid)
{
    struct handle *best = NULL;
    for (struct handle *handle = NULL; (handle = handle_next_own(node, pid, handle)) != NULL;) {
        bool is_fresh = handle->writable && !handle->wrote && !handle->is_rewriter;
        if (is_fresh && handle->caller.thread == pid && (!best || handle->number > best->number))
            best = handle;
    }
    bool is_set_id = node->told.attr.st_mode & (S_ISUID | S_ISGID);
    return best && best->saw_getattr && !is_set_id && !intent_is_open(pid) ? NULL : best;
}

void handle_on_getattr(const struct fs_op *op)
{
    pid_t pid = op->request.pid;
    for (struct handle *handle = NULL;
         pid > 0 && (handle = handle_next_own(op->node, pid, handle)) != NULL;) {
        if (handle->saw_getattr || handle->caller.thread != pid)
            continue;
        handle->saw_getattr = true;
        record_touch(&handle->record);
    }
}

/* The rewrite of a lock holder that has forked this process. */
static const struct handle *find_inherited(const struct node *node, pid_t pid)
{
    LIST_FOR_EACH(link, &node->open->images) {
        const struct image *image = container_of(link, struct image, of_file);
        const struct handle *handle = container_of(image->shown_by.next, struct handle, of_image);
        if (image->is_apart && !list_is_empty(&image->shown_by) && handle->node == node && handle->is_lockers &&
            wants_any(handle) && process_may_be_fork_of(pid, handle->opener.group))
            return handle;
    }
    return NULL;
}

/* The image that this process sees at node: its own, or that of a pending file, which all see. */
static struct image *image_for(const struct node *node, pid_t pid, bool (*wants)(const struct handle *))
{
    if (!node_is_open(node))
        return NULL;
    const struct handle *handle = find_handle(node, pid, wants);
    const struct handle *inherited = node->open->coherent && wants == wants_any ? find_inherited(node, pid) : NULL;
    if (inherited && (!handle || rank(inherited->image) > rank(handle->image)))
        handle = inherited;
    if (handle)
        return handle->image;
    return node->pending ? container_of(node->open->images.next, struct image, of_file) : NULL;
}

bool handle_attr_for(const struct fs_op *op, struct stat *ret)
{
    const struct handle *handle = handle_of(op);
    const struct image *image = handle ? handle->image : image_for(op->node, op->request.pid, wants_any);
    if (image)
        image_attr(image, ret);
    return image != NULL;
}

bool handle_attr_catch_up(struct fs_op *op, op_step step)
{
    struct handle *handle = handle_of(op);
    handle = handle ? handle : find_handle(op->node, op->request.pid, wants_any);
    return handle && handle_catch_up(op, handle, step);
}

void handle_overlay(struct fs_op *op, struct node *node, struct meta *meta)
{
    const struct image *image = image_for(node, op->request.pid, wants_staging);
    image = image ? image : node->open->shared;
    if (!image)
        return;
    if (node->pending || image->removed)
        meta_copy(meta, &image->file.meta, &op->task.arena);
    staging_attributes_apply(&image->staging, &op->task.arena, meta);
}

/* ---- staging what SETATTR asks ---- */

static void stage_times(struct image *image, const struct kernel_request *request)
{
    struct staged_attributes *staged = &image->staging.live.attributes;
    bool saves_content = image->staging.live.kind != STAGING_NONE || image->node->pending;
    if (request->set & (KERNEL_SET_MTIME | KERNEL_SET_MTIME_NOW)) {
        bool now = request->set & KERNEL_SET_MTIME_NOW;
        staged->has_mtime = !(now && saves_content);    /* else the save's own time is meant */
        staged->mtime = now ? image_now() : layout_time(request->attr.st_mtim);
    }
    if (request->set & (KERNEL_SET_ATIME | KERNEL_SET_ATIME_NOW)) {
        bool now = request->set & KERNEL_SET_ATIME_NOW;
        staged->has_atime = !(now && saves_content);
        staged->atime = now ? image_now() : layout_time(request->attr.st_atim);
    }
}

static void stage_attributes(struct image *image, const struct kernel_request *request)
{
    struct staged_attributes *staged = &image->staging.live.attributes;
    if (request->set & KERNEL_SET_MODE) {
        staged->has_mode = true;
        staged->mode = request->attr.st_mode & 07777;
    }
    if (request->set & KERNEL_SET_UID) {
        staged->has_uid = true;
        staged->uid = request->attr.st_uid;
    }
    if (request->set & KERNEL_SET_GID) {
        staged->has_gid = true;
        staged->gid = request->attr.st_gid;
    }
    bool sizes = request->set & KERNEL_SET_SIZE;
    bool only_now = !(request->set & (KERNEL_SET_MTIME | KERNEL_SET_ATIME));
    if (!(sizes && only_now))                   /* a truncate's own "now" is the save's */
        stage_times(image, request);
}

/* made_here survives: tar sets owner, mode and times one after the other. */
static void staged(const struct fs_op *op, struct image *image)
{
    bool made_here = image->made_here;
    image_note_author(image, caller_of(op), IMAGE_ACT_PREPARE);
    image_on_staged(image);
    image->made_here = made_here;
}

/* ---- a size ---- */

static void resize_on_begun(struct fs_op *op, enum err_code code);
static void resize_on_saved(struct fs_op *op, enum err_code code);

static void resize_end(struct fs_op *op, int error)
{
    struct image *image = op->keep.resize.image;
    struct node *node = op->node;
    struct stat attr;
    if (op->keep.resize.answers_committed)
        attr = image->file.attr;
    else
        image_attr(image, &attr);
    if (error)
        op_answer_errno(op, error);
    else
        op_answer_attr(op, node, &attr);
    image_unref(image);
}

/* A file that grows under a range lock keeps what another host writes beyond it under its own. */
static bool only_extends(const struct fs_op *op, const struct image *image, uint64_t size)
{
    struct fs *fs = op->task.fs;
    return size > staging_view(&image->staging)->size && image == op->node->open->coherent &&
           !fs->owns_range(fs, op->node, size, (uint64_t)INT64_MAX - size);
}

static void resize_start(struct fs_op *op)
{
    struct image *image = op->keep.resize.image;
    uint64_t size = (uint64_t)op->request.attr.st_size;
    enum err_code code;
    if (size > image->staging.size_max) {
        resize_end(op, EFBIG);
        return;
    }
    if (order_await_earlier(op, image, resize_on_begun) || image_begin(op, image, size == 0, resize_on_begun, &code))
        return;
    bool grows = code == ERR_OK && size > staging_view(&image->staging)->size;
    if (grows && image_await_room(op, image, size, 0, resize_on_begun))
        return;
    if (grows && !image_has_room(image, size, 0))
        code = ERR_NO_SPACE;
    if (code == ERR_OK) {
        image_note_author(image, caller_of(op), IMAGE_ACT_PREPARE);
        order_on_change(image, handle_of(op));
        code = only_extends(op, image, size) ? staging_extend(&image->staging, size)
                                             : staging_truncate(&image->staging, size);
    }
    if (code != ERR_OK) {
        resize_end(op, err_errno(code));
        return;
    }
    image->appends = false;
    stage_attributes(image, &op->request);
    /* The kernel drops the pages of this node if its size changes. */
    bool empties = !op->keep.resize.answers_committed && size != op->node->inode.size;
    inode_on_changed(image, empties ? op->node : NULL);
    if (empties)
        inode_on_emptied(op->node);
    image_on_staged(image);
    if (op->keep.resize.saves)
        image_save(image, op, resize_on_saved);
    else
        resize_on_saved(op, ERR_OK);
}

static void resize_on_begun(struct fs_op *op, enum err_code code)
{
    if (code == ERR_OK)
        resize_start(op);
    else
        resize_end(op, op_errno(op, code, false, false));
}

static void resize_on_published(struct fs_op *op, enum err_code code)
{
    resize_end(op, op_errno(op, code, true, false));
}

static void resize_on_saved(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK || !coherence_publish(op, op->keep.resize.image, resize_on_published))
        resize_on_published(op, code);
}

static void resize_image(struct fs_op *op, struct image *image, bool answer_committed, bool save)
{
    op->keep.resize.image = image_ref(image);
    op->keep.resize.answers_committed = answer_committed;
    op->keep.resize.saves = save;
    resize_start(op);
}

/* ---- truncate(2): a handle of our own, saved at once ---- */

static void truncate_start(struct fs_op *op, enum err_code code);
static void truncate_on_stat(struct fs_op *op, enum err_code code);

static void truncate_start(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK)
        op_answer_errno(op, op_errno(op, code, true, false));
    else if (node_is_nameless(op->node))
        op_answer_errno(op, ENOENT);
    else if (!handle_await_commits(op, op->node, truncate_start) &&
             !handle_commit_pending(op, op->node, truncate_start))
        op_look(op, op->node, true, truncate_on_stat);
}

static void truncate_on_stat(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK) {
        op_answer_errno(op, op_errno(op, code, true, false));
        return;
    }
    if (!permits_access(op, op->node, &op->task.file, W_OK))
        return;
    struct image *image = image_share(op->task.fs->handles, op->node, &op->task.file,
                                      task_key(&op->task, op->node), op->task.kv.revision);
    resize_image(op, image, false, true);
    image_unref(image);
}

/* ---- the hooks ---- */

static void setattr_size(struct fs_op *op)
{
    const struct kernel_request *request = &op->request;
    struct handle *handle = NULL;
    if (request->has_handle) {
        handle = handle_of(op);
        if (!handle || !handle->writable) {
            op_answer_errno(op, EBADF);
            return;
        }
    } else if (request->attr.st_size == 0) {
        handle = find_fresh(op->node, request->pid);
        if (handle && !op->node->pending && !handle->image->removed) {
            inode_on_truncating(handle);
            handle_rewrite(handle);
        }
    }
    if (!handle) {
        truncate_start(op, ERR_OK);
        return;
    }
    const struct image *image = handle->image;
    bool shrinks = request->attr.st_size < image->file.attr.st_size && !image->removed;
    if (shrinks)
        fs_measure_disk(op->task.fs);
    if (shrinks && fs_status(op->task.fs)->refuses_space) {     /* no WRITE may follow to report it */
        op_answer_errno(op, ENOSPC);
        return;
    }
    handle->flush.held_back = request->has_handle && !handle->is_rewriter;      /* only O_TRUNC waits for a WRITE */
    handle->changed = true;
    /* The truncation of an OPEN reports the old size, for earlier readers. */
    bool keeps_size = !request->has_handle && !handle->image->removed && !inode_may_append(op->node, request->pid);
    resize_image(op, handle->image, keeps_size,
                 request->has_handle && handle->flags & (O_SYNC | O_DSYNC));
}

/* Checks the change that op asks for, and notes whether the file's owner makes it as such. */
static int take_change(struct fs_op *op, struct image *image, const struct stat *now)
{
    struct kernel_request *request = &op->request;
    struct staged_attributes *staged = &image->staging.live.attributes;
    struct access_change change;
    int error = permits_change(op, now, &change);
    if (error)
        return error;
    request->set = change.sets_mode ? request->set | KERNEL_SET_MODE : request->set & ~(unsigned)KERNEL_SET_MODE;
    request->attr.st_mode = change.mode;
    if (request->uid != 0 && request->uid == now->st_uid) {
        staged->is_owners = true;
        staged->owner = request->uid;
    }
    return 0;
}

bool handle_setattr(struct fs_op *op)
{
    if (op->request.set & KERNEL_SET_SIZE) {
        if (!S_ISREG(op->node->told.attr.st_mode))
            return false;
        setattr_size(op);
        return true;
    }
    const struct handle *handle = find_handle(op->node, op->request.pid, wants_staging);
    if (!handle)
        return false;
    struct image *image = handle->image;
    struct node *node = op->node;
    struct stat attr;
    image_attr(image, &attr);
    int error = take_change(op, image, &attr);
    if (error) {
        op_answer_errno(op, error);
        return true;
    }
    stage_attributes(image, &op->request);
    staged(op, image);
    image_attr(image, &attr);
    op_answer_attr(op, node, &attr);
    return true;
}

/* What setxattr(2) and removexattr(2) refuse; 0: it may be done. */
static int xattr_error(struct fs_op *op, const struct image *image, bool removes)
{
    const struct kernel_request *request = &op->request;
    struct meta meta = image->file.meta;
    bool found;
    staging_attributes_apply(&image->staging, &op->task.arena, &meta);
    if (!removes)
        return xattr_may_set(&meta, request->name, request->data.size, request->flags);
    (void)xattr_place(&meta, request->name, &found);
    return found || acl_is_name(request->name) ? 0 : ENODATA;
}

/* Stages the mode that goes with an ACL. */
static int stage_acl_mode(struct fs_op *op, struct image *image, bool *ret_is_kept)
{
    struct access_change change;
    struct stat attr;
    image_attr(image, &attr);
    int error = permits_acl(op, &attr, &change, ret_is_kept);
    if (!error && change.sets_mode) {
        image->staging.live.attributes.has_mode = true;
        image->staging.live.attributes.mode = change.mode;
    }
    return error;
}

bool handle_setxattr(struct fs_op *op)
{
    bool removes = op->request.kind == KERNEL_REMOVEXATTR;
    const struct handle *handle = find_handle(op->node, op->request.pid, wants_staging);
    if (!handle)
        return false;
    struct image *image = handle->image;
    int error = xattr_error(op, image, removes);
    bool is_kept = !removes;
    if (!error && acl_is_name(op->request.name))
        error = stage_acl_mode(op, image, &is_kept);
    if (!error) {
        staged_attributes_xattr(&image->staging.live.attributes, op->request.name,
                                op->request.data, !is_kept);
        staged(op, image);
    }
    op_answer_errno(op, error);
    return true;
}
