/* GETLK, SETLK, FLOCK, and the closes that end locks. */
#include "fs/lock/op_lock.h"

#include <errno.h>
#include <sys/file.h>

#include "fs/lock/grant.h"
#include "fs/lock/release.h"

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
