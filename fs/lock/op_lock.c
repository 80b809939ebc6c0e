/* GETLK, SETLK, FLOCK, and what locks mean for content: what is read under a lock is the newest
 * version, and what was written under it is published before it ends. For a database with shared
 * memory that holds for all its files, when the first lock of a host begins and the last one
 * ends. */
#include "fs/lock/op_lock.h"

#include <errno.h>
#include <sys/file.h>

#include "fs/lock/shared.h"
#include "fs/lock/table.h"
#include "fs/open/handles.h"

static struct locked *file_of(const struct fs_op *op)
{
    return table_find(op->task.fs->locks, op->node);
}

static void answer_done(struct fs_op *op)
{
    op_answer_errno(op, 0);
}

static struct locking *begin(struct fs_op *op, enum lock_kind kind)
{
    const struct kernel_request *request = &op->request;
    op->locking = ARENA_NEW(&op->task.arena, struct locking);
    op->locking->lock = (struct lock){.kind = kind,
                                      .owner = request->lock_owner,
                                      .handle = request->handle,
                                      .end = LOCK_OFFSET_LAST,
                                      .pid = request->pid};
    return op->locking;
}

/* ---- taking ---- */

/* Returns the handle that was opened next after the one with that number, on a file of the
 * database. */
static struct handle *next_handle(const struct locked *file, uint64_t after)
{
    const struct handles *handles = file->table->fs->handles;
    struct handle *next = NULL;
    for (uint32_t i = 0; i < handles->slot_count; i++) {
        struct handle *handle = handles->slots[i];
        if (handle && handle->number > after && (!next || handle->number < next->number) &&
            shared_covers(file->shared, handle->node))
            next = handle;
    }
    return next;
}

static void answer_refused(struct fs_op *op)
{
    op_answer_errno(op, ENOLCK);
}
static void answer_busy(struct fs_op *op)
{
    op_answer_errno(op, op->locking->sleeps ? ENOLCK : EAGAIN);
}

static void take_back(struct fs_op *op, void (*answer)(struct fs_op *op))
{
    op->locking->next = answer;
    if (file_of(op))
        table_release(op);
    else
        answer(op);
}

static void on_caught_up(struct fs_op *op, enum err_code code)
{
    /* those work without a quorum */
    if (code == ERR_OK || op->task.fs->options.locks == FS_LOCKS_LOCAL)
        answer_done(op);
    else
        take_back(op, answer_refused);
}

/* Saves what would keep handle from moving to the newest version: a pending name, attributes, and
 * with is_all content too. Returns true if step follows. */
static bool settle(struct fs_op *op, struct handle *handle, bool is_all, op_step step)
{
    struct image *image = handle->image;
    if (image->removed || op->locking->settled == handle->number)
        return false;
    if (handle_commit_pending(op, handle->node, step))
        return true;
    op->locking->settled = handle->number;
    if (!image_is_dirty(image) || image->is_apart ||
        (!is_all && staging_has_content(&image->staging)))
        return false;
    image_save(image, op, step);
    return true;
}

/* Returns true if handle has the node that later openers get, and that all admitted handles of its
 * file have. */
static bool has_common_node(const struct locked *file, const struct handle *handle)
{
    const struct node *node = handle->node;
    for (const struct handle *other = next_handle(file, 0); other;
         other = next_handle(file, other->number))
        if (other->is_admitted && other->node != node &&
            other->node->told.attr.st_ino == node->told.attr.st_ino)
            return false;
    return node->removed || node == node_find(&file->table->fs->nodes, node->parent, NODE_LIVE,
                                              node->step, node_name(node), 0);
}

static bool is_callers(struct fs_op *op, const struct handle *handle)
{
    return handle == handle_of(op) ||
           process_has(op->task.fs->handles->processes, &handle->opener, op->request.pid);
}

/* Admits the handles of the calling process, if L5 of table.h allows all of them. */
static bool admit(struct fs_op *op, const struct locked *file)
{
    const struct handle *own = handle_of(op);
    if (own && own->is_admitted)
        return true;
    for (const struct handle *handle = next_handle(file, 0); handle;
         handle = next_handle(file, handle->number))
        if (is_callers(op, handle) && !has_common_node(file, handle))
            return false;
    for (struct handle *handle = next_handle(file, 0); handle;
         handle = next_handle(file, handle->number))
        handle->is_admitted |= is_callers(op, handle);
    return true;
}

/* Applies L4 and L5, once all handles are on the newest versions. */
static void answer_for_database(struct fs_op *op, struct locked *file)
{
    for (struct handle *handle = file->caught_up ? NULL : next_handle(file, 0); handle;
         handle = next_handle(file, handle->number)) {
        file->shared->is_outdated |= handle->has_moved;
        handle->has_moved = handle->is_admitted = false;
    }
    file->caught_up = file->table->fs->handles->opened;
    if (file->shared->is_outdated && !op->locking->lock.is_write) {
        take_back(op, answer_busy);
    } else if (!admit(op, file)) {
        take_back(op, answer_refused);
    } else {
        file->shared->is_outdated = false;
        answer_done(op);
    }
}

static void catch_up_database(struct fs_op *op, enum err_code code)
{
    struct locked *file = file_of(op);
    if (code != ERR_OK || !file) {
        on_caught_up(op, code);
        return;
    }
    bool may_have_more = op->locking->after < file->table->fs->handles->opened;
    for (struct handle *handle;
         may_have_more && (handle = next_handle(file, op->locking->after)) != NULL;) {
        if (settle(op, handle, !file->caught_up, catch_up_database))
            return;
        op->locking->after = handle->number;
        if (handle_catch_up_locked(op, handle, catch_up_database))
            return;
    }
    answer_for_database(op, file);
}

static void on_granted(struct fs_op *op)
{
    const struct locked *file = file_of(op);
    struct handle *handle = handle_of(op);
    op->locking->after = file->caught_up;
    op->locking->settled = 0;
    if (file->shared && file->lease && op->locking->lock.kind == LOCK_KIND_POSIX)
        catch_up_database(op, ERR_OK);
    else if (!handle || !handle_catch_up_locked(op, handle, on_caught_up))
        answer_done(op);
}

/* Commits a pending name first: two hosts that make the same name must lock the same file. */
static void take_on_settled(struct fs_op *op, enum err_code code)
{
    struct handle *handle = handle_of(op);
    op->locking->next = on_granted;
    if (code != ERR_OK)
        op_answer_errno(op, code == ERR_CANCELED ? EINTR : ENOLCK);
    else if (!handle || table_is_local(op->task.fs->locks) ||
             !settle(op, handle, false, take_on_settled))
        table_ask(op);
}

static void take(struct fs_op *op)
{
    take_on_settled(op, ERR_OK);
}

/* ---- giving up ---- */

static bool is_unsaved(const struct image *image, uint64_t after)
{
    return image->number > after && !image->removed && image_is_dirty(image);
}

static struct image *next_of_database(const struct locked *file, const struct locking *locking)
{
    if (locking->keeps_lock || !lock_set_is_within(&file->held, &locking->lock))
        return NULL;
    LIST_FOR_EACH(link, &file->table->fs->handles->images) {
        struct image *image = container_of(link, struct image, all);
        /* Another process may have come, written and gone during a save; so only one that has
         * failed is not repeated. */
        if (is_unsaved(image, image->needs_base ? locking->after : 0) &&
            shared_covers(file->shared, image->node))
            return image;
    }
    return NULL;
}

/* Returns the next image with what was written under the lock. A rewrite through another descriptor
 * is whole only at its close. */
static struct image *next_of_file(struct fs_op *op)
{
    const struct handle *handle = handle_of(op);
    LIST_FOR_EACH(link, &op->node->images) {
        struct image *image = container_of(link, struct image, of_node);
        bool is_own = handle && handle->image == image && handle->changed && !handle->refused;
        if (is_unsaved(image, op->locking->after) &&
            (is_own || (!image->is_apart && !image_is_bare(image))))
            return image;
    }
    return NULL;
}

static void give_up_on_saved(struct fs_op *op, enum err_code code)
{
    struct locking *locking = op->locking;
    const struct locked *file = file_of(op);
    if (locking->saving) {
        locking->saving->needs_base |= code != ERR_OK; /* close or fsync will try again, and tell */
        image_unref(locking->saving);
    }
    bool holds = file && lock_set_meets(&file->held, &locking->lock);
    locking->saving = !holds         ? NULL
                      : file->shared ? next_of_database(file, locking)
                                     : next_of_file(op);
    if (locking->saving) {
        if (locking->after < locking->saving->number)
            locking->after = locking->saving->number;
        image_save(image_ref(locking->saving), op, give_up_on_saved);
    } else if (holds && !locking->keeps_lock) {
        table_release(op);
    } else {
        locking->next(op);
    }
}

static void give_up(struct fs_op *op, void (*next)(struct fs_op *op))
{
    op->locking->next = next;
    give_up_on_saved(op, ERR_OK);
}

void locks_on_close(struct fs_op *op, void (*next)(struct fs_op *op))
{
    bool is_last = op->request.kind == KERNEL_RELEASE;
    if (!file_of(op) || (!is_last && !op->request.has_lock_owner)) {
        next(op);
        return;
    }
    begin(op, LOCK_KIND_POSIX)->lock.owner = is_last ? 0 : op->request.lock_owner;
    give_up(op, next);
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

/* A writer that becomes a reader lets other readers in, so it publishes too. */
void op_setlk(struct fs_op *op)
{
    if (!begin_posix(op))
        return;
    op->locking->sleeps = op->request.sleep;
    op->locking->keeps_lock = op->request.lock.l_type != F_UNLCK;
    if (op->locking->lock.is_write)
        take(op);
    else
        give_up(op, op->locking->keeps_lock ? take : answer_done);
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
        give_up(op, answer_done);
    else if (kind != LOCK_SH && kind != LOCK_EX)
        op_answer_errno(op, EINVAL);
    else if (has_already(file_of(op), &locking->lock))
        take(op);
    else
        give_up(op, take);
}
