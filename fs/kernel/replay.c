#include "fs/kernel/replay.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/kernel/beneath.h"
#include "fs/kernel/notify.h"
#include "fs/kernel/watchers.h"
#include "fs/tree/cache.h"
#include "proto/base/hash.h"
#include "proto/base/libc.h"
#include "proto/base/mem.h"

#define HANDLE_REPLAY 0                 /* no open file has that number */
#define PHANTOM_INO_BIT (UINT64_C(1) << 62)

#ifndef RENAME_EXCHANGE
#define RENAME_EXCHANGE 2
#endif

enum replay_verb { REPLAY_NOTHING, REPLAY_WALK, REPLAY_TOUCH, REPLAY_MAKE, REPLAY_REMOVE, REPLAY_MOVE, REPLAY_END };

struct replay {
    struct fs *fs;
    char *mountpoint;
    atomic_int thread;                  /* the notifier's id; 0 before replay_begin */
    pthread_mutex_t mutex;              /* guards the expectation; it changes between system calls alone */
    enum replay_verb verb;
    struct replay_change expected;      /* its bytes are the notifier's, and live while verb says more
                                           than NOTHING */
    _Atomic enum { EVENTS_PASS, EVENTS_BLOCKED, EVENTS_REPORTED } events;   /* by a read-only kernel mount */
    /* the thread's own */
    struct watchers *watchers;
    dev_t device;                       /* the mount's; 0: unknown, so nobody watches */
};

struct replay *replay_new(struct fs *fs)
{
    struct replay *replay = mem_xzalloc(sizeof(*replay));
    replay->fs = fs;
    replay->mountpoint = mem_xstrdup(fs->options.mountpoint);
    replay->watchers = watchers_new(fs->options.is_private);
    pthread_mutex_init(&replay->mutex, NULL);
    return replay;
}

void replay_free(struct replay *replay)
{
    if (!replay)
        return;
    pthread_mutex_destroy(&replay->mutex);
    watchers_free(replay->watchers);
    free(replay->mountpoint);
    free(replay);
}

/* ---- who watches ---- */

void replay_begin(struct replay *replay)
{
    atomic_store(&replay->thread, (int)syscall(SYS_gettid));
    if (beneath_device(replay->mountpoint, &replay->device) != 0)
        replay->device = 0;
}

static bool has_watcher(const struct replay *replay, uint64_t ino)
{
    size_t place = 0;
    return ino != 0 && watchers_find(replay->watchers, ino, &place) != NULL;
}

bool replay_has_unknown_watchers(const struct replay *replay)
{
    return replay->fs->has_invisible_callers || watchers_are_partial(replay->watchers);
}

bool replay_is_watched(const struct replay *replay, const struct replay_change *change)
{
    if (replay_has_unknown_watchers(replay))
        return true;
    if (change->is_move && ((change->is_directory && change->node) ||
                            (change->is_exchange && change->to_is_directory && change->to_node)))
        return true;                        /* it may be a working directory, whose ".." only the kernel resolves */
    return has_watcher(replay, change->directory_ino) || has_watcher(replay, change->ino) ||
           has_watcher(replay, change->to_directory_ino) || has_watcher(replay, change->to_ino);
}

void replay_look(struct replay *replay)
{
    watchers_look(replay->watchers, replay->device);
}

int64_t replay_look_due_ms(const struct replay *replay)
{
    return watchers_due_ms(replay->watchers);
}

/* ---- the system calls ---- */

static void expect(struct replay *replay, enum replay_verb verb, const struct replay_change *change)
{
    pthread_mutex_lock(&replay->mutex);
    replay->verb = verb;
    replay->expected = *change;
    pthread_mutex_unlock(&replay->mutex);
}

static void end_open(int fd)
{
    if (fd >= 0)
        close(fd);
}

/* What an O_PATH descriptor stands for: no name is looked up again, so nothing comes in between. */
struct self_path {
    char text[40];
};

static struct self_path self_path(int fd)
{
    struct self_path path;
    snprintf(path.text, sizeof(path.text), "/proc/thread-self/fd/%d", fd);
    return path;
}

/* The functions that replay return 0, or the errno of the call that should have caused the event. */
static int error_of(int result)
{
    return result < 0 ? errno : 0;
}

/* With both of its times it would be a change of attributes alone. */
static int set_time(int node, const struct stat *attr)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, attr->st_mtim};
    return error_of(utimensat(AT_FDCWD, self_path(node).text, times, 0));
}

static int set_mode(int node, mode_t mode)
{
    return error_of(chmod(self_path(node).text, mode & 07777));
}

static int write_nothing(int node, const struct stat *attr)
{
    if (attr->st_mode & 0111)
        return set_time(node, attr);
    int fd = open(self_path(node).text, O_WRONLY | O_CLOEXEC);
    int error = fd < 0 ? errno : error_of(ftruncate(fd, attr->st_size));
    end_open(fd);
    return error;
}

static int touch_time(int node, const struct stat *attr)
{
    int fd = attr->st_mode & 0111 ? -1 : open(self_path(node).text, O_WRONLY | O_CLOEXEC);
    int error = set_mode(node, attr->st_mode);
    end_open(fd);
    return error;
}

/* Anything but files and directories is left alone: what a link leads to is not meant. */
static int replay_touch(int node, const struct stat *attr, unsigned changes)
{
    if (S_ISREG(attr->st_mode) && (changes & KV_CHANGED_UNFINISHED))       /* no close_write */
        return changes & KV_CHANGED_VALUE ? set_time(node, attr) : set_mode(node, attr->st_mode);
    if (S_ISREG(attr->st_mode) && (changes & KV_CHANGED_VALUE))
        return write_nothing(node, attr);
    if (S_ISREG(attr->st_mode) && (changes & (KV_CHANGED_TIME | KV_CHANGED_FINISHED)))
        return touch_time(node, attr);
    if (S_ISREG(attr->st_mode) || (S_ISDIR(attr->st_mode) && (changes & KV_CHANGED_META)))
        return set_mode(node, attr->st_mode);
    return 0;
}

/* What has that name, and its attributes; the caller closes it. 0 or an errno. */
static int find(const struct beneath *at, int *ret_node, struct stat *ret_attr)
{
    int node = -1, error = beneath_find(at, &node);
    if (!error && fstat(node, ret_attr) != 0) {
        error = errno;
        close(node);
    }
    if (!error)
        *ret_node = node;
    return error;
}

/* A file that must not be opened for writing. Its name is there once it has been made. */
static int replay_make_program(struct replay *replay, const struct beneath *at,
                               const struct stat *attr, const struct replay_change *change)
{
    int node, error = error_of(mknodat(at->directory, at->name, attr->st_mode, 0));
    if (error || attr->st_size == 0)
        return error;
    expect(replay, REPLAY_TOUCH, change);
    if ((error = beneath_find(at, &node)) != 0)
        return error;
    error = set_time(node, attr);
    close(node);
    return error;
}

static int replay_make_file(struct replay *replay, const struct beneath *at, const struct stat *attr,
                            const struct replay_change *change)
{
    if (attr->st_mode & 0111 || change->changes & KV_CHANGED_UNFINISHED)
        return replay_make_program(replay, at, attr, change);
    int flags = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC;
    int fd = openat(at->directory, at->name, flags, attr->st_mode & 07777), error = error_of(fd);
    if (!error && attr->st_size)
        error = error_of(ftruncate(fd, attr->st_size));
    end_open(fd);
    return error;
}

static int replay_make(struct replay *replay, const struct beneath *at, const struct stat *attr,
                       const struct replay_change *change)
{
    switch (attr->st_mode & S_IFMT) {
    case S_IFDIR: return error_of(mkdirat(at->directory, at->name, attr->st_mode & 07777));
    case S_IFREG: return replay_make_file(replay, at, attr, change);
    case S_IFLNK: return error_of(symlinkat(".", at->directory, at->name));
    case S_IFIFO:
    case S_IFSOCK: return error_of(mknodat(at->directory, at->name, attr->st_mode, 0));
    default: return 0;                  /* a device needs a right that the replay may not have */
    }
}

/* ---- by node ---- */

union node_handle {
    struct file_handle head;
    uint8_t room[sizeof(struct file_handle) + WATCHER_HANDLE_MAX];
};

static bool same_handle(const struct watcher *watcher, const struct file_handle *handle)
{
    return watcher->handle_size == handle->handle_bytes &&
           watcher->handle_type == handle->handle_type &&
           memcmp(watcher->handle, handle->f_handle, handle->handle_bytes) == 0;
}

/* The node that is watched; mount: any descriptor of the mount that is no O_PATH. Negative: it is gone, or that is not
 * allowed. */
static int open_watched(const struct watcher *watcher, int mount)
{
    union node_handle handle = {.head = {.handle_bytes = watcher->handle_size,
                                         .handle_type = watcher->handle_type}};
    memcpy(handle.head.f_handle, watcher->handle, watcher->handle_size);
    return open_by_handle_at(mount, &handle.head, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

/* Calls run once for each watched node of the file ino, but for the one that the descriptor except stands for
 * (negative: none). */
static void for_other_nodes(struct replay *replay, int root, uint64_t ino, int except,
                            const struct replay_change *change,
                            void (*run)(struct replay *, int node, const struct replay_change *))
{
    union node_handle now = {.head.handle_bytes = WATCHER_HANDLE_MAX};
    const struct watcher *watcher, *before = NULL;
    int mount = -1, mount_id;
    size_t place = 0;
    if (except < 0 || name_to_handle_at(except, "", &now.head, &mount_id, AT_EMPTY_PATH) != 0)
        now.head.handle_bytes = 0;
    while (ino && (watcher = watchers_find(replay->watchers, ino, &place)) != NULL) {
        bool again = before && watcher->handle_size == before->handle_size &&
                     memcmp(watcher->handle, before->handle, before->handle_size) == 0;
        if (watcher->handle_size == 0 || again || same_handle(watcher, &now.head))
            continue;
        if (mount < 0)
            mount = openat(root, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        int node = mount >= 0 ? open_watched(watcher, mount) : -1;
        if (node >= 0)
            run(replay, node, change);
        end_open(node);
        before = watcher;
    }
    end_open(mount);
}

static void touch_node(struct replay *replay, int node, const struct replay_change *change)
{
    struct stat attr;
    (void)replay;
    if (fstat(node, &attr) == 0)
        (void)replay_touch(node, &attr, change->changes);
}

/* The kernel learns that the file has no name any more, and tells that when nobody has it open: with the end of this
 * descriptor at the earliest. Where it knows that already, the replay by path has told it. */
static void end_node(struct replay *replay, int node, const struct replay_change *change)
{
    struct statx about;
    int flags = AT_EMPTY_PATH | AT_STATX_DONT_SYNC;
    if (statx(node, "", flags, STATX_NLINK | STATX_MODE, &about) != 0 || about.stx_nlink == 0)
        return;
    expect(replay, REPLAY_END, change);
    (void)set_mode(node, about.stx_mode);
}

/* Ends the file ino for its watchers. An unknown one can only be assumed to watch the node id. */
static void end_file(struct replay *replay, int root, uint64_t ino, uint64_t id,
                     const struct replay_change *change)
{
    for_other_nodes(replay, root, ino, -1, change, end_node);
    if (!id || !replay_has_unknown_watchers(replay))
        return;
    const struct watcher assumed = watcher_of_node(ino, id);
    int mount = openat(root, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int node = mount >= 0 ? open_watched(&assumed, mount) : -1;
    if (node >= 0)
        end_node(replay, node, change);
    end_open(node);
    end_open(mount);
}

/* ---- one change ---- */

static int replay_move(struct replay *replay, int root, const struct beneath *from,
                       const struct replay_change *change)
{
    struct beneath to = BENEATH_NONE;
    int error = beneath_open(root, (const char *)change->to_path.data, &to);
    if (error)
        return error;
    expect(replay, REPLAY_MOVE, change);
    error = error_of(renameat2(from->directory, from->name, to.directory, to.name,
                               change->is_exchange ? RENAME_EXCHANGE : 0));
    beneath_close(&to);
    return error;
}

static int replay_remove(struct replay *replay, const struct beneath *at, const struct replay_change *change)
{
    expect(replay, REPLAY_REMOVE, change);
    return error_of(unlinkat(at->directory, at->name, change->is_directory ? AT_REMOVEDIR : 0));
}

/* What stood there may have ended and something else have come. */
static int replay_name(struct replay *replay, const struct beneath *at,
                       const struct replay_change *change)
{
    struct stat attr;
    int node = -1, error = find(at, &node, &attr);
    end_open(node);
    if (error)
        return error == ENOENT ? replay_remove(replay, at, change) : error;
    if (S_ISDIR(attr.st_mode) != change->is_directory || (change->has_ended && attr.st_ino != change->ino))
        (void)replay_remove(replay, at, change);
    expect(replay, REPLAY_MAKE, change);
    return replay_make(replay, at, &attr, change);
}

static int replay_here(struct replay *replay, int root, const struct beneath *at,
                       const struct replay_change *change)
{
    struct stat attr;
    int node, error = find(at, &node, &attr);
    if (error)
        return error;
    expect(replay, REPLAY_TOUCH, change);
    error = replay_touch(node, &attr, change->changes);
    for_other_nodes(replay, root, change->ino, node, change, touch_node);
    close(node);
    return error;
}

/* A replay has failed with EROFS. If the kernel's mount is read-only, all will: the loop reports that once. */
static void note_blocked(struct replay *replay, int root)
{
    struct statvfs mount;
    if (replay->events == EVENTS_PASS && fstatvfs(root, &mount) == 0 && mount.f_flag & ST_RDONLY)
        replay->events = EVENTS_BLOCKED;
}

void replay_run(struct replay *replay, const struct replay_change *change)
{
    struct beneath at = BENEATH_NONE;
    int root;
    if (beneath_root(replay->mountpoint, replay->device, &root) != 0)
        return;
    expect(replay, REPLAY_WALK, change);
    if (beneath_open(root, (const char *)change->path.data, &at) == 0) {
        int error;
        if (change->is_move)
            error = replay_move(replay, root, &at, change);
        else if (change->changes & KV_CHANGED_NAME)
            error = replay_name(replay, &at, change);
        else
            error = replay_here(replay, root, &at, change);
        if (error == EROFS)
            note_blocked(replay, root);
    }
    if (change->has_ended)
        end_file(replay, root, change->ino, change->node, change);
    if (change->is_move && !change->is_exchange)
        end_file(replay, root, change->to_ino, change->to_node, change);
    expect(replay, REPLAY_NOTHING, change);
    beneath_close(&at);
    close(root);
}

/* ---- the loop answers ---- */

/* What the request's name is to the replay that runs: neither, what it is about, or where that goes. */
enum place { PLACE_OTHER, PLACE_FROM, PLACE_TO };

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

static struct fs_file file_of(const struct node *node)
{
    return (struct fs_file){.attr = node->told.attr, .has_key = true,
                            .create_revision = node->told.create_revision,
                            .mod_revision = node->told.mod_revision,
                            .meta_mod_revision = node->told.meta_mod_revision,
                            .directory_create_revision = node->told.directory_create_revision};
}

/* The name has gone, or has another file, and the call that takes it away is to find it once more: the node that was
 * there, or where none was known, one that stands for it. */
static void take_gone_lookup(struct fs_op *op, uint64_t id, bool is_directory)
{
    struct nodes *nodes = &op->task.fs->nodes;
    struct node *node = id ? node_by_id(nodes, id) : NULL;
    if (node && node->told.known) {
        struct fs_file file = file_of(node);
        op_answer_entry(op, node, &file);
        return;
    }
    struct fs_file file = {0};
    uint64_t ino = hash_bytes(op->node->id, op->request.name) >> 2 | PHANTOM_INO_BIT;
    layout_virtual(&op->task.fs->layout, ino, is_directory ? S_IFDIR | 0700 : S_IFREG | 0600, 0, 0,
                   &file.attr);
    node = node_new(nodes, op->node, NODE_LIVE, STEP_COMPONENT, BYTES_LITERAL("/"), 0);  /* no file's name */
    node_remove(nodes, node);
    op_answer_entry(op, node, &file);
    node_unref(nodes, node);
}

/* Where something was moved to: what stood there before, if that is known, goes with the move. */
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

static bool take_lookup(struct fs_op *op, enum replay_verb verb, const struct replay_change *expected)
{
    enum place place = verb == REPLAY_TOUCH || verb == REPLAY_END ? PLACE_OTHER : place_of(op, expected);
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
    return op->request.kind == KERNEL_LOOKUP && op->node == node->parent && notify_name_of(node, room, &name) &&
           bytes_equal(name, op->request.name);
}

/* Responds to the requests that lead to the directory of a changed name. The store may have lost that directory by now. */
static bool take_walk(struct fs_op *op, const struct replay_change *expected)
{
    if (!expected->directory_node || !(expected->is_move || expected->changes & KV_CHANGED_NAME))
        return false;
    struct node *node = node_by_id(&op->task.fs->nodes, expected->directory_node);
    for (; node && node->parent && node->told.known; node = node->parent) {
        if (is_lookup_of(op, node))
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
    if (op->request.kind != KERNEL_LOOKUP || node->id != expected->directory_node || !(node->removed || node->has_ended))
        return false;
    op_answer_errno(op, ENOENT);
    return true;
}

static bool take(struct fs_op *op, enum replay_verb verb, const struct replay_change *expected)
{
    if (take_walk(op, expected))
        return true;
    if (verb == REPLAY_WALK)
        return take_lookup_in_removed(op, expected);
    switch (op->request.kind) {
    case KERNEL_LOOKUP: return take_lookup(op, verb, expected);
    case KERNEL_CREATE:
    case KERNEL_MKDIR:
    case KERNEL_MKNOD:
    case KERNEL_SYMLINK: take_made(op); return true;
    case KERNEL_UNLINK:
    case KERNEL_RMDIR: take_removed(op, expected); return true;
    case KERNEL_RENAME: op_answer_errno(op, 0); return true;    /* the nodes have moved (invalidate.c) */
    case KERNEL_OPEN: take_open(op); return true;
    case KERNEL_SETATTR: take_attr(op, verb); return true;
    default: return false;
    }
}

static void report_blocked(struct replay *replay)
{
    replay->events = EVENTS_REPORTED;
    fs_say(replay->fs, LOG_LEVEL_WARNING,
           "the mount was made read-only without its daemon, so inotify does not report changes from "
           "elsewhere; run \"mount.concordfs concordfs:/ %s -o remount,ro\"", replay->mountpoint);
}

bool replay_take(struct replay *replay, struct fs_op *op)
{
    if (replay->events == EVENTS_BLOCKED)
        report_blocked(replay);
    const struct kernel_request *request = &op->request;
    if ((request->kind == KERNEL_RELEASE || request->kind == KERNEL_FLUSH) &&
        request->handle == HANDLE_REPLAY && op->node->kind == NODE_LIVE &&
        S_ISREG(op->node->told.attr.st_mode)) {
        op_answer_errno(op, 0);         /* the end of one comes when nothing is expected any more */
        return true;
    }
    if (request->pid == 0 || request->pid != atomic_load(&replay->thread))
        return false;
    op->task.is_replay = true;
    pthread_mutex_lock(&replay->mutex);
    enum replay_verb verb = replay->verb;
    struct replay_change expected = replay->expected;
    pthread_mutex_unlock(&replay->mutex);
    return verb != REPLAY_NOTHING && take(op, verb, &expected);
}
