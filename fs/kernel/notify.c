/* The notifier's queue and thread.
 *
 * A note that forgets a name takes the directory's lock in the kernel, and a LOOKUP in flight holds that
 * lock until the loop has answered it. So notes are made by a thread of their own, for which nothing that
 * a kernel request waits for ever waits. What cannot be queued any more is forgotten wholesale: every
 * node that the kernel may know.
 *
 * Order of the end: kernel_abort (or the unmount) first, so that a note or a replay that sits in the
 * kernel returns; then notify_close, which joins. */
#include "fs/kernel/notify.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "fs/kernel/replay.h"
#include "fs/tree/cache.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define QUEUE_MAX 16384                 /* a burst of changes; beyond it everything is forgotten */
#define COALESCE_LOOK_BACK 8            /* a file saved again and again costs one note */
#define LATER_MAX 1024                  /* replays that wait for a look; then it is not waited any more */

enum item_kind { ITEM_ENTRY, ITEM_ATTR, ITEM_CHANGE, ITEM_SETTLE };

struct item {
    struct list link;
    enum item_kind kind;
    kv_rev revision; /* of the change that it tells of; SETTLE: 0 */
    uint64_t node, parent;
    struct replay_change change;        /* its bytes lie in name */
    void (*settled)(void *context);
    void *context;
    bool looks;                         /* SETTLE: watchers have to have heard, too */
    size_t name_size;
    uint8_t name[];
};

struct notify {
    struct fs *fs;
    struct kernel *kernel;
    pthread_t thread;
    pthread_mutex_t mutex;              /* guards what follows */
    pthread_cond_t wake;
    struct list queue;
    size_t count;
    size_t untold;                      /* notes that are queued or being made */
    kv_rev first_taken; /* the oldest revision that has left the queue and is not told; 0: none */
    bool stopping;
    bool should_pause, is_paused;
    pid_t thread_id;                    /* 0: it has not begun */
    struct replay *replay;              /* NULL: not wanted. The thread's, but for replay_take */
    /* the loop's own: OPENs that wait */
    struct fs_job round;                /* posted when the queue has passed the point at which it began */
    bool has_round;
    struct list in_round, for_next_round;
    /* the thread's own */
    struct list later;                  /* changes of which it is not known whether somebody watches */
    size_t later_count;
    _Atomic kv_rev past; /* the loop sets it; see notify_set_past */
};

static bool is_note(const struct item *item) { return item->kind == ITEM_ENTRY || item->kind == ITEM_ATTR; }

/* ---- the thread ---- */

static void note(struct notify *notify, const struct item *item)
{
    struct kernel_note told = {.kind = KERNEL_NOTE_ATTR, .node = item->node};
    if (item->kind == ITEM_ENTRY) {
        told.kind = KERNEL_NOTE_ENTRY;
        told.node = item->parent;
        told.name = bytes_of(item->name, item->name_size);
    }
    (void)notify->kernel->ops->note(notify->kernel, &told);     /* what it does not hold is forgotten */
}

/* Adds to earlier what item says, if that is about the same place and, as far as is known, the same file. A rename stands
 * alone. */
static bool merge(struct item *earlier, const struct item *item)
{
    struct replay_change *change = &earlier->change;
    if (earlier->kind != item->kind || earlier->node != item->node || earlier->parent != item->parent ||
        earlier->name_size != item->name_size ||
        memcmp(earlier->name, item->name, item->name_size) != 0 || change->is_move ||
        change->directory_node != item->change.directory_node ||
        item->change.is_move || (change->node && item->change.node && change->node != item->change.node))
        return false;
    /* A name that went is reported with the type that it had first. */
    if (change->is_directory != item->change.is_directory &&
        (item->change.node || !(change->changes & KV_CHANGED_NAME)))
        return false;
    change->changes = (change->changes & ~(unsigned)KV_CHANGED_UNFINISHED) | item->change.changes;
    if (!change->node) {
        change->node = item->change.node;
        change->ino = item->change.ino;
    }
    change->has_ended |= item->change.has_ended;
    return true;
}

/* ---- replays that wait ---- */

/* It is known now who watches. */
static void later_run(struct notify *notify)
{
    for (struct list *link; (link = list_pop_front(&notify->later)) != NULL;) {
        struct item *item = container_of(link, struct item, link);
        if (replay_is_watched(notify->replay, &item->change))
            replay_run(notify->replay, &item->change);
        free(item);
    }
    notify->later_count = 0;
}

static void look(struct notify *notify)
{
    replay_look(notify->replay);
    later_run(notify);
}

static void later_add(struct notify *notify, struct item *item)
{
    for (struct list *link = notify->later.previous; link != &notify->later; link = link->previous) {
        struct item *earlier = container_of(link, struct item, link);
        if (!merge(earlier, item))
            continue;
        free(item);
        return;
    }
    list_push_back(&notify->later, &item->link);
    notify->later_count++;
}

static void change(struct notify *notify, struct item *item)
{
    bool watched = replay_is_watched(notify->replay, &item->change);
    bool is_certain = watched && !replay_has_unknown_watchers(notify->replay);
    if (!is_certain && (notify->later_count >= LATER_MAX ||
                        fs_now_ms() >= replay_look_due_ms(notify->replay))) {
        look(notify);
        watched = replay_is_watched(notify->replay, &item->change);
    } else if (!watched && item->revision > notify->past) {
        later_add(notify, item);
        return;
    }
    if (watched)
        replay_run(notify->replay, &item->change);
    free(item);
}

static void later_drop(struct notify *notify)
{
    for (struct list *link; (link = list_pop_front(&notify->later)) != NULL;)
        free(container_of(link, struct item, link));
    notify->later_count = 0;
}

/* ---- the thread's turns ---- */

/* Takes the item. */
static void run(struct notify *notify, struct item *item, bool stopping)
{
    if (stopping)
        later_drop(notify);
    if (item->kind == ITEM_CHANGE && !stopping) {
        change(notify, item);
        return;
    }
    if (item->kind == ITEM_SETTLE) {
        if (notify->later_count && item->looks)
            look(notify);               /* someone waits until all have heard */
        item->settled(item->context);
    } else if (!stopping) {
        note(notify, item);
    }
    free(item);
}

/* Until there is something in the queue, or the end; false: what waits for a look is due. With the mutex
 * held. */
static bool wait_for_more(struct notify *notify)
{
    if (notify->later_count == 0) {
        pthread_cond_wait(&notify->wake, &notify->mutex);
        return true;
    }
    int64_t due = replay_look_due_ms(notify->replay);
    struct timespec until = {due / 1000, due % 1000 * NS_PER_MS};
    return fs_now_ms() < due &&
           pthread_cond_timedwait(&notify->wake, &notify->mutex, &until) == 0;
}

static kv_rev earlier_revision(kv_rev one, kv_rev other)
{
    return !one || (other && other < one) ? other : one;
}

static kv_rev first_revision(const struct list *items)
{
    LIST_FOR_EACH(link, items)
        if (container_of(link, struct item, link)->revision)
            return container_of(link, struct item, link)->revision;
    return 0;
}

static void *notify_main(void *argument)
{
    struct notify *notify = argument;
    if (notify->kernel->ops->separate_thread)
        notify->kernel->ops->separate_thread(notify->kernel);
    if (notify->replay)
        replay_begin(notify->replay);
    pthread_mutex_lock(&notify->mutex);
    notify->thread_id = (pid_t)syscall(SYS_gettid);
    pthread_cond_signal(&notify->wake);
    for (;;) {
        struct list *link = list_pop_front(&notify->queue);
        if (!link && notify->stopping)
            break;
        if (!link && wait_for_more(notify))
            continue;
        bool stopping = notify->stopping, tells = link && is_note(container_of(link, struct item, link));
        notify->count -= link != NULL;
        if (link)
            notify->first_taken = earlier_revision(notify->first_taken,
                                                   container_of(link, struct item, link)->revision);
        pthread_mutex_unlock(&notify->mutex);
        if (link)
            run(notify, container_of(link, struct item, link), stopping);
        else
            look(notify);
        pthread_mutex_lock(&notify->mutex);
        notify->untold -= tells;
        notify->first_taken = first_revision(&notify->later);
    }
    pthread_mutex_unlock(&notify->mutex);
    later_drop(notify);
    return NULL;
}

/* ---- life ---- */

static void wake_init(pthread_cond_t *wake)
{
    pthread_condattr_t attr;            /* the clock of fs_now_ms */
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(wake, &attr);
    pthread_condattr_destroy(&attr);
}

enum err_code notify_open(struct fs *fs, struct err *err)
{
    struct notify *notify = mem_xzalloc(sizeof(*notify));
    notify->fs = fs;
    notify->kernel = fs->kernel;
    list_init(&notify->queue);
    list_init(&notify->later);
    list_init(&notify->in_round);
    list_init(&notify->for_next_round);
    pthread_mutex_init(&notify->mutex, NULL);
    wake_init(&notify->wake);
    if (fs->options.inotify && fs->options.mountpoint)
        notify->replay = replay_new(fs);
    int error = pthread_create(&notify->thread, NULL, notify_main, notify);
    if (error) {
        replay_free(notify->replay);
        free(notify);
        return err_set_errno(err, error, "cannot start the notifier");
    }
    pthread_mutex_lock(&notify->mutex);
    while (!notify->thread_id)
        pthread_cond_wait(&notify->wake, &notify->mutex);
    pthread_mutex_unlock(&notify->mutex);
    fs->notify = notify;
    return ERR_OK;
}

void notify_close(struct fs *fs)
{
    struct notify *notify = fs->notify;
    if (!notify)
        return;
    pthread_mutex_lock(&notify->mutex);
    notify->stopping = true;
    pthread_cond_signal(&notify->wake);
    pthread_mutex_unlock(&notify->mutex);
    pthread_join(notify->thread, NULL);
    CHECK(list_is_empty(&notify->queue));
    replay_free(notify->replay);
    pthread_mutex_destroy(&notify->mutex);
    pthread_cond_destroy(&notify->wake);
    free(notify);
    fs->notify = NULL;
}

/* ---- the queue ---- */

/* Whether one of the last notes says the same already; nothing that asks for order may lie between. */
static bool coalesce(struct notify *notify, const struct item *item)
{
    struct list *link = notify->queue.previous;
    for (int i = 0; i < COALESCE_LOOK_BACK && link != &notify->queue; i++, link = link->previous) {
        struct item *earlier = container_of(link, struct item, link);
        if (earlier->kind == ITEM_SETTLE)
            return false;
        if (merge(earlier, item))
            return true;
    }
    return false;
}

static struct item *item_new(enum item_kind kind, uint64_t node, uint64_t parent, struct bytes name)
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

/* With the mutex held. */
static void push_locked(struct notify *notify, struct item *item)
{
    if (item->kind != ITEM_SETTLE && !item->revision)
        item->revision = NOTIFY_EVERYTHING;
    list_push_back(&notify->queue, &item->link);
    notify->count++;
    notify->untold += is_note(item);
    pthread_cond_signal(&notify->wake);
}

/* Notes and replays go; who waits for the queue to settle still hears of it, after everything. */
static void clear_locked(struct notify *notify, struct list *ret_settles)
{
    LIST_FOR_EACH_SAFE(link, &notify->queue) {
        struct item *item = container_of(link, struct item, link);
        list_remove(link);
        notify->untold -= is_note(item);
        if (item->kind == ITEM_SETTLE)
            list_push_back(ret_settles, link);
        else
            free(item);
    }
    notify->count = 0;
}

static struct item *change_new(struct fs *fs, const struct notify_place *from,
                               const struct notify_place *to);

static void push_node_locked(struct notify *notify, struct node *node)
{
    struct bytes name;
    uint8_t room[NAME_SIZE_MAX];
    push_locked(notify, item_new(ITEM_ATTR, node->id, 0, BYTES_EMPTY));
    if (cache_may_believe_names(notify->fs) && !cache_spares_name(notify->fs, node) && notify_name_of(node, room, &name))
        push_locked(notify, item_new(ITEM_ENTRY, 0, node->parent->id, name));
    if (!notify->replay || !node->parent)
        return;
    struct buf key = {0};
    node_key(notify->fs, node, &key);
    struct notify_place place = {.parent = node->parent, .node = node, .key = buf_bytes(&key),
                                 .is_directory = S_ISDIR(node->told.attr.st_mode)};
    struct item *item = change_new(notify->fs, &place, NULL);
    buf_release(&key);
    if (!item)
        return;
    item->change.changes = KV_CHANGED_META;
    push_locked(notify, item);
}

/* The root has mode 0 until its first GETATTR. A note would make the kernel discard that response, and
 * refuse the caller. */
static bool is_blank_root(const struct fs *fs, uint64_t node)
{
    return node == fs->nodes.root->id && !fs->nodes.root->told.known;
}

/* Each node of the live tree: its attributes, its name, and who watches it. */
static void push_everything_locked(struct notify *notify)
{
    const struct nodes *nodes = &notify->fs->nodes;
    struct list settles;
    list_init(&settles);
    clear_locked(notify, &settles);
    for (uint32_t slot = 0; slot < nodes->ids.slot_count; slot++) {
        struct node *node = nodes->ids.slots[slot].item;
        if (node && node->kind == NODE_LIVE && !node->removed && !is_blank_root(notify->fs, node->id))
            push_node_locked(notify, node);
    }
    while (!list_is_empty(&settles))
        push_locked(notify, container_of(list_pop_front(&settles), struct item, link));
    TRACE(notify->fs->trace, "notify everything notes=%zu", notify->count);
}

static void push(struct fs *fs, struct item *item)
{
    struct notify *notify = fs->notify;
    if (!notify) {                      /* nothing is mounted that could believe anything */
        free(item);
        return;
    }
    item->revision =
        fs->changed_revision > NOTIFY_EVERYTHING ? fs->changed_revision : NOTIFY_EVERYTHING + 1;
    pthread_mutex_lock(&notify->mutex);
    if (coalesce(notify, item)) {
        free(item);
    } else {
        push_locked(notify, item);
        if (notify->count > QUEUE_MAX + 3 * (size_t)fs->nodes.ids.count)
            push_everything_locked(notify);
    }
    pthread_mutex_unlock(&notify->mutex);
}

void notify_entry(struct fs *fs, uint64_t parent, struct bytes name)
{
    push(fs, item_new(ITEM_ENTRY, 0, parent, name));
}

void notify_attr(struct fs *fs, uint64_t node)
{
    if (!is_blank_root(fs, node))
        push(fs, item_new(ITEM_ATTR, node, 0, BYTES_EMPTY));
}

/* ---- replays ---- */

/* Appends "path\0"; false: no file has that path. */
static bool append_path(const struct fs *fs, struct bytes key, struct buf *ret)
{
    bool ok = layout_path_of_key(fs->layout.prefix, key, ret);
    buf_append_u8(ret, 0);
    return ok;
}

static uint64_t ino_of(const struct node *node)
{
    return node && node->told.known ? node->told.attr.st_ino : 0;
}

static uint64_t id_of(const struct node *node) { return node && node->told.known ? node->id : 0; }

/* Returns the node of the file that the change is about, or NULL. One of another type is that of an earlier or later
 * file with this name. */
static const struct node *node_at(const struct notify_place *place)
{
    const struct node *node = place->node;
    if (!node || !node->told.known)
        return NULL;
    return place->has_ended || S_ISDIR(node->told.attr.st_mode) == place->is_directory ? node : NULL;
}

static bool is_directory(const struct notify_place *place)
{
    const struct node *node = node_at(place);
    return node ? S_ISDIR(node->told.attr.st_mode) : place->is_directory;
}

/* Its bytes: path, to_path, key, to_key. NULL: it cannot be replayed. */
static struct item *change_new(struct fs *fs, const struct notify_place *from,
                               const struct notify_place *to)
{
    struct buf all = {0};
    bool ok = append_path(fs, from->key, &all);
    size_t path_size = all.size - 1;
    ok = ok && (!to || append_path(fs, to->key, &all));
    size_t to_path_size = to ? all.size - 1 - (path_size + 1) : 0;
    size_t keys = all.size, to_key_size = to ? to->key.size : 0;
    buf_append(&all, from->key);
    if (to)
        buf_append(&all, to->key);
    struct item *item = ok ? item_new(ITEM_CHANGE, 0, 0, buf_bytes(&all)) : NULL;
    buf_release(&all);
    if (!item)
        return NULL;
    item->change = (struct replay_change){
        .node = id_of(node_at(from)), .ino = ino_of(node_at(from)), .has_ended = from->has_ended,
        .directory_ino = ino_of(from->parent), .to_directory_ino = to ? ino_of(to->parent) : 0,
        .directory_node = from->parent && !from->parent->has_ended ? id_of(from->parent) : 0,
        .is_directory = is_directory(from),
        .path = bytes_of(item->name, path_size),
        .to_path = bytes_of(item->name + path_size + 1, to_path_size),
        .key = bytes_of(item->name + keys, from->key.size),
        .to_key = bytes_of(item->name + keys + from->key.size, to_key_size)};
    return item;
}

/* Whether there is anything that somebody could watch. */
static bool could_be_heard(const struct replay_change *change)
{
    return change->ino || change->directory_ino || change->to_directory_ino || change->to_ino;
}

static void push_change(struct fs *fs, struct item *item)
{
    if (item && could_be_heard(&item->change))
        push(fs, item);
    else if (item)
        free(item);
}

void notify_change(struct fs *fs, const struct notify_place *place, unsigned changes)
{
    if (!fs->notify || !fs->notify->replay)
        return;
    struct item *item = change_new(fs, place, NULL);
    if (item)
        item->change.changes = changes;
    push_change(fs, item);
}

void notify_move(struct fs *fs, const struct notify_place *from, const struct notify_place *to,
                 bool is_exchange)
{
    if (!fs->notify || !fs->notify->replay)
        return;
    struct item *item = change_new(fs, from, to);
    if (item) {
        item->change.is_move = true;
        item->change.is_exchange = is_exchange;
        if (is_exchange || (to->has_ended && is_directory(to) == item->change.is_directory)) {
            item->change.to_node = id_of(node_at(to));
            item->change.to_ino = ino_of(node_at(to));
            item->change.to_is_directory = is_directory(to);
        }
    }
    push_change(fs, item);
}

void notify_everything(struct fs *fs)
{
    struct notify *notify = fs->notify;
    if (!notify)
        return;
    pthread_mutex_lock(&notify->mutex);
    push_everything_locked(notify);
    pthread_mutex_unlock(&notify->mutex);
}

/* What is believed for a moment alone needs no note. */
bool notify_is_told(struct fs *fs)
{
    struct notify *notify = fs->notify;
    if (!notify || !cache_may_believe_names(fs))
        return true;
    pthread_mutex_lock(&notify->mutex);
    bool is_told = notify->untold == 0;
    pthread_mutex_unlock(&notify->mutex);
    return is_told;
}

void notify_settle(struct fs *fs, bool watchers, void (*settled)(void *context), void *context)
{
    struct notify *notify = fs->notify;
    if (!notify) {
        settled(context);
        return;
    }
    struct item *item = item_new(ITEM_SETTLE, 0, 0, BYTES_EMPTY);
    item->settled = settled;
    item->context = context;
    item->looks = watchers;
    pthread_mutex_lock(&notify->mutex);
    push_locked(notify, item);
    pthread_mutex_unlock(&notify->mutex);
}

/* ---- for the next daemon ---- */

void notify_set_past(struct fs *fs, kv_rev revision)
{
    fs->notify->past = revision;
}

kv_rev notify_first_untold(struct fs *fs)
{
    struct notify *notify = fs->notify;
    pthread_mutex_lock(&notify->mutex);
    kv_rev revision = earlier_revision(notify->first_taken, first_revision(&notify->queue));
    pthread_mutex_unlock(&notify->mutex);
    return revision;
}

/* Runs on the notifier's thread. */
static void pause_here(void *context)
{
    struct notify *notify = context;
    pthread_mutex_lock(&notify->mutex);
    notify->first_taken = 0;
    notify->is_paused = true;
    while (notify->should_pause && !notify->stopping)
        pthread_cond_wait(&notify->wake, &notify->mutex);
    notify->is_paused = false;
    pthread_mutex_unlock(&notify->mutex);
}

void notify_pause(struct fs *fs, bool pauses)
{
    struct notify *notify = fs->notify;
    pthread_mutex_lock(&notify->mutex);
    notify->should_pause = pauses;
    pthread_cond_signal(&notify->wake);
    pthread_mutex_unlock(&notify->mutex);
    if (pauses)
        notify_settle(fs, true, pause_here, notify);
}

bool notify_is_paused(struct fs *fs)
{
    struct notify *notify = fs->notify;
    pthread_mutex_lock(&notify->mutex);
    bool is_paused = notify->is_paused && notify->should_pause;
    pthread_mutex_unlock(&notify->mutex);
    return is_paused;
}

pid_t notify_thread(const struct fs *fs)
{
    return fs->notify->thread_id;
}

/* ---- OPENs that wait ---- */

static void round_begin(struct notify *notify);

static void await_end(struct fs_op *op, enum err_code code)
{
    op_unpark(op);
    op->step(op, code);
}

static void await_cancel(struct fs_op *op) { await_end(op, ERR_CANCELED); }

bool notify_is_awaited_by(const struct fs_op *op)
{
    return op->cancel == await_cancel;
}

static void round_end(struct fs_job *job)
{
    struct notify *notify = container_of(job, struct notify, round);
    while (!list_is_empty(&notify->in_round))
        await_end(container_of(notify->in_round.next, struct fs_op, parked), ERR_OK);
    notify->has_round = false;
    round_begin(notify);
}

static void round_on_settled(void *context)
{
    struct notify *notify = context;
    notify->fs->loop->post(notify->fs->loop, &notify->round);
}

static void round_begin(struct notify *notify)
{
    if (notify->has_round || list_is_empty(&notify->for_next_round))
        return;
    notify->has_round = true;
    notify->round.done = round_end;
    list_splice_back(&notify->in_round, &notify->for_next_round);
    notify_settle(notify->fs, false, round_on_settled, notify);
}

bool notify_await(struct fs_op *op, op_step step)
{
    struct fs *fs = op->task.fs;
    if (!fs_caches_local_names(fs) || op->task.is_replay || !fs->loop->post || fs->stopping || notify_is_told(fs))
        return false;
    op->step = step;
    op_park(op, &fs->notify->for_next_round, await_cancel);
    round_begin(fs->notify);
    return true;
}

bool notify_name_of(const struct node *node, uint8_t room[NAME_SIZE_MAX], struct bytes *ret)
{
    size_t size;
    bool partial;
    if (!node->parent)
        return false;
    if (node->step == STEP_OWN_VALUE) {
        *ret = BYTES_LITERAL(LAYOUT_OWN_VALUE);
        return true;
    }
    layout_encode_chunk(node_name(node), 0, node_name_place(node->parent), room, &size, &partial);
    *ret = bytes_of(room, size);
    return !partial;
}

bool notify_take(struct fs_op *op)
{
    struct notify *notify = op->task.fs->notify;
    return notify && notify->replay && replay_take(notify->replay, op);
}
