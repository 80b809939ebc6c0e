#include "fs/restart/lost.h"

#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/lock/op_lock.h"
#include "fs/lock/shared.h"
#include "fs/lock/table.h"
#include "fs/open/conflict.h"
#include "fs/open/inode.h"
#include "fs/request/dir.h"
#include "fs/special/control.h"
#include "proto/base/libc.h"
#include "proto/companion.h"

#define LOGGED_FILES_MAX 100

/* A node is "marked" while its file counts as incomplete (lost.h); this is not the mark of
 * fs/open/mark.h. Its lost_revision is then the last revision at which the file is incomplete, or
 * one of these values. */
#define LOST_ALWAYS (-1)   /* at every revision, until it is emptied */
#define LOST_VANISHED (-2) /* the file was never saved; its name is marked */

bool lost_is_unsaved(const struct image *image)
{
    return image_is_dirty(image) || image->truncation == TRUNCATION_TAKEN || image->attempt.is_open;
}

bool lost_is_empty_lock_file(const struct image *image)
{
    return (image_yields(image) || image == image->node->open->coherent) && !image->node->pending &&
           image->file.attr.st_size == 0 && image_is_bare(image) && !image->staging.is_frozen &&
           !image->attempt.is_open;
}

bool lost_is_scratch(const struct node *node)
{
    return node->removed && !node->has_ended && !node_has_links(node);
}

bool lost_has_plain_pages(const struct node *node)
{
    return !node->inode.is_mixed && !inode_is_outdated(node);
}

/* ---- at the start ---- */

static size_t count_of(const struct buf *nodes)
{
    return nodes->size / sizeof(void *);
}

static struct node *node_at(const struct buf *nodes, size_t index)
{
    return ((struct node **)nodes->data)[index];
}

static bool contains(const struct buf *nodes, const struct node *node)
{
    for (size_t i = 0; i < count_of(nodes); i++)
        if (node_at(nodes, i) == node)
            return true;
    return false;
}

static void add_conflict(struct fs *fs, const struct node *node)
{
    if (lost_is_scratch(node))
        return;
    struct buf key = {0};
    node_key(fs, node, &key);
    conflict_add_lost(fs, buf_bytes(&key), &node->told.attr);
    buf_release(&key);
    fs->restart->calls.progress(fs->restart->calls.context);
}

void lost_add_data(struct losses *losses, struct node *node, bool was_saved)
{
    if (!contains(&losses->data, node)) {
        buf_append(&losses->data, bytes_of(&node, sizeof(void *)));
        add_conflict(losses->fs, node);
    }
    if (lost_is_scratch(node))
        lost_add_pages(losses, node); /* so that it cannot be opened through /proc */
    if (node->removed)
        return;
    node->lost_revision = was_saved ? LOST_ALWAYS : LOST_VANISHED;
    node->lost_ms = fs_now_ms();
    record_touch(&node->record);
}

static bool is_marked(const struct node *node)
{
    return node->lost_revision && fs_now_ms() - node->lost_ms < LOST_NAME_MS;
}

void lost_add_pages(struct losses *losses, struct node *node)
{
    buf_append(&losses->pages, bytes_of(&node, sizeof(void *)));
}

static void refuse(struct handle *handle)
{
    handle->refused = handle->unreported = EIO;
    users_clear(&handle->users);
    record_touch(&handle->record);
}

void lost_note_handle(struct node *node, int flags)
{
    node->inode.has_lost_handles |= (flags & O_ACCMODE) != O_WRONLY;
    record_touch(&node->record);
}

void lost_pages(struct fs *fs, struct node *node)
{
    node->has_lost_pages = true;
    node_retire(&fs->nodes, node);
    LIST_FOR_EACH(link, &node->handles)
        if (container_of(link, struct handle, of_node)->writable)
            refuse(container_of(link, struct handle, of_node));
}

static bool covers(const struct locked *file, const struct node *node)
{
    return node->parent && shared_covers(file->shared, node->parent, node_name(node));
}

static bool has_loss_in(const struct locked *file, const struct buf *nodes)
{
    for (size_t i = 0; i < count_of(nodes); i++)
        if (covers(file, node_at(nodes, i)))
            return true;
    return false;
}

static void lose_database(struct fs *fs, struct locked *file)
{
    const struct ids *ids = &fs->handles->ids;
    file->is_lost = file->held.count > 0;
    for (uint32_t slot = 0; slot < ids->slot_count; slot++) {
        struct handle *handle = ids->slots[slot].item;
        if (!handle || !covers(file, handle->node))
            continue;
        if (inode_may_be_dirty(handle->node))
            lost_pages(fs, handle->node);
        lost_note_handle(handle->node, handle->flags);
        handle_close(handle);
    }
}

static void log_losses(const struct losses *losses)
{
    size_t count = count_of(&losses->data);
    struct buf key = {0};
    for (size_t i = 0; i < count && i < LOGGED_FILES_MAX; i++) {
        buf_clear(&key);
        node_key(losses->fs, node_at(&losses->data, i), &key);
        fs_say(losses->fs, LOG_LEVEL_WARNING, "unsaved changes of \"%.*s\" may be lost",
               (int)key.size, (const char *)key.data);
    }
    if (count > LOGGED_FILES_MAX)
        fs_say(losses->fs, LOG_LEVEL_WARNING, "unsaved changes of %zu more files may be lost",
               count - LOGGED_FILES_MAX);
    buf_release(&key);
}

static void keep_mark(struct restart *restart, struct node *node)
{
    node = node_ref(node);
    buf_append(&restart->lost, bytes_of(&node, sizeof(void *)));
}

void lost_apply(struct losses *losses, bool is_damaged)
{
    struct fs *fs = losses->fs;
    log_losses(losses);
    for (size_t i = 0; i < count_of(&losses->pages); i++)
        lost_pages(fs, node_at(&losses->pages, i));
    LIST_FOR_EACH(link, &fs->locks->shared) {
        struct locked *file = container_of(link, struct locked, of_shared);
        if (is_damaged || has_loss_in(file, &losses->data) || has_loss_in(file, &losses->pages))
            lose_database(fs, file);
    }
    for (uint32_t slot = 0; slot < fs->nodes.ids.slot_count; slot++) {
        struct node *node = fs->nodes.ids.slots[slot].item;
        if (node && is_marked(node))
            keep_mark(fs->restart, node);
    }
    buf_release(&losses->data);
    buf_release(&losses->pages);
}

/* ---- requests ---- */

static bool changes(const struct fs_op *op)
{
    return op->request.kind == KERNEL_WRITE || op->request.kind == KERNEL_FALLOCATE ||
           op_is_change(op);
}

/* Returns true if op comes from the notifier of the dead daemon, whose thread can outlive it. Its
 * calls only repeat changes for watchers, and must not make them. Signal 0 checks that the id still
 * belongs to that process. */
static bool is_of_previous_notifier(const struct restart *restart, const struct fs_op *op)
{
    const struct mount_state *previous = &restart->previous;
    return restart->is_crash && previous->notifier && op->request.pid == previous->notifier &&
           syscall(SYS_tgkill, previous->process, previous->notifier, 0) == 0;
}

/* The previous daemon may have opened a handle for op that the kernel has never got. */
static void close_orphan(struct fs *fs, const struct fs_op *op)
{
    for (uint32_t slot = 0; slot < fs->handles->ids.slot_count; slot++) {
        struct handle *handle = fs->handles->ids.slots[slot].item;
        if (handle && handle->request == op->request.number)
            handle_close(handle);
    }
}

static void refuse_in_flight(struct fs_op *op)
{
    struct handle *handle = handle_of(op);
    if (op->request.is_page)
        lost_pages(op->task.fs, op->node);
    else if (handle && !(op->request.kind == KERNEL_WRITE && op->request.flags & O_APPEND))
        refuse(handle);
    op_answer_errno(op, ETIMEDOUT);
}

static void answer_closed(struct fs_op *op)
{
    int error = op->request.is_resent ? ETIMEDOUT : EIO;
    op_answer_errno(op, op->request.kind == KERNEL_RELEASE ? 0 : error);
}

/* Returns true for a page READ of SQLite's shared memory, which gets zeros: an error would kill the
 * process with SIGBUS. A page that is not in memory is one that SQLite has just added, and the
 * connection's other calls fail. */
static bool is_new_wal_index(const struct fs_op *op)
{
    const struct bytes name = node_name(op->node), ending = BYTES_LITERAL(COMPANION_SHM);
    return inode_is_page_read(op) && name.size > ending.size &&
           bytes_equal(bytes_skip(name, name.size - ending.size), ending);
}

/* Each use of a lost handle starts LOST_NAME_MS again, because a slow script renames its file only
 * after it has closed it. */
static void renew_mark(struct restart *restart, struct node *node)
{
    if (node->lost_revision >= 0)
        return;
    node->lost_ms = fs_now_ms();
    record_touch(&node->record);
    if (!contains(&restart->lost, node))
        keep_mark(restart, node);
}

static bool take_lost_file(struct fs_op *op)
{
    renew_mark(op->task.fs->restart, op->node);
    switch (op->request.kind) {
    case KERNEL_FLUSH:
    case KERNEL_RELEASE:
        locks_on_close(op, answer_closed);
        return true;
    case KERNEL_SETLK:
    case KERNEL_FLOCK:
        op->is_lost = true;
        return false;
    default:
        if (is_new_wal_index(op))
            op_answer_data(
                op, bytes_of(arena_zalloc(&op->task.arena, op->request.size), op->request.size));
        else
            answer_closed(op);
        return true;
    }
}

/* Directories and control files are lost only with a damaged table. */
static bool take_lost_other(struct fs_op *op)
{
    enum kernel_kind kind = op->request.kind;
    op_answer_errno(op, kind == KERNEL_RELEASE || kind == KERNEL_RELEASEDIR ? 0 : ESTALE);
    return true;
}

static bool take_by_handle(struct fs_op *op)
{
    enum kernel_kind kind = op->request.kind;
    if (kind == KERNEL_READDIR || kind == KERNEL_READDIRPLUS || kind == KERNEL_RELEASEDIR ||
        kind == KERNEL_FSYNCDIR)
        return !ids_find(dirs_ids(op->task.fs), op->request.handle) && take_lost_other(op);
    if (op->node->kind == NODE_CONTROL_FILE)
        return !control_has_handle(op) && take_lost_other(op);
    const struct handle *handle = handle_of(op);
    bool is_refused = handle && handle->refused == EIO && changes(op);
    return (!handle || is_refused) && take_lost_file(op);
}

/* ---- incomplete files ---- */

static void drop_old_marks(struct restart *restart)
{
    struct buf *lost = &restart->lost;
    while (lost->size && !is_marked(node_at(lost, count_of(lost) - 1))) {
        node_unref(&restart->fs->nodes, node_at(lost, count_of(lost) - 1));
        lost->size -= sizeof(void *);
    }
}

static void set_mark(struct node *lost, kv_rev revision)
{
    lost->lost_revision = revision;
    record_touch(&lost->record);
}

static bool has_vanished_at(const struct node *lost, const struct node *parent, struct bytes name)
{
    return lost->lost_revision == LOST_VANISHED && lost->parent == parent &&
           bytes_equal(node_name(lost), name);
}

/* Returns true if node shows the incomplete file that lost is marked for. */
static bool is_incomplete(const struct node *node, const struct node *lost)
{
    if (lost->lost_revision == LOST_VANISHED)
        return has_vanished_at(lost, node->parent, node_name(node));
    return !node->removed && node->told.attr.st_ino == lost->told.attr.st_ino &&
           (lost->lost_revision == LOST_ALWAYS || node->told.mod_revision <= lost->lost_revision);
}

static bool is_at_or_below(const struct node *node, const struct node *top)
{
    while (node && node != top)
        node = node->parent;
    return node != NULL;
}

static bool contains_incomplete(const struct restart *restart, const struct node *top)
{
    for (size_t i = 0; top && i < count_of(&restart->lost); i++) {
        const struct node *lost = node_at(&restart->lost, i);
        if (is_marked(lost) &&
            (is_incomplete(top, lost) || (is_at_or_below(lost, top) && is_incomplete(lost, lost))))
            return true;
    }
    return false;
}

bool lost_is_incomplete(struct fs *fs, uint64_t ino)
{
    return contains_incomplete(fs->restart, node_of_file(&fs->nodes, ino));
}

/* Only a rewrite makes a file whole again, once it is saved. O_TRUNC arrives as a SETATTR. */
static void note_rewrite(struct restart *restart, const struct fs_op *op)
{
    const struct kernel_request *request = &op->request;
    bool empties = request->kind == KERNEL_SETATTR && request->set & KERNEL_SET_SIZE &&
                   request->attr.st_size == 0;
    for (size_t i = 0; empties && i < count_of(&restart->lost); i++) {
        struct node *lost = node_at(&restart->lost, i);
        if (lost->lost_revision < 0 && is_incomplete(op->node, lost))
            set_mark(lost, lost->lost_revision == LOST_VANISHED ? 0 : op->node->told.mod_revision);
    }
}

static bool decode_name(const struct node *parent, struct bytes name, struct layout_name *ret)
{
    return parent && parent->kind == NODE_LIVE &&
           layout_decode_name(name, node_name_place(parent), ret);
}

/* The name of a file that has vanished is free again when it gets a new file, or is removed. */
static void note_name(struct restart *restart, const struct fs_op *op)
{
    const struct kernel_request *request = &op->request;
    bool renames = request->kind == KERNEL_RENAME;
    bool creates = request->kind == KERNEL_CREATE && request->flags & (O_TRUNC | O_EXCL);
    const struct node *parent =
        renames ? node_by_id(&restart->fs->nodes, request->new_parent) : op->node;
    struct layout_name name;
    if (!(renames || creates || request->kind == KERNEL_UNLINK) ||
        !decode_name(parent, renames ? request->new_name : request->name, &name))
        return;
    for (size_t i = 0; i < count_of(&restart->lost); i++)
        if (has_vanished_at(node_at(&restart->lost, i), parent, bytes_of(name.raw, name.size)))
            set_mark(node_at(&restart->lost, i), 0);
}

static const struct node *node_named(struct fs *fs, struct node *parent, struct bytes encoded)
{
    struct layout_name name;
    if (!decode_name(parent, encoded, &name))
        return NULL;
    return node_find(&fs->nodes, parent, NODE_LIVE, STEP_COMPONENT, bytes_of(name.raw, name.size),
                     0);
}

static bool names_incomplete(const struct restart *restart, const struct fs_op *op)
{
    const struct kernel_request *request = &op->request;
    struct fs *fs = restart->fs;
    if (request->kind != KERNEL_RENAME)
        return request->kind == KERNEL_LINK && contains_incomplete(restart, op->node);
    struct node *new_parent = node_by_id(&fs->nodes, request->new_parent);
    return contains_incomplete(restart, node_named(fs, op->node, request->name)) ||
           (request->flags & RENAME_EXCHANGE &&
            contains_incomplete(restart, node_named(fs, new_parent, request->new_name)));
}

static bool take_incomplete(struct restart *restart, struct fs_op *op)
{
    drop_old_marks(restart);
    if (!restart->lost.size)
        return false;
    if (names_incomplete(restart, op)) {
        op_answer_errno(op, EIO);
        return true;
    }
    note_rewrite(restart, op);
    note_name(restart, op);
    return false;
}

bool lost_take(struct restart *restart, struct fs_op *op)
{
    const struct kernel_request *request = &op->request;
    bool opens = request->kind == KERNEL_OPEN || request->kind == KERNEL_CREATE;
    if (opens && (request->is_resent || restart->is_repeating))
        close_orphan(restart->fs, op);
    if (changes(op) && (request->is_resent || is_of_previous_notifier(restart, op))) {
        refuse_in_flight(op);
        return true;
    }
    /* Lower ids are those of the notifier and the pager. */
    if (request->has_handle && request->handle > UINT32_MAX && take_by_handle(op))
        return true;
    if (request->kind == KERNEL_OPEN && op->node->has_lost_pages) {
        op_answer_errno(op, ESTALE);
        return true;
    }
    return take_incomplete(restart, op);
}
