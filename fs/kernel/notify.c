/* Makes the items for the notifier's thread (notifier.h).
 *
 * A note that forgets a name takes the directory's lock in the kernel, and a LOOKUP in flight holds that
 * lock until the loop has answered it. So notes are made by a thread of their own, for which nothing that
 * a kernel request waits for ever waits. What cannot be queued any more is forgotten wholesale: every
 * node that the kernel may know.
 *
 * Order of the end: kernel_abort (or the unmount) first, so that a note or a replay that sits in the
 * kernel returns; then notify_close, which joins. */
#include "fs/kernel/notify.h"

#include <stdlib.h>

#include "fs/kernel/notifier.h"
#include "fs/kernel/state_internal.h"
#include "fs/tree/cache.h"
#include "proto/base/mem.h"

#define QUEUE_MAX 16384                 /* a burst of changes; beyond it everything is forgotten */
#define PRUNE_PERIOD_MS 3600000
#define PRUNE_AGE_MS 60000              /* the replay of a removal uses the cached name */

struct notify {
    struct fs *fs;
    struct notifier *notifier;
    struct replay *replay;              /* NULL: not wanted. The thread's, but for replay_take */
    int64_t pruned_ms;
    /* OPENs that wait */
    struct fs_job round;                /* posted when the queue has passed the point at which it began */
    bool has_round;
    struct list in_round, for_next_round;
};

/* ---- life ---- */

enum err_code notify_open(struct fs *fs, struct err *err)
{
    struct notify *notify = mem_xzalloc(sizeof(*notify));
    notify->fs = fs;
    notify->pruned_ms = fs_now_ms();
    list_init(&notify->in_round);
    list_init(&notify->for_next_round);
    if (fs->options.inotify && fs->options.mountpoint)
        notify->replay = replay_new(fs);
    enum err_code code = notifier_open(&notify->notifier, fs->kernel, notify->replay, err);
    if (code) {
        replay_free(notify->replay);
        free(notify);
        return code;
    }
    fs->kernel_state->notify = notify;
    return ERR_OK;
}

void notify_close(struct fs *fs)
{
    struct notify *notify = fs->kernel_state->notify;
    if (!notify)
        return;
    notifier_close(notify->notifier);
    replay_free(notify->replay);
    free(notify);
    fs->kernel_state->notify = NULL;
}

/* ---- the queue ---- */

static struct item *change_new(struct fs *fs, const struct notify_place *from,
                               const struct notify_place *to);

static void add_item(struct list *everything, struct item *item)
{
    item->revision = NOTIFY_EVERYTHING;
    list_push_back(everything, &item->link);
}

static void add_node(struct notify *notify, struct node *node, struct list *everything)
{
    struct bytes name;
    uint8_t room[NAME_SIZE_MAX];
    add_item(everything, notifier_item_new(ITEM_ATTR, node->id, 0, BYTES_EMPTY));
    if (cache_may_believe_names(notify->fs) && !cache_spares_name(notify->fs, node) && notify_name_of(node, room, &name))
        add_item(everything, notifier_item_new(ITEM_ENTRY, 0, node->parent->id, name));
    if (!notify->replay || !node->parent || !node->parent->is_exposed)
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
    item->change.may_be_replaced = item->change.ino && !place.is_directory && !node_has_links(node);
    add_item(everything, item);
}

/* The root has mode 0 until its first GETATTR. A note would make the kernel discard that response, and
 * refuse the caller. */
static bool is_blank_root(const struct fs *fs, uint64_t node)
{
    return node == fs->nodes.root->id && !fs->nodes.root->told.known;
}

/* Each node of the live tree: its attributes, its name, and who watches it. */
void notify_everything(struct fs *fs)
{
    const struct nodes *nodes = &fs->nodes;
    LIST_HEAD(everything);
    if (!fs->kernel_state->notify)
        return;
    for (uint32_t slot = 0; slot < nodes->ids.slot_count; slot++) {
        struct node *node = nodes->ids.slots[slot].item;
        if (node && node->kind == NODE_LIVE && !node->removed && !is_blank_root(fs, node->id))
            add_node(fs->kernel_state->notify, node, &everything);
    }
    notifier_replace(fs->kernel_state->notify->notifier, &everything);
    TRACE(fs->trace, "notify everything nodes=%zu", (size_t)nodes->ids.count);
}

static void push(struct fs *fs, struct item *item)
{
    struct notify *notify = fs->kernel_state->notify;
    if (!notify) {                      /* nothing is mounted that could believe anything */
        free(item);
        return;
    }
    kv_rev revision = replay_is_local(&item->change) ? fs->own_revision : fs->changed_revision;
    item->revision = revision > NOTIFY_EVERYTHING ? revision : NOTIFY_EVERYTHING + 1;
    if (notifier_give(notify->notifier, item) > QUEUE_MAX + 3 * (size_t)fs->nodes.ids.count)
        notify_everything(fs);
}

void notify_entry(struct fs *fs, uint64_t parent, struct bytes name)
{
    push(fs, notifier_item_new(ITEM_ENTRY, 0, parent, name));
}

void notify_attr(struct fs *fs, uint64_t node)
{
    if (!is_blank_root(fs, node))
        push(fs, notifier_item_new(ITEM_ATTR, node, 0, BYTES_EMPTY));
}

static bool is_prunable(const struct node *node, int64_t now_ms)
{
    return node->unlinked_ms ? now_ms - node->unlinked_ms > PRUNE_AGE_MS : node->removed || node->kind != NODE_LIVE;
}

void notify_prune(struct fs *fs)
{
    int64_t now_ms = fs_now_ms();
    struct buf ids = {0};
    if (!fs->kernel_state->notify || now_ms - fs->kernel_state->notify->pruned_ms < PRUNE_PERIOD_MS)
        return;
    fs->kernel_state->notify->pruned_ms = now_ms;
    for (uint32_t slot = 0; slot < fs->nodes.ids.slot_count; slot++) {
        const struct node *node = fs->nodes.ids.slots[slot].item;
        if (node && is_prunable(node, now_ms))
            buf_append(&ids, bytes_of(&node->id, sizeof node->id));
    }
    if (ids.size)
        (void)notifier_give(fs->kernel_state->notify->notifier, notifier_item_new(ITEM_PRUNE, 0, 0, buf_bytes(&ids)));
    buf_release(&ids);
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
    struct item *item = ok ? notifier_item_new(ITEM_CHANGE, 0, 0, buf_bytes(&all)) : NULL;
    buf_release(&all);
    if (!item)
        return NULL;
    item->change = (struct replay_change){
        .node = id_of(node_at(from)), .ino = ino_of(node_at(from)), .has_ended = from->has_ended,
        .directory_ino = ino_of(from->parent), .to_directory_ino = to ? ino_of(to->parent) : 0,
        .directory_node = from->parent && !from->parent->has_ended ? id_of(from->parent) : 0,
        .to_directory_node = to ? id_of(to->parent) : 0,
        .is_directory = is_directory(from), .is_replacement = from->is_replacement,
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

static bool is_exposed(const struct notify_place *place)
{
    return (place->parent && place->parent->is_exposed) || (place->node && place->node->is_exposed);
}

static bool is_exposed_folder(const struct notify_place *place)
{
    return node_at(place) && place->node->is_exposed && is_directory(place);
}

static void push_at(struct fs *fs, const struct notify_place *place, unsigned changes, enum replay_origin origin)
{
    if (!fs->kernel_state->notify || !fs->kernel_state->notify->replay || !is_exposed(place))
        return;
    struct item *item = change_new(fs, place, NULL);
    if (item) {
        item->change.changes = changes;
        item->change.origin = origin;
    }
    push_change(fs, item);
}

/* Queues changes, or the end of the file, for its nodes other than place->node. */
static void push_at_other_nodes(struct fs *fs, const struct notify_place *place, unsigned changes,
                                enum replay_origin origin)
{
    struct notify_place other = *place;
    other.node = NULL;
    if (!place->parent || !place->node || !S_ISREG(place->node->told.attr.st_mode))
        return;
    while ((other.node = node_next_at(&fs->nodes, place->parent, node_name(place->node), other.node)) != NULL) {
        if (other.node == place->node || other.node->is_end_reported || ino_of(other.node) != ino_of(place->node))
            continue;
        other.node->is_end_reported = place->has_ended;
        push_at(fs, &other, changes, origin);
    }
}

/* The file at place has lost that name. If it has others, their replay may come when they are gone too. */
static void push_lost_link(struct fs *fs, const struct notify_place *place)
{
    if (!place->node || !node_has_links(place->node))
        return;
    push_at(fs, place, KV_CHANGED_META, REPLAY_OTHER_NODE);
    push_at_other_nodes(fs, place, KV_CHANGED_META, REPLAY_OTHER_NODE);
}

void notify_change(struct fs *fs, const struct notify_place *place, unsigned changes)
{
    push_at(fs, place, changes, REPLAY_REMOTE);
    if (place->has_ended || !(changes & KV_CHANGED_NAME))
        push_at_other_nodes(fs, place, changes, REPLAY_EARLIER_NODE);
    else if (place->is_replacement)
        push_lost_link(fs, place);
}

void notify_saved(struct fs *fs, const struct notify_place *place)
{
    push_at(fs, place, KV_CHANGED_VALUE, REPLAY_LOCAL_SAVE);
}

void notify_other_nodes(struct fs *fs, const struct notify_place *place, unsigned changes)
{
    push_at_other_nodes(fs, place, changes, REPLAY_OTHER_NODE);
}

void notify_move(struct fs *fs, const struct notify_place *from, const struct notify_place *to,
                 bool is_exchange)
{
    if (!fs->kernel_state->notify || !fs->kernel_state->notify->replay || !(is_exposed(from) || is_exposed(to)))
        return;
    struct item *item = change_new(fs, from, to);
    if (item) {
        item->change.is_move = true;
        item->change.is_exchange = is_exchange;
        item->change.moves_folder = is_exposed_folder(from) || (is_exchange && is_exposed_folder(to));
        /* Earlier replays need the cached old name, and its invalidation could detach the mounts below it. */
        item->is_ordered = item->change.moves_folder && cache_may_believe_names(fs);
        if (is_exchange || (to->has_ended && is_directory(to) == item->change.is_directory)) {
            item->change.to_node = id_of(node_at(to));
            item->change.to_ino = ino_of(node_at(to));
            item->change.to_is_directory = is_directory(to);
        }
    }
    push_change(fs, item);
    if (to->has_ended)
        push_at_other_nodes(fs, to, 0, REPLAY_EARLIER_NODE);
    else if (!is_exchange)
        push_lost_link(fs, to);
}

/* What is believed for a moment alone needs no note. */
bool notify_is_told(struct fs *fs)
{
    struct notify *notify = fs->kernel_state->notify;
    return !notify || !cache_may_believe_names(fs) || !notifier_is_invalidating(notify->notifier);
}

void notify_settle(struct fs *fs, bool watchers, void (*settled)(void *context), void *context)
{
    struct notify *notify = fs->kernel_state->notify;
    if (!notify) {
        settled(context);
        return;
    }
    struct item *item = notifier_item_new(watchers ? ITEM_SETTLE_ALL : ITEM_SETTLE_KERNEL, 0, 0, BYTES_EMPTY);
    item->settled = settled;
    item->context = context;
    (void)notifier_give(notify->notifier, item);
}

/* ---- for the next daemon ---- */

void notify_set_past(struct fs *fs, kv_rev revision) { notifier_set_past(fs->kernel_state->notify->notifier, revision); }

kv_rev notify_first_untold(struct fs *fs) { return notifier_oldest_revision(fs->kernel_state->notify->notifier); }

void notify_pause(struct fs *fs, bool pauses) { notifier_pause(fs->kernel_state->notify->notifier, pauses); }

bool notify_is_paused(struct fs *fs) { return notifier_is_paused(fs->kernel_state->notify->notifier); }

pid_t notify_thread(const struct fs *fs) { return notifier_thread(fs->kernel_state->notify->notifier); }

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
    op_park(op, &fs->kernel_state->notify->for_next_round, await_cancel);
    round_begin(fs->kernel_state->notify);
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
    struct notify *notify = op->task.fs->kernel_state->notify;
    return notify && notify->replay && replay_take(notify->replay, op);
}
