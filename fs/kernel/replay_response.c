/* Responds to the requests of a replay (replay.h) from memory, so that they change nothing in the
 * store.
 *
 * The store already has the change, but the kernel raises an event only for a call that succeeds.
 * So the responses show the state before the change: a name that is to be made is missing, and one
 * that is to be removed or moved still exists. A take_ function that returns bool returns true if
 * it has responded; otherwise the request is served as usual. */
#include <errno.h>

#include "fs/kernel/notify.h"
#include "fs/kernel/replay_internal.h"
#include "proto/base/hash.h"

#define HANDLE_REPLAY 0 /* no open file has that number */
#define PHANTOM_INO_BIT (UINT64_C(1) << 62)

/* Which name of the running replay a request is for: the changed one, or the target of its move. */
enum place { PLACE_OTHER = 0, PLACE_FROM = 1 << 0, PLACE_TO = 1 << 1 };

static enum place place_of(struct fs_op *op, const struct replay_change *expected)
{
    struct layout_name name;
    struct buf key = {0};
    enum place place = PLACE_OTHER;
    if (op->node->kind != NODE_LIVE ||
        !layout_decode_name(op->request.name, node_name_place(op->node), &name) ||
        name.kind != LAYOUT_COMPONENT)
        return PLACE_OTHER;
    node_directory(op->task.fs, op->node, &key);
    buf_append(&key, bytes_of(name.raw, name.size));
    if (bytes_equal(buf_bytes(&key), expected->key))
        place = PLACE_FROM;
    else if (bytes_equal(buf_bytes(&key), expected->to_key))
        place = PLACE_TO;
    buf_release(&key);
    return place;
}

/* Responds to the LOOKUP of a name that is gone or has another file by now, because the replayed
 * call has to find it once more. It gets the old node, id. If that is unknown, it gets a phantom: a
 * removed node with an invented inode number. */
static void take_gone_lookup(struct fs_op *op, uint64_t id, bool is_directory)
{
    struct nodes *nodes = &op->task.fs->nodes;
    struct node *node = id ? node_by_id(nodes, id) : NULL;
    if (node && node->told.known) {
        op_answer_alias(op, node, &node->told.attr);
        return;
    }
    struct fs_file file = {0};
    uint64_t ino = hash_bytes(op->node->id, op->request.name) >> 2 | PHANTOM_INO_BIT;
    layout_virtual(&op->task.fs->layout, ino, is_directory ? S_IFDIR | 0700 : S_IFREG | 0600, 0, 0,
                   &file.attr);
    node = node_new(nodes, op->node, NODE_LIVE, STEP_COMPONENT, BYTES_LITERAL("/"),
                    0); /* no file's name */
    node_remove(nodes, node);
    op_answer_entry(op, node, &file);
    node_unref(nodes, node);
}

/* Responds to the LOOKUP of the target of a move with the file that the move has replaced, if there
 * is a known one. */
static void take_target_lookup(struct fs_op *op, const struct replay_change *expected)
{
    if (expected->is_exchange || expected->to_node)
        take_gone_lookup(op, expected->to_node, expected->to_is_directory);
    else
        op_answer_errno(op, ENOENT);
}

static void made_on_stat(struct fs_op *op, enum err_code code)
{
    struct kernel_open open = {.handle = HANDLE_REPLAY, .direct_io = true};
    struct fs *fs = op->task.fs;
    if (code != ERR_OK) {
        op_answer_errno(op, ENOENT);
        return;
    }
    struct node *node = op_entry_node(op, op->node, op->how, op->raw, &op->task.file);
    /* All names of a file with hard links keep leading to the node that has its watches. */
    struct node *watched = node_of_file(&fs->nodes, op->task.file.attr.st_ino);
    if (op->task.file.meta.links && watched && watched != node)
        node_retire(&fs->nodes, node);
    if (op->request.kind == KERNEL_CREATE)
        (void)op_answer_create(op, node, &op->task.file, &open);
    else
        op_answer_entry(op, node, &op->task.file);
    node_unref(&fs->nodes, node);
}

static void take_made(struct fs_op *op)
{
    if (op_take_name(op, false))
        op_look_below(op, op->node, op->how, op->raw, made_on_stat);
}

static void take_removed(struct fs_op *op, const struct replay_change *expected)
{
    struct nodes *nodes = &op->task.fs->nodes;
    struct node *node = expected->node ? node_by_id(nodes, expected->node) : NULL;
    if (node)
        node_remove(nodes, node);
    op_answer_errno(op, 0);
}

static void take_attr(struct fs_op *op, enum replay_verb verb)
{
    struct stat attr = op->node->told.attr;
    if (verb == REPLAY_END)
        attr.st_nlink = 0;
    op_answer_attr(op, op->node, &attr);
}

static void take_open(struct fs_op *op)
{
    struct kernel_open open = {.handle = HANDLE_REPLAY, .direct_io = true};
    (void)op_answer_open(op, &open);
}

/* Returns the current node of the name that op looks up, or NULL. */
static struct node *node_named(const struct fs_op *op)
{
    struct layout_name name;
    if (!layout_decode_name(op->request.name, node_name_place(op->node), &name) ||
        name.kind != LAYOUT_COMPONENT)
        return NULL;
    return node_find(&op->task.fs->nodes, op->node, NODE_LIVE, STEP_COMPONENT,
                     bytes_of(name.raw, name.size), 0);
}

/* The same, if it is a folder that a program may have entered by that name. */
static struct node *entered_folder(const struct fs_op *op)
{
    struct node *node = node_named(op);
    bool is_entered = node && node->is_exposed && !node->has_unseen_name && !node->has_ended;
    return is_entered && S_ISDIR(node->told.attr.st_mode) ? node : NULL;
}

static bool take_lookup(struct replay *replay, struct fs_op *op, enum replay_verb verb,
                        const struct replay_change *expected)
{
    enum place place =
        verb == REPLAY_TOUCH || verb == REPLAY_END ? PLACE_OTHER : place_of(op, expected);
    struct node *folder = place == PLACE_OTHER ? NULL : entered_folder(op);
    bool is_in_the_way =
        folder &&
        (verb == REPLAY_MAKE || (folder->id != expected->node && folder->id != expected->to_node));
    if (is_in_the_way &&
        aside_refuse(place == PLACE_TO ? &replay->to_aside : &replay->from_aside, op, folder))
        return true;
    replay->looked_up |= place;
    if (place == PLACE_TO)
        take_target_lookup(op, expected);
    else if (place == PLACE_FROM && verb == REPLAY_MAKE)
        op_answer_errno(op, ENOENT);
    else if (place == PLACE_FROM)
        take_gone_lookup(op, expected->node, expected->is_directory);
    return place != PLACE_OTHER;
}

static bool is_lookup_of(const struct fs_op *op, const struct node *node)
{
    uint8_t room[NAME_SIZE_MAX];
    struct bytes name;
    return op->request.kind == KERNEL_LOOKUP && op->node == node->parent &&
           notify_name_of(node, room, &name) && bytes_equal(name, op->request.name);
}

/* Responds to the requests that lead to the directory of a changed name. The store may have lost
 * that directory by now. */
static bool take_walk(struct fs_op *op, const struct replay_change *expected)
{
    if (!expected->directory_node || !changes_name(expected))
        return false;
    struct node *node = node_by_id(&op->task.fs->nodes, expected->directory_node);
    for (; node && node->parent && node->told.known; node = node->parent) {
        bool is_wanted = is_lookup_of(op, node);
        if (is_wanted && node->removed && entered_folder(op))
            op_answer_errno(op, ASIDE_ERRNO);
        else if (is_wanted)
            op_answer_alias(op, node, &node->told.attr);
        else if (op->request.kind == KERNEL_GETATTR && op->node == node)
            op_answer_attr(op, node, &node->told.attr);
        else
            continue;
        return true;
    }
    return false;
}

/* The names that the store has below a removed directory are those of its successor. */
static bool take_lookup_in_removed(struct fs_op *op, const struct replay_change *expected)
{
    const struct node *node = op->node;
    if (op->request.kind != KERNEL_LOOKUP || node->id != expected->directory_node ||
        !(node->removed || node->has_ended))
        return false;
    op_answer_errno(op, ENOENT);
    return true;
}

/* A cached name may be that of a later file, which must not be moved or lose a link. After ESTALE,
 * the kernel repeats the call once without its cache. */
static bool take_by_cached_name(struct replay *replay, struct fs_op *op)
{
    enum kernel_kind kind = op->request.kind;
    unsigned names = kind == KERNEL_RENAME ? PLACE_FROM | PLACE_TO : PLACE_FROM;
    if ((kind != KERNEL_RENAME && kind != KERNEL_UNLINK && kind != KERNEL_RMDIR) ||
        replay->looked_up == names)
        return false;
    replay->looked_up = names;
    op_answer_errno(op, ESTALE);
    return true;
}

/* Returns attributes that leave the size of the kernel's inode as it is: programs may be using its
 * pages. */
static struct stat kept_attr(const struct node *node)
{
    struct stat attr = node->told.attr;
    attr.st_size = (off_t)node->inode.size;
    return attr;
}

static void answer_node(struct fs_op *op, struct node *node)
{
    struct stat attr = kept_attr(node);
    op_answer_alias(op, node, &attr);
}

/* Returns true if node may be reached by the temporary name in .fs. The kernel moves a directory to
 * such an alias, so it, or one above it, must have been removed. A file without a name reports only
 * its end. The loss of a hard link is that end if the other names have gone since. */
static bool may_have_alias(const struct node *node, enum replay_verb verb,
                           const struct replay_change *expected)
{
    bool may_be_end = expected->origin == REPLAY_OTHER_NODE && expected->changes == KV_CHANGED_META;
    if (!S_ISDIR(node->told.attr.st_mode))
        return verb == REPLAY_END || may_be_end || !node_is_nameless(node);
    while (node && !node->removed)
        node = node->parent;
    return node != NULL;
}

static bool take_alias(struct replay *replay, struct fs_op *op, enum replay_verb verb,
                       const struct replay_change *expected)
{
    if (op->request.kind != KERNEL_LOOKUP || op->node->kind != NODE_CONTROL_DIRECTORY)
        return false;
    struct node *node = replay->alias ? node_by_id(&op->task.fs->nodes, replay->alias) : NULL;
    if (node && node->told.known && may_have_alias(node, verb, expected))
        answer_node(op, node);
    else
        op_answer_errno(op, ENOENT);
    return true;
}

/* Beside a reader of the old version, a real LOOKUP would give the name another node, without the
 * watches. */
static bool take_current_lookup(struct fs_op *op, const struct replay_change *expected)
{
    struct node *node = place_of(op, expected) == PLACE_FROM ? node_named(op) : NULL;
    if (!node || !S_ISREG(node->told.attr.st_mode))
        return false;
    answer_node(op, node);
    return true;
}

/* The next rewrite may be running, so the replay at a node leaves size and pages alone. */
static bool take_at_node(struct fs_op *op, const struct replay_change *expected)
{
    struct kernel_open open = {
        .handle = HANDLE_REPLAY, .direct_io = true, .keep_cache = true, .no_flush = true};
    struct stat attr = kept_attr(op->node);
    enum kernel_kind kind = op->request.kind;
    if (kind == KERNEL_LOOKUP)
        return take_current_lookup(op, expected);
    if (!S_ISREG(attr.st_mode))
        return false;
    if (expected->has_ended || node_is_nameless(op->node))
        attr.st_nlink = 0;
    if (kind == KERNEL_OPEN)
        (void)op_answer_open(op, &open);
    else if (kind == KERNEL_GETATTR || kind == KERNEL_SETATTR)
        op_answer_attr(op, op->node, &attr);
    else
        return false;
    return true;
}

static bool take(struct replay *replay, struct fs_op *op, enum replay_verb verb,
                 const struct replay_change *expected)
{
    if (op->request.kind == KERNEL_SETATTR)
        replay->reached = op->node->id;
    if (take_alias(replay, op, verb, expected) ||
        (expected->origin != REPLAY_REMOTE && take_at_node(op, expected)))
        return true;
    if (take_walk(op, expected) || take_by_cached_name(replay, op))
        return true;
    if (verb == REPLAY_WALK)
        return take_lookup_in_removed(op, expected);
    switch (op->request.kind) {
    case KERNEL_LOOKUP:
        return take_lookup(replay, op, verb, expected);
    case KERNEL_CREATE:
    case KERNEL_MKDIR:
    case KERNEL_MKNOD:
    case KERNEL_SYMLINK:
        take_made(op);
        return true;
    case KERNEL_UNLINK:
    case KERNEL_RMDIR:
        take_removed(op, expected);
        return true;
    case KERNEL_RENAME:
        op_answer_errno(op, 0);
        return true; /* the nodes have moved (invalidate.c) */
    case KERNEL_OPEN:
        take_open(op);
        return true;
    case KERNEL_SETATTR:
        take_attr(op, verb);
        return true;
    default:
        return false;
    }
}

static void report_blocked(struct replay *replay)
{
    replay->events = EVENTS_REPORTED;
    fs_say(
        replay->fs, LOG_LEVEL_WARNING,
        "the mount was made read-only without its daemon, so inotify does not report changes from "
        "elsewhere; run \"mount.concordfs concordfs:/ %s -o remount,ro\"",
        replay->mountpoint);
}

bool replay_take(struct replay *replay, struct fs_op *op)
{
    if (replay->events == EVENTS_BLOCKED)
        report_blocked(replay);
    const struct kernel_request *request = &op->request;
    if ((request->kind == KERNEL_RELEASE || request->kind == KERNEL_FLUSH) &&
        request->handle == HANDLE_REPLAY && op->node->kind == NODE_LIVE &&
        S_ISREG(op->node->told.attr.st_mode)) {
        op_answer_errno(op, 0); /* this may arrive after the replay has ended */
        return true;
    }
    if (aside_take(&replay->from_aside, op) || aside_take(&replay->to_aside, op))
        return true;
    if (request->pid == 0 || request->pid != atomic_load(&replay->thread))
        return false;
    op->task.is_replay = true;
    pthread_mutex_lock(&replay->mutex);
    enum replay_verb verb = replay->verb;
    struct replay_change expected = replay->expected;
    pthread_mutex_unlock(&replay->mutex);
    return verb != REPLAY_NOTHING && take(replay, op, verb, &expected);
}
