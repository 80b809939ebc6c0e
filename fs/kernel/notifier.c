#include "fs/kernel/notifier.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "fs/kernel/notify.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/base/thread.h"

#define MERGE_DISTANCE 8   /* a file that is saved again and again costs one item */
#define UNDECIDED_MAX 1024 /* then the search begins before it is due */
#define NEVER INT64_MAX

enum search_state { SEARCH_IDLE, SEARCH_RUNNING, SEARCH_ENDED };

struct queue {
    struct list items;
    size_t count;
};

struct notifier {
    struct kernel *kernel;
    struct replay *replay;
    pthread_t thread;
    pthread_mutex_t mutex; /* guards what follows; static functions expect it to be held */
    pthread_cond_t wake;
    pid_t thread_id; /* 0: it has not begun */
    struct queue invalidations, replays, delayed, undecided;
    const struct item *running;
    kv_rev past; /* changes up to it were made before this daemon began */
    bool is_stopping, should_pause, is_paused;
    struct {
        enum search_state state;
        uint64_t begun, ended;
        bool is_urgent;
        struct watchers *found;
    } search;
};

/* ---- items and queues ---- */

struct item *notifier_item_new(enum item_kind kind, uint64_t node, uint64_t parent,
                               struct bytes name)
{
    struct item *item = mem_xzalloc(sizeof(*item) + name.size + 1);
    item->kind = kind;
    item->node = node;
    item->parent = parent;
    item->name_size = name.size;
    if (name.size)
        memcpy(item->name, name.data, name.size);
    return item;
}

static struct item *item_at(struct list *link)
{
    return container_of(link, struct item, link);
}

static bool is_invalidation(const struct item *item)
{
    return item->kind == ITEM_ENTRY || item->kind == ITEM_ATTR || item->kind == ITEM_PRUNE;
}

static struct item *queue_first(const struct queue *queue)
{
    return queue->count ? item_at(queue->items.next) : NULL;
}

static void queue_append(struct queue *queue, struct item *item)
{
    list_push_back(&queue->items, &item->link);
    queue->count++;
}

static struct item *queue_take(struct queue *queue, struct item *item)
{
    CHECK(queue->count > 0);
    list_remove(&item->link);
    queue->count--;
    return item;
}

static struct item *queue_take_first(struct queue *queue)
{
    return queue_take(queue, item_at(queue->items.next));
}

/* Frees the items of queue, except for SETTLE items, which move to settles. */
static void queue_clear(struct queue *queue, struct list *settles)
{
    LIST_FOR_EACH_SAFE(link, &queue->items) {
        struct item *item = queue_take(queue, item_at(link));
        if (item->settled)
            list_push_back(settles, link);
        else
            free(item);
    }
}

/* Returns false if nothing may be merged into item, or across it. */
static bool is_mergeable(const struct item *item)
{
    return is_invalidation(item) || (item->kind == ITEM_CHANGE && !item->change.is_move);
}

static bool merge(struct item *earlier, const struct item *item)
{
    bool is_same_place = earlier->kind == item->kind && earlier->node == item->node &&
                         earlier->parent == item->parent && earlier->name_size == item->name_size &&
                         memcmp(earlier->name, item->name, item->name_size) == 0;
    if (!is_same_place || !replay_merge(&earlier->change, &item->change))
        return false;
    if (earlier->searches < item->searches)
        earlier->searches = item->searches;
    return true;
}

/* Merges item into one of the last distance items, or appends it. */
static void queue_merge(struct queue *queue, struct item *item, size_t distance)
{
    struct list *link = is_mergeable(item) ? queue->items.previous : &queue->items;
    for (; distance > 0 && link != &queue->items && is_mergeable(item_at(link)); distance--) {
        if (merge(item_at(link), item)) {
            free(item);
            return;
        }
        link = link->previous;
    }
    queue_append(queue, item);
}

static void release_delayed(struct notifier *notifier, int64_t now_ms)
{
    while (notifier->delayed.count && queue_first(&notifier->delayed)->due_ms <= now_ms)
        queue_append(&notifier->replays, queue_take_first(&notifier->delayed));
}

static void enqueue(struct notifier *notifier, struct item *item)
{
    bool is_replay = item->kind == ITEM_CHANGE || item->kind == ITEM_SETTLE_ALL;
    struct queue *queue = is_replay ? &notifier->replays : &notifier->invalidations;
    if (replay_is_local(&item->change)) {
        item->due_ms = fs_now_ms() + NOTIFIER_LOCAL_DELAY_MS;
        queue = &notifier->delayed;
    }
    if (item->kind == ITEM_SETTLE_ALL)
        release_delayed(notifier, NEVER);
    if (item->is_ordered)
        queue_append(&notifier->invalidations, notifier_item_new(ITEM_BARRIER, 0, 0, BYTES_EMPTY));
    item->searches = notifier->search.begun;
    queue_merge(queue, item, MERGE_DISTANCE);
}

/* ---- the search ---- */

/* Runs without the mutex. */
static void *search_main(void *argument)
{
    struct notifier *notifier = argument;
    struct watchers *found = replay_search(notifier->replay);
    pthread_mutex_lock(&notifier->mutex);
    notifier->search.found = found;
    notifier->search.state = SEARCH_ENDED;
    pthread_cond_signal(&notifier->wake);
    pthread_mutex_unlock(&notifier->mutex);
    return NULL;
}

static void search_begin(struct notifier *notifier)
{
    pthread_t thread;
    CHECK(notifier->search.state == SEARCH_IDLE);
    notifier->search.state = SEARCH_RUNNING;
    notifier->search.is_urgent = false;
    notifier->search.begun++;
    pthread_mutex_unlock(&notifier->mutex);
    if (thread_start(&thread, search_main, notifier) == 0)
        pthread_detach(thread);
    else
        search_main(notifier); /* late events are better than none */
    pthread_mutex_lock(&notifier->mutex);
}

/* The undecided items are older than the queued replays, so they go first. */
static void search_end(struct notifier *notifier)
{
    replay_give_watchers(notifier->replay, notifier->search.found);
    notifier->search.state = SEARCH_IDLE;
    notifier->search.ended++;
    list_splice_back(&notifier->undecided.items, &notifier->replays.items);
    list_splice_back(&notifier->replays.items, &notifier->undecided.items);
    notifier->replays.count += notifier->undecided.count;
    notifier->undecided.count = 0;
}

static int64_t search_due_ms(const struct notifier *notifier)
{
    if (notifier->search.state != SEARCH_IDLE)
        return NEVER;
    if (notifier->search.is_urgent || notifier->undecided.count >= UNDECIDED_MAX)
        return 0;
    return replay_look_due_ms(notifier->replay);
}

/* ---- the thread ---- */

static void invalidate(struct kernel *kernel, const struct item *item)
{
    struct kernel_note note = {.kind = KERNEL_NOTE_ATTR, .node = item->node};
    if (item->kind != ITEM_ATTR) {
        note.kind = item->kind == ITEM_ENTRY ? KERNEL_NOTE_ENTRY : KERNEL_NOTE_PRUNE;
        note.node = item->parent;
        note.name = bytes_of(item->name, item->name_size);
    }
    (void)kernel->ops->note(kernel, &note); /* fails if the kernel has nothing cached */
}

/* Takes item. Releases the mutex meanwhile, so the queues can change. */
static void run(struct notifier *notifier, struct item *item)
{
    notifier->running = item;
    pthread_mutex_unlock(&notifier->mutex);
    if (item->settled)
        item->settled(item->context);
    else if (item->kind == ITEM_CHANGE)
        replay_run(notifier->replay, &item->change);
    else
        invalidate(notifier->kernel, item);
    pthread_mutex_lock(&notifier->mutex);
    notifier->running = NULL;
    free(item);
}

/* Runs a SETTLE_ALL item. While earlier changes are undecided, it queues behind them, and makes the
 * search begin at once. */
static void step_settle(struct notifier *notifier)
{
    struct item *item = queue_take_first(&notifier->replays);
    if (notifier->undecided.count == 0) {
        run(notifier, item);
        return;
    }
    notifier->search.is_urgent = true;
    queue_append(&notifier->undecided, item);
}

/* The move cannot wait for the search, and would outdate the paths of undecided changes in its
 * folders. So those are replayed first, watched or not. */
static void step_ordered(struct notifier *notifier, const struct item *move)
{
    LIST_FOR_EACH(link, &notifier->undecided.items) {
        if (replay_is_moved_by(&item_at(link)->change, &move->change)) {
            run(notifier, queue_take(&notifier->undecided, item_at(link)));
            return;
        }
    }
    struct item *barrier = queue_take_first(&notifier->invalidations);
    CHECK(barrier->kind == ITEM_BARRIER);
    free(barrier);
    run(notifier, queue_take_first(&notifier->replays));
}

/* Decides the first replay. Unless it is certainly watched, a search that is due comes first. Then
 * it is replayed if it is watched, dropped if a search that began after the change has found no
 * watcher, and otherwise undecided until the next search. */
static void step_change(struct notifier *notifier, const struct item *item)
{
    bool is_watched = replay_is_watched(notifier->replay, &item->change);
    bool is_certain = is_watched && !replay_has_unknown_watchers(notifier->replay);
    uint64_t searches_before = item->revision > notifier->past ? item->searches : 0;
    bool is_searched = notifier->search.ended > searches_before;
    if (!is_certain && !is_searched && fs_now_ms() >= search_due_ms(notifier))
        search_begin(notifier);
    else if (is_watched)
        run(notifier, queue_take_first(&notifier->replays));
    else if (is_searched)
        free(queue_take_first(&notifier->replays));
    else
        queue_merge(&notifier->undecided, queue_take_first(&notifier->replays), UNDECIDED_MAX);
}

static void step_replay(struct notifier *notifier, const struct item *item)
{
    if (item->settled)
        step_settle(notifier);
    else if (item->is_ordered)
        step_ordered(notifier, item);
    else
        step_change(notifier, item);
}

static void wait_until(struct notifier *notifier, int64_t until_ms)
{
    const struct item *delayed = queue_first(&notifier->delayed);
    if (delayed && delayed->due_ms < until_ms)
        until_ms = delayed->due_ms;
    if (until_ms == NEVER) {
        pthread_cond_wait(&notifier->wake, &notifier->mutex);
        return;
    }
    struct timespec until = {until_ms / 1000, until_ms % 1000 * NS_PER_MS};
    (void)pthread_cond_timedwait(&notifier->wake, &notifier->mutex, &until);
}

/* Replays wait for a running search, which keeps their order, unless they hold up invalidations. */
static void step(struct notifier *notifier)
{
    int64_t now_ms = fs_now_ns() / NS_PER_MS; /* the coarse clock would lag behind wait_until */
    release_delayed(notifier, now_ms);
    const struct item *invalidation = queue_first(&notifier->invalidations);
    const struct item *replay = queue_first(&notifier->replays);
    bool is_at_barrier = invalidation && invalidation->kind == ITEM_BARRIER;
    int64_t search_ms = notifier->undecided.count ? search_due_ms(notifier) : NEVER;
    if (invalidation && !is_at_barrier)
        run(notifier, queue_take_first(&notifier->invalidations));
    else if (notifier->search.state == SEARCH_ENDED)
        search_end(notifier);
    else if (now_ms >= search_ms)
        search_begin(notifier);
    else if (replay && (notifier->search.state == SEARCH_IDLE || is_at_barrier))
        step_replay(notifier, replay);
    else
        wait_until(notifier, search_ms);
}

static void drain(struct notifier *notifier)
{
    LIST_HEAD(settles);
    while (notifier->search.state == SEARCH_RUNNING)
        pthread_cond_wait(&notifier->wake, &notifier->mutex);
    if (notifier->search.state == SEARCH_ENDED)
        search_end(notifier);
    queue_clear(&notifier->invalidations, &settles);
    queue_clear(&notifier->undecided, &settles);
    queue_clear(&notifier->replays, &settles);
    queue_clear(&notifier->delayed, &settles);
    LIST_FOR_EACH_SAFE(link, &settles)
        run(notifier, item_at(link));
}

static void *notifier_main(void *argument)
{
    struct notifier *notifier = argument;
    if (notifier->kernel->ops->separate_thread)
        notifier->kernel->ops->separate_thread(notifier->kernel);
    if (notifier->replay)
        replay_begin(notifier->replay);
    pthread_mutex_lock(&notifier->mutex);
    notifier->thread_id = (pid_t)syscall(SYS_gettid);
    pthread_cond_signal(&notifier->wake);
    while (!notifier->is_stopping)
        step(notifier);
    drain(notifier);
    pthread_mutex_unlock(&notifier->mutex);
    return NULL;
}

/* ---- life ---- */

static void wake_init(pthread_cond_t *wake)
{
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(wake, &attr);
    pthread_condattr_destroy(&attr);
}

static void notifier_free(struct notifier *notifier)
{
    pthread_mutex_destroy(&notifier->mutex);
    pthread_cond_destroy(&notifier->wake);
    free(notifier);
}

enum err_code notifier_open(struct notifier **ret, struct kernel *kernel, struct replay *replay,
                            struct err *err)
{
    struct notifier *notifier = mem_xzalloc(sizeof(*notifier));
    notifier->kernel = kernel;
    notifier->replay = replay;
    list_init(&notifier->invalidations.items);
    list_init(&notifier->replays.items);
    list_init(&notifier->delayed.items);
    list_init(&notifier->undecided.items);
    pthread_mutex_init(&notifier->mutex, NULL);
    wake_init(&notifier->wake);
    int error = thread_start(&notifier->thread, notifier_main, notifier);
    if (error) {
        notifier_free(notifier);
        return err_set_errno(err, error,
                             "cannot start the thread that invalidates the kernel's cache");
    }
    pthread_mutex_lock(&notifier->mutex);
    while (!notifier->thread_id)
        pthread_cond_wait(&notifier->wake, &notifier->mutex);
    pthread_mutex_unlock(&notifier->mutex);
    *ret = notifier;
    return ERR_OK;
}

static void unlock_and_wake(struct notifier *notifier)
{
    pthread_mutex_unlock(&notifier->mutex);
    pthread_cond_signal(&notifier->wake);
}

void notifier_close(struct notifier *notifier)
{
    pthread_mutex_lock(&notifier->mutex);
    notifier->is_stopping = true;
    unlock_and_wake(notifier);
    pthread_join(notifier->thread, NULL);
    notifier_free(notifier);
}

pid_t notifier_thread(const struct notifier *notifier)
{
    return notifier->thread_id;
}

/* ---- use ---- */

size_t notifier_give(struct notifier *notifier, struct item *item)
{
    pthread_mutex_lock(&notifier->mutex);
    enqueue(notifier, item);
    size_t count = notifier->invalidations.count + notifier->replays.count;
    unlock_and_wake(notifier);
    return count;
}

void notifier_replace(struct notifier *notifier, struct list *items)
{
    pthread_mutex_lock(&notifier->mutex);
    queue_clear(&notifier->invalidations, items);
    queue_clear(&notifier->replays, items);
    LIST_FOR_EACH_SAFE(link, items)
        enqueue(notifier, item_at(link));
    list_init(items);
    unlock_and_wake(notifier);
}

bool notifier_is_invalidating(struct notifier *notifier)
{
    pthread_mutex_lock(&notifier->mutex);
    const struct list *items = &notifier->invalidations.items;
    bool is_found = notifier->running && is_invalidation(notifier->running);
    for (struct list *link = items->next; link != items && !is_found; link = link->next)
        is_found = is_invalidation(item_at(link));
    pthread_mutex_unlock(&notifier->mutex);
    return is_found;
}

/* ---- for the next daemon ---- */

kv_rev notifier_oldest_revision(struct notifier *notifier)
{
    const struct queue *queues[] = {&notifier->invalidations, &notifier->replays,
                                    &notifier->delayed, &notifier->undecided};
    pthread_mutex_lock(&notifier->mutex);
    kv_rev oldest = notifier->running ? notifier->running->revision : 0;
    for (size_t i = 0; i < ARRAY_COUNT(queues); i++) {
        LIST_FOR_EACH(link, &queues[i]->items) {
            kv_rev revision = item_at(link)->revision;
            if (revision && (!oldest || revision < oldest))
                oldest = revision;
            if (oldest == NOTIFY_EVERYTHING) /* the queues have items for each node */
                break;
        }
    }
    pthread_mutex_unlock(&notifier->mutex);
    return oldest;
}

void notifier_set_past(struct notifier *notifier, kv_rev revision)
{
    pthread_mutex_lock(&notifier->mutex);
    notifier->past = revision;
    pthread_mutex_unlock(&notifier->mutex);
}

/* Runs on the notifier's thread, without the mutex. */
static void pause_here(void *context)
{
    struct notifier *notifier = context;
    pthread_mutex_lock(&notifier->mutex);
    notifier->is_paused = true;
    while (notifier->should_pause && !notifier->is_stopping)
        pthread_cond_wait(&notifier->wake, &notifier->mutex);
    notifier->is_paused = false;
    pthread_mutex_unlock(&notifier->mutex);
}

void notifier_pause(struct notifier *notifier, bool pauses)
{
    pthread_mutex_lock(&notifier->mutex);
    notifier->should_pause = pauses;
    if (pauses) {
        struct item *item = notifier_item_new(ITEM_SETTLE_ALL, 0, 0, BYTES_EMPTY);
        item->settled = pause_here;
        item->context = notifier;
        enqueue(notifier, item);
    }
    unlock_and_wake(notifier);
}

bool notifier_is_paused(struct notifier *notifier)
{
    pthread_mutex_lock(&notifier->mutex);
    bool is_paused = notifier->is_paused && notifier->should_pause;
    pthread_mutex_unlock(&notifier->mutex);
    return is_paused;
}
