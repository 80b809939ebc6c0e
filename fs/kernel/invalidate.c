#include "fs/kernel/invalidate.h"

#include "fs/kernel/local_events.h"
#include "fs/kernel/notify.h"
#include "fs/kernel/state_internal.h"
#include "fs/tree/cache.h"
#include "fs/tree/lookup_cache.h"
#include "fs/tree/task.h"
#include "fs/tree/unfinished.h"
#include "proto/base/mem.h"
#include "proto/history.h"

static void forget_name(struct fs *fs, const struct node *node)
{
    uint8_t room[NAME_SIZE_MAX];
    struct bytes name;
    if (cache_may_believe_names(fs) && notify_name_of(node, room, &name))
        notify_entry(fs, node->parent->id, name);
}

static struct node *child_of(struct fs *fs, struct node *parent, struct bytes component)
{
    return parent ? node_find(&fs->nodes, parent, NODE_LIVE, STEP_COMPONENT, component, 0) : NULL;
}

/* The same for the last component. The kernel may have forgotten the current node, while a watch holds an earlier one. */
static struct node *leaf_of(struct fs *fs, struct node *parent, struct bytes component)
{
    struct node *node = child_of(fs, parent, component);
    if (node || !parent)
        return node;
    while ((node = node_next_at(&fs->nodes, parent, component, node)) != NULL)
        if (S_ISREG(node->told.attr.st_mode) && !node->has_ended && !node->is_end_reported)
            break;
    return node;
}

/* What a rename did to each key is part of the rename. A new file at its old name is not: the undo
 * of a replacement moves one file away, and brings the other back. */
static bool is_moving(const struct fs *fs, const struct kv_changed *changed)
{
    const struct bytes sides[] = {buf_bytes(&fs->kernel_state->moving.from), buf_bytes(&fs->kernel_state->moving.to)};
    bool is_refill = changed->changes & KV_CHANGED_CREATED && !fs->kernel_state->moving.is_exchange &&
                     bytes_equal(changed->key, sides[0]);
    if (fs->kernel_state->moving.revision != changed->revision || is_refill)
        return false;
    for (size_t i = 0; i < ARRAY_COUNT(sides); i++)
        if (bytes_starts_with(changed->key, sides[i]) &&
            (changed->key.size == sides[i].size || changed->key.data[sides[i].size] == '/'))
            return true;
    return false;
}

static void replay(struct fs *fs, const struct notify_place *place, const struct kv_changed *changed,
                   unsigned changes)
{
    if (!is_moving(fs, changed))
        notify_change(fs, place, changes);
}

/* Returns where the component of key that begins at at ends. */
static size_t component_end(struct bytes key, size_t at)
{
    struct bytes rest = bytes_skip(key, at);
    const uint8_t *slash = rest.size ? memchr(rest.data, '/', rest.size) : NULL;
    return slash ? (size_t)(slash - key.data) : key.size;
}

/* How many bytes of the key spell the name that came or went, as this mount shows it; 0: none did. What
 * is above the mount's root always stands here. */
static size_t top_of(const struct fs *fs, const struct kv_changed *changed)
{
    size_t prefix = fs->layout.prefix.size;
    if (!(changed->changes & KV_CHANGED_NAME))
        return 0;
    if (changed->top > prefix)
        return changed->top;
    return component_end(changed->key, prefix);
}

/* Returns true if node's file was there before revision, and was not removed since: a LOOKUP may have found a newer one
 * before its change is told here. False for a directory without a record, of which that is not known. */
static bool is_older(const struct node *node, kv_rev revision)
{
    if (!node || !node->told.known || node->pending || node->has_ended || node_has_links(node))
        return false;
    kv_rev created = S_ISDIR(node->told.attr.st_mode) ? node->told.directory_create_revision
                                                      : node->told.create_revision;
    return created && created < revision;
}

/* Returns true if a file that has the changed name afterwards has taken the place of another one. Unlike is_older, this
 * needs no node, which the kernel may have forgotten. Only an undo both renames and creates files. */
static bool is_replacement(const struct fs *fs, const struct kv_changed *changed)
{
    return changed->changes & KV_CHANGED_DELETED ||
           (changed->changes & KV_CHANGED_CREATED && changed->revision == fs->kernel_state->moving.revision);
}

/* One component on the way down to the changed key: the last one, or a directory above it. */
static void step_changed(struct fs *fs, const struct notify_place *place, size_t top,
                         const struct kv_changed *changed)
{
    bool is_last = place->key.size == changed->key.size;
    const struct node *node = place->node;
    if (place->key.size == top) {
        notify_attr(fs, place->parent->id);
        if (node)
            forget_name(fs, node);
        replay(fs, place, changed, changed->changes | KV_CHANGED_NAME);
    } else if (top && place->key.size > top) {      /* it came or went with the directory above it */
        if (node)
            forget_name(fs, node);
        replay(fs, place, changed, changed->changes);
    } else if (top && node && node->told.directory_create_revision == 0 && !cache_spares_name(fs, node)) {
        forget_name(fs, node);          /* it may have become a directory, or no longer be one */
    } else if (is_last && (node || !top)) {
        replay(fs, place, changed, changed->changes);   /* who watches the directory need not have looked
                                                           at what is in it */
    }
    /* The name may lead to another node now. A client's put makes a hard link a file of its own, and a node with
     * readers keeps showing their version. */
    if (is_last && node && (node->told.is_linked || (node->pinned_revision && changed->changes & KV_CHANGED_VALUE)))
        forget_name(fs, node);
    if (is_last && node) {
        if (changed->changes & KV_CHANGED_VALUE && S_ISDIR(node->told.attr.st_mode))
            place->node->valued_ms = fs_now_ms();
        place->node->told.is_plain = false;
        place->node->told.may_be_renumbered |= fs->options.read_only && S_ISDIR(node->told.attr.st_mode) &&
                                               changed->changes == (KV_CHANGED_META | KV_CHANGED_DIRECTORY);
        notify_attr(fs, node->id);
    }
}

static void own_value_changed(struct fs *fs, struct node *directory, unsigned changes)
{
    const struct node *node =
        directory ? node_find(&fs->nodes, directory, NODE_LIVE, STEP_OWN_VALUE, BYTES_EMPTY, 0) : NULL;
    if (!node)
        return;
    if (changes & KV_CHANGED_NAME)
        forget_name(fs, node);
    notify_attr(fs, node->id);
}

static void note_ended(struct node *node)
{
    node->has_ended = true;
    node->unlinked_ms = fs_now_ms();
    record_touch(&node->record);
}

/* Handles the component of the changed key that begins at at, in parent, and those below it as far as there are nodes.
 * The lower ones come first: a directory reports nothing after its own removal. */
static void walk_from(struct fs *fs, const struct kv_changed *changed, size_t top, struct node *parent, size_t at)
{
    size_t end = component_end(changed->key, at);
    bool is_last = end == changed->key.size;
    struct notify_place place = {.parent = parent, .key = bytes_of(changed->key.data, end)};
    struct bytes name = bytes_skip(place.key, at);
    struct node *node = place.node = is_last ? leaf_of(fs, parent, name) : child_of(fs, parent, name);
    if (node && !is_last)
        walk_from(fs, changed, top, node, end + 1);
    place.is_directory = !is_last || changed->changes & KV_CHANGED_DIRECTORY;
    place.is_replacement = is_last && is_replacement(fs, changed);
    place.has_ended = changed->changes & KV_CHANGED_NAME && (is_last || place.key.size == top) &&
                      !is_moving(fs, changed) && is_older(node, changed->revision);
    bool is_name_changed = top && place.key.size >= top;
    if (place.has_ended)
        note_ended(node);
    else if (node && is_name_changed)
        node->unlinked_ms = fs_now_ms();
    if (node && is_name_changed)
        node_set_deleted(node, !is_moving(fs, changed) && changed->revision != fs->kernel_state->left_revision);
    if (changed->may_be_rename && (is_last || is_name_changed))
        node_displace(&fs->nodes, node);
    step_changed(fs, &place, top, changed);
    if (is_last)
        own_value_changed(fs, node, changed->changes);
}

void invalidate_changed(struct fs *fs, const struct kv_changed *changed)
{
    size_t top = top_of(fs, changed);
    if (top && fs->loop->name_changed)
        fs->loop->name_changed(fs->loop, bytes_of(changed->key.data, top));
    walk_from(fs, changed, top, fs->nodes.root, fs->layout.prefix.size);
}

/* The place of a key, as far as it is known here. */
static struct notify_place place_of(struct fs *fs, struct bytes key)
{
    struct notify_place place = {.parent = fs->nodes.root, .key = key};
    for (size_t at = fs->layout.prefix.size;;) {
        size_t end = component_end(key, at);
        struct bytes name = bytes_of(key.data + at, end - at);
        if (end == key.size) {
            place.node = leaf_of(fs, place.parent, name);
            return place;
        }
        place.parent = child_of(fs, place.parent, name);
        at = end + 1;
    }
}

static void own_name_changed(struct fs *fs, struct bytes key)
{
    struct notify_place place = place_of(fs, key);
    place.has_ended = is_older(place.node, fs->own_revision);
    if (place.has_ended)
        notify_other_nodes(fs, &place, 0);
}

static void own_changed(struct fs *fs, const struct kv_changed *changed)
{
    if (!bytes_starts_with(changed->key, fs->layout.prefix) || is_moving(fs, changed))
        return;
    if (changed->changes & KV_CHANGED_NAME) {
        own_name_changed(fs, changed->key);
        return;
    }
    struct notify_place place = place_of(fs, changed->key);
    local_events_on_changed(fs, &place, changed->changes);
}

static void on_changed(struct kv_observer *observer, const struct kv_changed *changed)
{
    struct fs *fs = container_of(observer, struct fs, observer);
    if (changed->changes & KV_CHANGED_LOCK) {
        if (!changed->own)
            fs->hooks.lock_changed(fs, changed->key);
        return;
    }
    cache_on_change(fs);
    notify_prune(fs);
    unfinished_on_changed(fs, changed);
    if (changed->own) {
        fs->own_revision = changed->revision;
        own_changed(fs, changed);
        return;
    }
    fs->changed_revision = changed->revision;
    if (bytes_starts_with(changed->key, fs->layout.prefix))
        invalidate_changed(fs, changed);
}

static void note_moved(struct node *node, kv_rev revision, bool changes_parent)
{
    cache_told_moved(node, revision);
    if (!node)
        return;
    node->moved_ms = fs_now_ms();
    node->has_unseen_name = true;
    node->astray_ms = changes_parent || node->astray_ms ? node->moved_ms : 0;
}

/* The nodes go where their files went, so that the kernel finds the same ones there: with their watches, and with the
 * programs whose working directory they are. */
static void move_nodes(struct fs *fs, const struct notify_place *from, const struct notify_place *to,
                       bool is_exchange, kv_rev revision)
{
    struct bytes name = bytes_skip(from->key, task_base_at(from->key));
    struct bytes new_name = bytes_skip(to->key, task_base_at(to->key));
    if (from->node)
        forget_name(fs, from->node);
    if (to->node)
        forget_name(fs, to->node);
    bool is_pending = (from->node && from->node->pending) || (to->node && to->node->pending);
    if (is_pending || (!from->node && !to->has_ended)) {
        /* A pending node is of a file that no other host knows. */
        node_displace(&fs->nodes, from->node);
        node_displace(&fs->nodes, is_exchange ? to->node : NULL);
        return;
    }
    struct node *folder = node_of_folder(fs, from->key), *new_folder = node_of_folder(fs, to->key);
    if (is_exchange)
        node_exchange(&fs->nodes, folder, name, STEP_COMPONENT, new_folder, new_name, STEP_COMPONENT);
    else
        node_move(&fs->nodes, folder, name, STEP_COMPONENT, new_folder, new_name, STEP_COMPONENT);
    note_moved(from->node, revision, folder != new_folder);
    if (is_exchange)
        note_moved(to->node, revision, folder != new_folder);
    node_unref(&fs->nodes, folder);
    node_unref(&fs->nodes, new_folder);
}

/* An earlier daemon has moved the nodes, but may not have told the watchers. A file is not named,
 * because one that has been renamed already would report that again. */
static void replay_followed(struct fs *fs, struct notify_place from, struct notify_place to,
                            bool is_exchange)
{
    struct node *arrived = to.node, *returned = from.node;
    from.node = arrived && (is_exchange || S_ISDIR(arrived->told.attr.st_mode)) ? arrived : NULL;
    to.node = is_exchange ? returned : NULL;
    notify_move(fs, &from, &to, is_exchange);
}

/* What has key moves out of the prefix, where no node can follow. */
static void note_left(struct fs *fs, struct bytes key, kv_rev revision)
{
    bool is_inside = bytes_starts_with(key, fs->layout.prefix);
    if (!is_inside && !history_is_within(fs->layout.prefix, key))
        return;
    fs->kernel_state->left_revision = revision;
    node_displace(&fs->nodes, is_inside ? place_of(fs, key).node : fs->nodes.root);
}

static void on_moved(struct kv_observer *observer, const struct kv_move *move, kv_rev revision,
                        bool own)
{
    struct fs *fs = container_of(observer, struct fs, observer);
    struct bytes prefix = fs->layout.prefix;
    if (!bytes_starts_with(move->from, prefix) || !bytes_starts_with(move->to, prefix)) {
        note_left(fs, move->from, revision);
        if (move->exchange)
            note_left(fs, move->to, revision);
        return;                         /* to or from outside: a name that came, or one that went */
    }
    bool is_followed = revision <= fs->kernel_state->moved_before;
    if (!is_followed)
        fs->hooks.renamed(fs, move, revision);
    fs->kernel_state->moving.revision = revision;
    fs->kernel_state->moving.is_exchange = move->exchange;
    buf_assign(&fs->kernel_state->moving.from, move->from);
    buf_assign(&fs->kernel_state->moving.to, move->to);
    if (own) {
        fs->own_revision = revision;
        if (!move->exchange)
            own_name_changed(fs, move->to);
        return;
    }
    fs->changed_revision = revision;
    struct notify_place from = place_of(fs, move->from), to = place_of(fs, move->to);
    from.is_directory = move->from_is_directory;
    to.is_directory = move->to_is_directory;
    if (is_followed) {
        replay_followed(fs, from, to, move->exchange);
        return;
    }
    to.has_ended = !move->exchange && is_older(to.node, revision);
    notify_move(fs, &from, &to, move->exchange);
    if (to.has_ended && !(from.node && from.node->pending))
        note_ended(to.node);
    fs->moved_revision = revision;
    move_nodes(fs, &from, &to, move->exchange, revision);
}

static void on_reset(struct kv_observer *observer)
{
    struct fs *fs = container_of(observer, struct fs, observer);
    struct kv_status status;
    kv_status_get(fs->kv, &status);
    fs->changed_revision = fs->own_revision = status.revision;
    if (fs->moved_revision > status.revision) /* a client mount has adopted an older state */
        fs->moved_revision = fs->kernel_state->moved_before = 0;
    fs->layout.is_guarded = status.is_guarded;
    fs->layout.cluster_id = status.origin_id;       /* a joiner learns it with its first store */
    lookup_cache_clear(fs);
    cache_on_change(fs);
    fs->hooks.lock_changed(fs, BYTES_EMPTY);
    unfinished_rescan(fs);
    notify_everything(fs);
}

static void on_settle(struct kv_observer *observer, void (*settled)(void *context), void *context)
{
    notify_settle(container_of(observer, struct fs, observer), true, settled, context);
}

void invalidate_start(struct fs *fs)
{
    fs->observer = (struct kv_observer){
        .changed = on_changed, .moved = on_moved, .reset = on_reset, .settle = on_settle};
    kv_observe(fs->kv, &fs->observer);
    unfinished_rescan(fs);
    kv_status_get(fs->kv, &fs->status);
    fs->layout.is_guarded = fs->status.is_guarded;
}

void invalidate_stop(struct fs *fs)
{
    if (fs->observer.changed)
        kv_observe(fs->kv, NULL);
}

void invalidate_init(struct fs *fs)
{
    fs->kernel_state = mem_xzalloc(sizeof *fs->kernel_state);
}

void invalidate_resume(struct fs *fs, kv_rev moved)
{
    fs->moved_revision = fs->kernel_state->moved_before = moved;
}

void invalidate_release(struct fs *fs)
{
    buf_release(&fs->kernel_state->moving.from);
    buf_release(&fs->kernel_state->moving.to);
    free(fs->kernel_state);
}
