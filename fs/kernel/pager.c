#include "fs/kernel/pager.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/kernel/beneath.h"
#include "fs/tree/cache.h"
#include "proto/base/check.h"
#include "proto/base/libc.h"
#include "proto/base/mem.h"
#include "proto/base/thread.h"

#define HANDLE_PAGER UINT64_C(1) /* no open file has this id: theirs are above 2^32 */
#define SIZE_TRIES 4             /* the kernel discards a size that races with a write */

/* One node of a job. size is UINT64_MAX until the job's LOOKUP has reached the node. */
struct pager_item {
    struct node *node; /* referenced */
    uint64_t node_id, fills;
    unsigned actions;
    atomic_uint_fast64_t size; /* as last reported to the job */
    bool is_opened, has_size, has_failed;
};

struct job {
    struct fs_job job;
    struct pager *pager;
    struct list link;    /* in pager->running or pager->queued */
    struct list waiting; /* the request, unless it has stopped waiting */
    struct fs_timer deadline;
    int slot; /* while it runs */
    pthread_t thread;
    atomic_int caller; /* the thread that makes the system calls */
    atomic_size_t current;
    size_t count;
    struct pager_item items[];
};

struct pager {
    struct fs *fs;
    dev_t device;
    uint64_t used_slots;
    struct list running, queued;
};

static_assert(PAGER_JOBS_MAX == 64, "each job has a bit in used_slots");

/* ---- the threads of a job ---- */

static bool has_size(int fd, const struct pager_item *item)
{
    struct statx found;
    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, &found) == 0 &&
           found.stx_size == atomic_load(&item->size);
}

/* Opens and closes the node, which has the effects that pager.h lists. If only the size is wanted,
 * O_PATH is enough, because it sends just the LOOKUP. That is repeated until the kernel has stored
 * the size. */
static void visit(const struct beneath *name, struct pager_item *item)
{
    for (int i = 0; i < SIZE_TRIES && !item->has_size; i++) {
        int flags = O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, fd = -1;
        if (i == 0 && item->actions != PAGER_SIZE)
            fd = openat(name->directory, name->name, flags | O_RDONLY);
        bool is_open = fd >= 0;
        if (!is_open && (fd = openat(name->directory, name->name, flags | O_PATH)) < 0)
            return;
        item->is_opened |= is_open;
        item->has_size = has_size(fd, item);
        item->has_failed |= close(fd) != 0;
        if (!(item->actions & PAGER_SIZE))
            return;
    }
}

/* Gives the calling thread an empty descriptor table of its own. */
static void close_descriptors(void)
{
#if defined(SYS_close_range) && defined(CLOSE_RANGE_UNSHARE)
    (void)syscall(SYS_close_range, 0U, ~0U, CLOSE_RANGE_UNSHARE);
#endif
}

static void *visit_all(void *argument)
{
    struct job *job = argument;
    struct beneath name = BENEATH_NONE;
    char path[32];
    int root;
    close_descriptors();
    atomic_store(&job->caller, (int)syscall(SYS_gettid));
    snprintf(path, sizeof path, LAYOUT_CONTROL "/pager-%d", job->slot);
    if (beneath_root(job->pager->fs->options.mountpoint, job->pager->device, &root) != 0)
        return NULL;
    if (beneath_open(root, path, &name) == 0) {
        for (size_t i = 0; i < job->count; i++) {
            atomic_store(&job->current, i);
            visit(&name, &job->items[i]);
        }
    }
    beneath_close(&name);
    close(root);
    return NULL;
}

/* This thread keeps the descriptors, which it needs to notify the kernel and the loop. */
static void *run_job(void *argument)
{
    struct job *job = argument;
    struct fs *fs = job->pager->fs;
    pthread_t visitor;
    if (thread_start(&visitor, visit_all, job) == 0)
        pthread_join(visitor, NULL);
    atomic_store(&job->caller, 0);
    for (size_t i = 0; i < job->count; i++) {
        struct pager_item *item = &job->items[i];
        struct kernel_note note = {.kind = KERNEL_NOTE_PAGES, .node = item->node_id};
        if (item->actions != PAGER_SIZE && !item->is_opened)
            item->has_failed |= fs->kernel->ops->note(fs->kernel, &note) != 0;
    }
    fs->loop->post(fs->loop, &job->job);
    return NULL;
}

/* ---- jobs ---- */

static void resume(struct job *job, enum err_code code)
{
    fs_timer_cancel(&job->deadline);
    if (list_is_empty(&job->waiting))
        return;
    struct fs_op *op = container_of(job->waiting.next, struct fs_op, parked);
    op_unpark(op);
    op->step(op, code);
}

static void on_deadline(struct fs_timer *timer)
{
    resume(container_of(timer, struct job, deadline), ERR_TIMEOUT);
}

static void cancel(struct fs_op *op)
{
    op_unpark(op);
    op->step(op, ERR_CANCELED);
}

/* Records in the node what the job has achieved. Returns false if that is too little. */
static bool finish_item(struct pager *pager, const struct pager_item *item, bool has_run)
{
    struct kernel_inode *inode = &item->node->inode;
    struct stat attr;
    bool is_done = has_run && !item->has_failed;
    inode->dropping -= (item->actions & PAGER_DROP) != 0;
    if (is_done && item->actions & PAGER_DROP && inode->dropped < item->fills)
        inode->dropped = item->fills;
    if (item->has_size && inode->size == atomic_load(&item->size))
        inode->is_size_certain = true;
    bool was_reached = atomic_load(&item->size) != UINT64_MAX;
    if (item->actions & PAGER_SIZE && !was_reached &&
        pager->fs->hooks.inode_attr(item->node, &attr))
        is_done = is_done && (uint64_t)attr.st_size == inode->size;
    record_touch(&item->node->record);
    node_unref(&pager->fs->nodes, item->node);
    return is_done;
}

static void finish(struct job *job, bool has_run)
{
    bool is_done = true;
    list_remove(&job->link);
    for (size_t i = 0; i < job->count; i++)
        is_done &= finish_item(job->pager, &job->items[i], has_run);
    resume(job, is_done ? ERR_OK : ERR_IO);
    free(job);
}

/* Signals stay blocked: their handlers write to a descriptor. */
static bool start_thread(struct job *job)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = thread_start(&job->thread, run_job, job);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error == 0;
}

static void start_queued(struct pager *pager)
{
    while (~pager->used_slots && !list_is_empty(&pager->queued)) {
        struct job *job = container_of(list_pop_front(&pager->queued), struct job, link);
        job->slot = __builtin_ctzll(~pager->used_slots);
        if (list_is_empty(&job->waiting) || pager->fs->stopping || !start_thread(job)) {
            finish(job, false);
            continue;
        }
        pager->used_slots |= UINT64_C(1) << job->slot;
        list_push_back(&pager->running, &job->link);
    }
}

static void on_job_done(struct fs_job *done)
{
    struct job *job = container_of(done, struct job, job);
    struct pager *pager = job->pager;
    pthread_join(job->thread, NULL);
    pager->used_slots &= ~(UINT64_C(1) << job->slot);
    finish(job, true);
    start_queued(pager);
}

static void add_item(struct job *job, struct node *node, unsigned actions)
{
    job->items[job->count++] = (struct pager_item){.node = node_ref(node),
                                                   .node_id = node->id,
                                                   .fills = node->inode.fills,
                                                   .actions = actions,
                                                   .size = UINT64_MAX};
    node->inode.dropping += (actions & PAGER_DROP) != 0;
    cache_forget_attr(job->pager->fs, node); /* voids older sizes that are on their way */
}

static struct job *job_new(struct pager *pager, size_t item_count)
{
    struct job *job = mem_xzalloc(sizeof(*job) + item_count * sizeof(job->items[0]));
    job->job.done = on_job_done;
    job->pager = pager;
    list_init(&job->waiting);
    fs_timer_init(&job->deadline, on_deadline);
    return job;
}

static void submit(struct job *job, struct fs_op *op, op_step step)
{
    struct fs *fs = op->task.fs;
    list_push_back(&fs->pager->queued, &job->link);
    fs_timer_set(fs, &job->deadline, fs->options.timeo_ms);
    op->step = step;
    op_keep_data(op);
    op_park(op, &job->waiting, cancel);
    start_queued(fs->pager);
}

bool pager_run(struct fs_op *op, const struct open_file *file, pager_choice choose, op_step step)
{
    struct fs *fs = op->task.fs;
    size_t count = 0;
    if (!fs->pager)
        return false;
    LIST_FOR_EACH(link, &file->nodes)
        count += choose(op, container_of(link, struct node, of_open)) != 0;
    if (count == 0)
        return false;
    struct job *job = job_new(fs->pager, count);
    LIST_FOR_EACH(link, &file->nodes) {
        struct node *node = container_of(link, struct node, of_open);
        unsigned actions = choose(op, node);
        if (actions)
            add_item(job, node, actions);
    }
    CHECK(job->count == count);
    submit(job, op, step);
    return true;
}

bool pager_run_on_node(struct fs_op *op, struct node *node, unsigned actions, op_step step)
{
    if (!op->task.fs->pager)
        return false;
    struct job *job = job_new(op->task.fs->pager, 1);
    add_item(job, node, actions);
    submit(job, op, step);
    return true;
}

bool pager_is_idle(const struct fs *fs)
{
    return !fs->pager || list_is_empty(&fs->pager->running);
}

/* ---- the requests of jobs ---- */

static void answer_attr(struct fs_op *op, struct pager_item *item)
{
    struct node *node = item->node;
    struct stat attr = node->told.attr;
    if (!op->task.fs->hooks.inode_attr(node, &attr))
        attr.st_size = (off_t)node->inode.size;
    atomic_store(&item->size, (uint64_t)attr.st_size);
    if (op->request.kind == KERNEL_LOOKUP)
        op_answer_alias(op, node, &attr);
    else
        op_answer_attr(op, node, &attr);
}

static bool take_for(struct fs_op *op, struct pager_item *item)
{
    enum kernel_kind kind = op->request.kind;
    bool is_own = op->node == item->node;
    op->task.is_replay = true;
    if ((kind == KERNEL_LOOKUP && op->node->kind == NODE_CONTROL_DIRECTORY) ||
        (kind == KERNEL_GETATTR && is_own)) {
        answer_attr(op, item);
        return true;
    }
    if (kind != KERNEL_OPEN || !is_own)
        return false;
    (void)op_answer_open(op, &(struct kernel_open){
                                 .handle = HANDLE_PAGER,
                                 .direct_io = true,
                                 .keep_cache = !(item->actions & PAGER_DROP),
                                 .no_flush = !(item->actions & PAGER_WRITE_BACK),
                             });
    return true;
}

bool pager_take(struct fs_op *op)
{
    const struct kernel_request *request = &op->request;
    struct fs *fs = op->task.fs;
    if (!fs->pager)
        return false;
    if ((request->kind == KERNEL_FLUSH || request->kind == KERNEL_RELEASE) &&
        request->handle == HANDLE_PAGER && op->node->kind == NODE_LIVE) {
        op_answer_errno(op, 0);
        return true;
    }
    LIST_FOR_EACH(link, &fs->pager->running) {
        struct job *job = container_of(link, struct job, link);
        struct pager_item *item = &job->items[atomic_load(&job->current)];
        if (request->is_page && op->node == item->node && !list_is_empty(&job->waiting))
            fs_timer_set(fs, &job->deadline, fs->options.timeo_ms);
        if (request->pid > 0 && request->pid == atomic_load(&job->caller))
            return take_for(op, item);
    }
    return false;
}

/* ---- life ---- */

void pager_open(struct fs *fs)
{
    if (!fs->loop->post)
        return;
    struct pager *pager = fs->pager = mem_xzalloc(sizeof(*pager));
    pager->fs = fs;
    list_init(&pager->running);
    list_init(&pager->queued);
    if (beneath_device(fs->options.mountpoint, &pager->device) != 0)
        pager->device = 0;
}

void pager_close(struct fs *fs)
{
    struct pager *pager = fs->pager;
    if (!pager)
        return;
    fs->pager = NULL;
    LIST_FOR_EACH(link, &pager->running)
        pthread_join(container_of(link, struct job, link)->thread, NULL);
    list_splice_back(&pager->running, &pager->queued);
    LIST_FOR_EACH_SAFE(link, &pager->running)
        finish(container_of(link, struct job, link), false);
    free(pager);
}
