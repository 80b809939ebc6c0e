/* GETLK, SETLK, FLOCK, and the closes that end locks. */
#include "fs/lock/op_lock.h"

#include <errno.h>
#include <sys/file.h>

#include "fs/lock/lock_file.h"
#include "fs/lock/release.h"
#include "fs/lock/shared.h"
#include "fs/lock/table.h"
#include "fs/open/coherence.h"
#include "fs/open/handle.h"
#include "fs/staging/fetch.h"

/* ---- granting a lock ---- */

/* Acquires a lock, and makes its file coherent (fs/open/coherence.h). For a database with shared
 * memory, the first lock of a host does that for all its files. Loop thread only. */

/* The steps are in reverse order in this file:
 *
 *     on_named ─▶ [recognize] ─▶ ask ─▶ on_granted ─▶ coherence_lock or lock_database ─▶ finish
 *
 * The table decides the request (table.h). The response then waits until the file has the newest
 * content. If that fails, the lock is taken back. */

/* ---- the response to a granted request ---- */

static void answer_error(struct fs_op *op)
{
    op_answer_errno(op, op->locking->error);
}

/* Responds with error, after taking the lock back unless that is 0. */
static void finish(struct fs_op *op, int error)
{
    struct locked *file = op->locking->file;
    file->unfinished--;
    op->locking->error = error;
    op->locking->next = answer_error;
    if (error) {
        lock_table_release(op);
        return;
    }
    lock_file_classify(file);
    if (!file->held.count) /* another thread has closed the file */
        release_on_last(file);
    table_sweep(file);
    answer_error(op);
}

static int errno_of(enum err_code code)
{
    return code == ERR_OK ? 0 : code == ERR_CANCELED ? EINTR : ENOLCK;
}

/* Returns the error for a lock that cannot be used now. A call that waits must not get EAGAIN. */
static int errno_busy(const struct fs_op *op)
{
    return op->locking->sleeps ? ENOLCK : EAGAIN;
}

/* ---- LMDB under any name ---- */

static void on_start_read(struct fs_task *task, enum err_code code, struct bytes start)
{
    struct fs_op *op = container_of(task, struct fs_op, task);
    op->locking->recognized(op, code == ERR_OK && shared_by_content(start));
}

static void read_start(struct fs_op *op, enum err_code code)
{
    struct image *image = handle_of(op)->image;
    if (code != ERR_OK)
        op->locking->recognized(op, false);
    else if (image->staging.begun)
        fetch_range(&op->task, staging_view(&image->staging), 0, SHARED_MAGIC_SIZE, on_start_read);
    else if (!content_load(op, image, read_start))
        fetch_range(&op->task, &image->content->rope, 0, SHARED_MAGIC_SIZE, on_start_read);
}

/* Finds out whether op is the lock on the first byte by which LMDB registers a user. Returns true
 * if next follows. */
static bool recognize(struct fs_op *op, void (*next)(struct fs_op *op, bool is_shared))
{
    const struct lock *lock = &op->locking->lock;
    const struct locked *file = table_find_for(op);
    if (op->request.kind != KERNEL_SETLK || lock->end != 0 || (file && file->shared) ||
        !handle_of(op) || shared_by_name(op->node) != SHARED_MAYBE)
        return false;
    op->locking->recognized = next;
    read_start(op, ERR_OK);
    return true;
}

/* ---- databases with shared memory ---- */

/* Returns the next handle of a file of the database, from *slot on, and advances *slot. */
static struct handle *next_handle(const struct locked *file, uint32_t *slot)
{
    const struct handles *handles = file->table->fs->handles;
    while (*slot < handles->ids.slot_count) {
        struct handle *handle = handles->ids.slots[(*slot)++].item;
        if (handle && shared_covers(file->shared, handle->node->parent, node_name(handle->node)))
            return handle;
    }
    return NULL;
}

/* Returns the handle of the database that was opened first after the one with that number. */
static struct handle *opened_after(const struct locked *file, uint64_t number)
{
    struct handle *first = NULL, *handle;
    for (uint32_t slot = 0; (handle = next_handle(file, &slot)) != NULL;)
        if (handle->number > number && (!first || handle->number < first->number))
            first = handle;
    return first;
}

/* Returns true if handle has the node that later openers get, and that all admitted handles of its
 * file have. */
static bool has_common_node(const struct locked *file, const struct handle *handle)
{
    const struct node *node = handle->node;
    const struct handle *other;
    for (uint32_t slot = 0; !handle->is_admitted && (other = next_handle(file, &slot)) != NULL;)
        if (other->is_admitted && other->node != node &&
            other->node->told.attr.st_ino == node->told.attr.st_ino)
            return false;
    return node->removed || node == node_find(&file->table->fs->nodes, node->parent, NODE_LIVE,
                                              node->step, node_name(node), 0);
}

static bool is_callers(struct fs_op *op, const struct handle *handle)
{
    return handle == handle_of(op) ||
           process_has(op->task.fs->handles->processes, handle->opener, op->request.pid);
}

/* Admits the handles of the calling process to a database. Each must be at the node through which
 * the other processes have that file open, or they would not share its pages and image. */
static bool admit(struct fs_op *op, const struct locked *file)
{
    struct handle *handle = handle_of(op);
    if (handle && handle->is_admitted)
        return true;
    for (uint32_t slot = 0; (handle = next_handle(file, &slot)) != NULL;)
        if (is_callers(op, handle) && !has_common_node(file, handle))
            return false;
    for (uint32_t slot = 0; (handle = next_handle(file, &slot)) != NULL;) {
        handle->is_admitted |= is_callers(op, handle);
        record_touch(&handle->record);
    }
    return true;
}

/* Grants or refuses the lock, once all handles are on the newest versions. If another host has
 * changed the database, its shared memory is stale. The first lock must then be a write lock, whose
 * owner initializes the memory again. */
static void answer_for_database(struct fs_op *op, struct locked *file)
{
    const struct locking *locking = op->locking;
    struct handle *handle;
    for (uint32_t slot = 0; !file->caught_up && (handle = next_handle(file, &slot)) != NULL;) {
        file->shared->is_outdated |= handle->has_moved;
        handle->has_moved = handle->is_admitted = false;
        record_touch(&handle->record);
    }
    record_touch(&file->record);
    record_touch(&file->shared->record);
    file->caught_up = file->table->fs->handles->opened;
    if (file->shared->is_outdated && !locking->lock.is_write && !locking->replaced_count) {
        finish(op, errno_busy(op));
    } else if (!admit(op, file)) {
        finish(op, ENOLCK);
    } else {
        file->shared->is_outdated = false;
        finish(op, 0);
    }
}

/* Makes the file of each handle coherent that was opened since the last time. */
static void lock_database(struct fs_op *op, enum err_code code)
{
    struct locked *file = op->locking->file;
    if (code != ERR_OK) {
        finish(op, errno_of(code));
        return;
    }
    bool may_have_more = op->locking->after < file->table->fs->handles->opened;
    for (struct handle *handle;
         may_have_more && (handle = opened_after(file, op->locking->after)) != NULL;) {
        if (!handle->node->removed && handle_commit_pending(op, handle->node, lock_database))
            return;
        op->locking->after = handle->number;
        if (!image_is_rewrite(handle->image)) {
            coherence_lock(op, handle, lock_database);
            return;
        }
    }
    answer_for_database(op, file);
}

/* ---- any file ---- */

/* is_shared: another host has set up the shared memory while op waited. The caller would rely on
 * stale contents, so the lock is reported as busy. */
static void on_recognized_late(struct fs_op *op, bool is_shared)
{
    finish(op, is_shared ? errno_busy(op) : 0);
}

static void on_coherent(struct fs_op *op, enum err_code code)
{
    if (code != ERR_OK || op->locking->lock.is_write || !recognize(op, on_recognized_late))
        finish(op, errno_of(code));
}

static void on_granted(struct fs_op *op)
{
    struct locked *file = op->locking->file = table_find_for(op);
    struct handle *handle = handle_of(op);
    file->unfinished++;
    op->locking->after = file->caught_up;
    if (file->shared && file->lease && op->locking->lock.kind == LOCK_KIND_POSIX)
        lock_database(op, ERR_OK);
    else if (handle)
        coherence_lock(op, handle, on_coherent);
    else
        finish(op, 0);
}

static void ask(struct fs_op *op, bool is_shared)
{
    if (is_shared)
        table_share(table_get(op->task.fs->locks, op->node));
    op->locking->next = on_granted;
    table_ask(op);
}

/* Commits a pending name first: two hosts that make the same name must lock the same file, and so
 * must two programs before and after a restart. */
static void on_named(struct fs_op *op, enum err_code code)
{
    struct fs *fs = op->task.fs;
    bool needs_name = !op->locking->is_named &&
                      (!table_is_local(fs->locks) || records_are_kept(&fs->nodes.records));
    op->locking->is_named = true;
    if (code != ERR_OK)
        op_answer_errno(op, code == ERR_NO_SPACE ? ENOSPC : errno_of(code));
    else if (needs_name && handle_commit_pending(op, op->node, on_named))
        return;
    else if (!recognize(op, ask))
        ask(op, false);
}

/* Serves op, a GETLK or a request for op->locking->lock, and responds to it. */
static void grant_request(struct fs_op *op)
{
    struct handle *handle = handle_of(op);
    if (handle && op->request.kind != KERNEL_GETLK)
        coherence_on_request(handle);
    on_named(op, ERR_OK);
}

/* ---- requests ---- */

static void answer_released(struct fs_op *op)
{
    op_answer_errno(op, op->locking->error);
}

static struct locking *begin(struct fs_op *op, enum lock_kind kind)
{
    const struct kernel_request *request = &op->request;
    op->locking = ARENA_NEW(&op->task.arena, struct locking);
    op->locking->error = op->is_lost ? EIO : 0;
    op->locking->lock = (struct lock){.kind = kind,
                                      .owner = request->lock_owner,
                                      .handle = request->handle,
                                      .end = LOCK_OFFSET_LAST,
                                      .pid = request->pid,
                                      .thread = request->pid};
    return op->locking;
}

/* Takes the lock, unless the save before it has failed. */
static void take(struct fs_op *op)
{
    op->ignores_signals = false;
    if (op->locking->error)
        answer_released(op);
    else
        grant_request(op);
}

bool locks_end_with(const struct fs_op *op)
{
    const struct locked *file = table_find_for(op);
    struct lock all = {
        .kind = LOCK_KIND_POSIX, .owner = op->request.lock_owner, .end = LOCK_OFFSET_LAST};
    return file && op->request.has_lock_owner && lock_set_meets(&file->held, &all);
}

int locks_error(const struct fs_op *op)
{
    return op->locking ? op->locking->error : 0;
}

/* A FLUSH ends the POSIX locks of its owner. A RELEASE ends all locks that were taken through its
 * handle, which owner 0 selects (set.h). */
void locks_on_close(struct fs_op *op, void (*next)(struct fs_op *op))
{
    bool is_last = op->request.kind == KERNEL_RELEASE;
    if (!table_find_for(op) || (!is_last && !op->request.has_lock_owner)) {
        next(op);
        return;
    }
    begin(op, LOCK_KIND_POSIX)->lock.owner = is_last ? 0 : op->request.lock_owner;
    release_request(op, next);
}

/* ---- the requests ---- */

/* Takes the range of GETLK or SETLK. Returns false if it is none, and op is answered. */
static bool begin_posix(struct fs_op *op)
{
    const struct flock *asked = &op->request.lock;
    struct lock *lock = &begin(op, LOCK_KIND_POSIX)->lock;
    if (asked->l_start < 0 || asked->l_len < 0) {
        op_answer_errno(op, EINVAL);
        return false;
    }
    lock->is_write = asked->l_type == F_WRLCK;
    lock->pid = asked->l_pid;
    lock->start = (uint64_t)asked->l_start;
    if (asked->l_len > 0 && (uint64_t)asked->l_len - 1 <= LOCK_OFFSET_LAST - lock->start)
        lock->end = lock->start + (uint64_t)asked->l_len - 1;
    return true;
}

void op_getlk(struct fs_op *op)
{
    if (begin_posix(op))
        take(op);
}

/* A read lock may replace a write lock, and then lets other readers in. So it first saves as an
 * unlock does. */
void op_setlk(struct fs_op *op)
{
    if (!begin_posix(op))
        return;
    op->locking->sleeps = op->request.sleep;
    op->locking->keeps_lock = op->request.lock.l_type != F_UNLCK;
    if (op->locking->lock.is_write)
        take(op);
    else
        release_request(op, op->locking->keeps_lock ? take : answer_released);
}

/* Returns true if the owner of a flock has it in that very kind. */
static bool has_already(const struct locked *file, const struct lock *wanted)
{
    for (size_t i = 0; file && i < file->held.count; i++) {
        const struct lock *lock = &file->held.items[i];
        if (lock->kind == wanted->kind && lock->owner == wanted->owner)
            return lock->is_write == wanted->is_write;
    }
    return false;
}

/* A flock that changes its kind is given up first, as the kernel does it, so that two readers that
 * both want to write do not wait for each other for ever. */
void op_flock(struct fs_op *op)
{
    struct locking *locking = begin(op, LOCK_KIND_FLOCK);
    int kind = op->request.lock_op & ~LOCK_NB;
    locking->lock.is_write = kind == LOCK_EX;
    locking->sleeps = !(op->request.lock_op & LOCK_NB);
    if (kind == LOCK_UN)
        release_request(op, answer_released);
    else if (kind != LOCK_SH && kind != LOCK_EX)
        op_answer_errno(op, EINVAL);
    else if (has_already(table_find_for(op), &locking->lock))
        take(op);
    else
        release_request(op, take);
}
