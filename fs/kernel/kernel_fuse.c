/* The kernel door over libfuse3's low-level interface. One session, read without blocking by whoever polls
 * its descriptor; each callback below fills in a struct kernel_request and hands it to fs_receive. */
#define FUSE_USE_VERSION 35

#include <fuse_lowlevel.h>

#include "fs/tree/kernel.h"
#include "fs/tree/op.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "fs/kernel/device.h"
#include "fs/kernel/follow.h"
#include "fs/kernel/invisible.h"
#include "fs/kernel/journal.h"
#include "fs/kernel/mount_error.h"
#include "fs/kernel/option_text.h"
#include "fs/kernel/remount.h"
#include "fs/kernel/separate.h"
#include "fs/tree/fs.h"
#include "proto/base/check.h"
#include "proto/base/libc.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define WRITE_SIZE_MAX (1 * MIB)        /* one WRITE for most files */
#define REQUESTS_PER_TURN 64            /* taken before the loop looks at anything else */
#define BACKGROUND_REQUESTS 64
static_assert(WRITE_SIZE_MAX + 4096 <= JOURNAL_REQUEST_SIZE_MAX, "a WRITE and its headers fit");
#define REMOUNT_NODES_MIN 1000          /* about 1 MiB */

struct kernel_fuse {
    struct kernel kernel;
    struct fs *fs;
    struct fuse_session *session;
    struct fuse_buf buf;
    struct follow follow;
    struct kernel_options options;
    struct bytes request;                /* that is being processed */
    struct kernel_connection connection; /* the minor of its device names it in /sys; 0: unknown */
    struct journal *journal;             /* NULL: the kernel resends, or nobody does */
    bool is_resending;                   /* from the journal */
    bool mounted;
    bool is_resumed; /* libfuse does not know the mount point */
    bool is_left;    /* to the next daemon */
};

/* ---- arrival ---- */

static struct kernel_fuse *door_of(fuse_req_t req) { return fuse_req_userdata(req); }

static struct kernel_request request_of(fuse_req_t req, enum kernel_kind kind, fuse_ino_t node)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    struct kernel_request request = {.kind = kind,
                                     .token = req,
                                     .raw = door_of(req)->request,
                                     .node = node,
                                     .uid = ctx->uid,
                                     .gid = ctx->gid,
                                     .pid = ctx->pid,
                                     .umask = ctx->umask};
    request.number = device_number_of(request.raw, &request.is_resent);
    request.is_resent |= door_of(req)->is_resending;
    return request;
}

static void deliver(fuse_req_t req, const struct kernel_request *request)
{
    if (door_of(req)->journal)
        journal_keep(door_of(req)->journal, req, request->raw);
    if (request->kind != KERNEL_FLUSH)          /* it reads /proc/PID/stat: descriptors.h, D1 */
        follow_request(&door_of(req)->follow, request->pid);
    invisible_check_request(door_of(req)->fs, request);
    fs_receive(door_of(req)->fs, request);
}

static void take_handle(struct kernel_request *request, const struct fuse_file_info *fi)
{
    if (!fi)
        return;
    request->has_handle = true;
    request->handle = fi->fh;
    request->flags = fi->flags;
    request->lock_owner = fi->lock_owner;
    request->has_lock_owner = fi->lock_owner != 0;
}

static struct bytes text(const char *name) { return bytes_of_text(name); }

static void on_init(void *userdata, struct fuse_conn_info *conn)
{
    struct kernel_fuse *door = userdata;
    unsigned want = FUSE_CAP_ASYNC_READ | FUSE_CAP_PARALLEL_DIROPS | FUSE_CAP_POSIX_LOCKS |
                    FUSE_CAP_FLOCK_LOCKS | FUSE_CAP_EXPLICIT_INVAL_DATA | FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK;
    if (door->options.readdirplus)
        want |= FUSE_CAP_READDIRPLUS | FUSE_CAP_READDIRPLUS_AUTO;
    conn->want = want & conn->capable;
    conn->max_write = WRITE_SIZE_MAX;
    conn->max_readahead = WRITE_SIZE_MAX;
    conn->max_background = BACKGROUND_REQUESTS;
    conn->time_gran = 1;
}

static void on_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct kernel_request request = request_of(req, KERNEL_LOOKUP, parent);
    request.name = text(name);
    deliver(req, &request);
}

static void on_forget(fuse_req_t req, fuse_ino_t node, uint64_t count)
{
    fs_forget(door_of(req)->fs, node, count);
    fuse_reply_none(req);
}

static void on_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
    for (size_t i = 0; i < count; i++)
        fs_forget(door_of(req)->fs, forgets[i].ino, forgets[i].nlookup);
    fuse_reply_none(req);
}

static void on_getattr(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_GETATTR, node);
    take_handle(&request, fi);
    deliver(req, &request);
}

static unsigned set_of(int to_set)
{
    static const struct {
        int theirs;
        unsigned ours;
    } pairs[] = {
        {FUSE_SET_ATTR_MODE, KERNEL_SET_MODE}, {FUSE_SET_ATTR_UID, KERNEL_SET_UID},
        {FUSE_SET_ATTR_GID, KERNEL_SET_GID},   {FUSE_SET_ATTR_SIZE, KERNEL_SET_SIZE},
    };
    unsigned set = 0;
    for (size_t i = 0; i < ARRAY_COUNT(pairs); i++)
        if (to_set & pairs[i].theirs)
            set |= pairs[i].ours;
    if (to_set & FUSE_SET_ATTR_ATIME_NOW)
        set |= KERNEL_SET_ATIME_NOW;
    else if (to_set & FUSE_SET_ATTR_ATIME)
        set |= KERNEL_SET_ATIME;
    if (to_set & FUSE_SET_ATTR_MTIME_NOW)
        set |= KERNEL_SET_MTIME_NOW;
    else if (to_set & FUSE_SET_ATTR_MTIME)
        set |= KERNEL_SET_MTIME;
    return set;
}

static void on_setattr(fuse_req_t req, fuse_ino_t node, struct stat *attr, int to_set,
                       struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_SETATTR, node);
    take_handle(&request, fi);
    request.attr = *attr;
    request.set = set_of(to_set);
    deliver(req, &request);
}

static void on_readlink(fuse_req_t req, fuse_ino_t node)
{
    struct kernel_request request = request_of(req, KERNEL_READLINK, node);
    deliver(req, &request);
}

static void on_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
    struct kernel_request request = request_of(req, KERNEL_MKNOD, parent);
    request.name = text(name);
    request.mode = mode;
    request.rdev = rdev;
    deliver(req, &request);
}

static void on_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    struct kernel_request request = request_of(req, KERNEL_MKDIR, parent);
    request.name = text(name);
    request.mode = mode;
    deliver(req, &request);
}

static void on_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct kernel_request request = request_of(req, KERNEL_UNLINK, parent);
    request.name = text(name);
    deliver(req, &request);
}

static void on_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct kernel_request request = request_of(req, KERNEL_RMDIR, parent);
    request.name = text(name);
    deliver(req, &request);
}

static void on_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
    struct kernel_request request = request_of(req, KERNEL_SYMLINK, parent);
    request.name = text(name);
    request.data = text(target);
    deliver(req, &request);
}

static void on_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
                      const char *new_name, unsigned int flags)
{
    struct kernel_request request = request_of(req, KERNEL_RENAME, parent);
    request.name = text(name);
    request.new_parent = new_parent;
    request.new_name = text(new_name);
    request.flags = (int)flags;
    deliver(req, &request);
}

static void on_link(fuse_req_t req, fuse_ino_t node, fuse_ino_t new_parent, const char *new_name)
{
    struct kernel_request request = request_of(req, KERNEL_LINK, node);
    request.new_parent = new_parent;
    request.new_name = text(new_name);
    deliver(req, &request);
}

static void on_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_OPEN, node);
    request.flags = fi->flags;
    deliver(req, &request);
}

static void on_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_CREATE, parent);
    request.name = text(name);
    request.mode = mode;
    request.flags = fi->flags;
    deliver(req, &request);
}

static void on_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t offset,
                    struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_READ, node);
    take_handle(&request, fi);
    request.size = size;
    request.offset = offset;
    deliver(req, &request);
}

static void on_write(fuse_req_t req, fuse_ino_t node, const char *data, size_t size, off_t offset,
                     struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_WRITE, node);
    take_handle(&request, fi);
    request.data = bytes_of(data, size);
    request.offset = offset;
    request.is_page = fi->writepage;
    deliver(req, &request);
}

static void on_flush(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_FLUSH, node);
    take_handle(&request, fi);
    deliver(req, &request);
}

static void on_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_RELEASE, node);
    take_handle(&request, fi);
    deliver(req, &request);
}

static void on_fsync(fuse_req_t req, fuse_ino_t node, int datasync, struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_FSYNC, node);
    take_handle(&request, fi);
    request.datasync = datasync;
    deliver(req, &request);
}

static void on_opendir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_OPENDIR, node);
    request.flags = fi->flags;
    deliver(req, &request);
}

static void on_readdir(fuse_req_t req, fuse_ino_t node, size_t size, off_t offset,
                       struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_READDIR, node);
    take_handle(&request, fi);
    request.size = size;
    request.offset = offset;
    deliver(req, &request);
}

static void on_readdirplus(fuse_req_t req, fuse_ino_t node, size_t size, off_t offset,
                           struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_READDIRPLUS, node);
    take_handle(&request, fi);
    request.size = size;
    request.offset = offset;
    deliver(req, &request);
}

static void on_releasedir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_RELEASEDIR, node);
    take_handle(&request, fi);
    deliver(req, &request);
}

static void on_fsyncdir(fuse_req_t req, fuse_ino_t node, int datasync, struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_FSYNCDIR, node);
    take_handle(&request, fi);
    request.datasync = datasync;
    deliver(req, &request);
}

static void on_statfs(fuse_req_t req, fuse_ino_t node)
{
    struct kernel_request request = request_of(req, KERNEL_STATFS, node ? node : FUSE_ROOT_ID);
    deliver(req, &request);
}

static void on_setxattr(fuse_req_t req, fuse_ino_t node, const char *name, const char *value,
                        size_t size, int flags)
{
    struct kernel_request request = request_of(req, KERNEL_SETXATTR, node);
    request.name = text(name);
    request.data = bytes_of(value, size);
    request.flags = flags;
    deliver(req, &request);
}

static void on_getxattr(fuse_req_t req, fuse_ino_t node, const char *name, size_t size)
{
    struct kernel_request request = request_of(req, KERNEL_GETXATTR, node);
    request.name = text(name);
    request.size = size;
    deliver(req, &request);
}

static void on_listxattr(fuse_req_t req, fuse_ino_t node, size_t size)
{
    struct kernel_request request = request_of(req, KERNEL_LISTXATTR, node);
    request.size = size;
    deliver(req, &request);
}

static void on_removexattr(fuse_req_t req, fuse_ino_t node, const char *name)
{
    struct kernel_request request = request_of(req, KERNEL_REMOVEXATTR, node);
    request.name = text(name);
    deliver(req, &request);
}

static void on_lock(fuse_req_t req, enum kernel_kind kind, fuse_ino_t node, struct fuse_file_info *fi,
                    const struct flock *lock, bool sleep)
{
    struct kernel_request request = request_of(req, kind, node);
    take_handle(&request, fi);
    request.has_lock_owner = true;
    request.lock = *lock;
    request.sleep = sleep;
    deliver(req, &request);
}

static void on_getlk(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct flock *lock)
{
    on_lock(req, KERNEL_GETLK, node, fi, lock, false);
}

static void on_setlk(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct flock *lock,
                     int sleep)
{
    on_lock(req, KERNEL_SETLK, node, fi, lock, sleep);
}

static void on_flock(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, int op)
{
    struct kernel_request request = request_of(req, KERNEL_FLOCK, node);
    take_handle(&request, fi);
    request.has_lock_owner = true;
    request.lock_op = op;
    request.sleep = !(op & LOCK_NB);
    deliver(req, &request);
}

static void on_fallocate(fuse_req_t req, fuse_ino_t node, int mode, off_t offset, off_t length,
                         struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_FALLOCATE, node);
    take_handle(&request, fi);
    request.flags = mode;
    request.offset = offset;
    request.length = length;
    deliver(req, &request);
}

static void on_lseek(fuse_req_t req, fuse_ino_t node, off_t offset, int whence,
                     struct fuse_file_info *fi)
{
    struct kernel_request request = request_of(req, KERNEL_LSEEK, node);
    take_handle(&request, fi);
    request.offset = offset;
    request.whence = whence;
    deliver(req, &request);
}

static void on_poll(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi,
                    struct fuse_pollhandle *poll)
{
    struct kernel_request request = request_of(req, KERNEL_POLL, node);
    take_handle(&request, fi);
    request.poll = poll;
    request.poll_id = device_poll_id_of(request.raw);
    deliver(req, &request);
}

static const struct fuse_lowlevel_ops lowlevel_ops = {
    .init = on_init, .lookup = on_lookup, .forget = on_forget, .forget_multi = on_forget_multi,
    .getattr = on_getattr, .setattr = on_setattr, .readlink = on_readlink, .mknod = on_mknod,
    .mkdir = on_mkdir, .unlink = on_unlink, .rmdir = on_rmdir, .symlink = on_symlink,
    .rename = on_rename, .link = on_link, .open = on_open, .create = on_create, .read = on_read,
    .write = on_write, .flush = on_flush, .release = on_release, .fsync = on_fsync,
    .opendir = on_opendir, .readdir = on_readdir, .readdirplus = on_readdirplus,
    .releasedir = on_releasedir, .fsyncdir = on_fsyncdir, .statfs = on_statfs,
    .setxattr = on_setxattr, .getxattr = on_getxattr, .listxattr = on_listxattr,
    .removexattr = on_removexattr, .getlk = on_getlk, .setlk = on_setlk, .flock = on_flock,
    .fallocate = on_fallocate, .lseek = on_lseek, .poll = on_poll,
};

/* ---- answers ---- */

static struct fuse_entry_param entry_param(const struct kernel_entry *entry)
{
    return (struct fuse_entry_param){
        .ino = entry->node, .generation = KERNEL_GENERATION, .attr = entry->attr,
        .entry_timeout = (double)entry->entry_timeout_ns / NS_PER_S,
        .attr_timeout = (double)entry->attr_timeout_ns / NS_PER_S};
}

static struct fuse_file_info file_info(const struct kernel_open *open)
{
    return (struct fuse_file_info){.fh = open->handle, .direct_io = open->direct_io,
                                   .keep_cache = open->keep_cache,
#if FUSE_VERSION >= FUSE_MAKE_VERSION(3, 11)
                                   .noflush = open->no_flush,
#endif
                                   .cache_readdir = open->cache_readdir,
                                   .nonseekable = open->is_stream};
}

static int answer_count(fuse_req_t req, enum kernel_kind kind, size_t count)
{
    if (kind == KERNEL_GETXATTR || kind == KERNEL_LISTXATTR)
        return fuse_reply_xattr(req, count);
    return fuse_reply_write(req, count);
}

static int answer_data(fuse_req_t req, enum kernel_kind kind, struct bytes data)
{
    if (kind != KERNEL_READLINK)
        return fuse_reply_buf(req, (const char *)data.data, data.size);
    char target[PATH_SIZE_MAX + 1];
    size_t size = data.size < PATH_SIZE_MAX ? data.size : PATH_SIZE_MAX;
    if (size)
        memcpy(target, data.data, size);
    target[size] = 0;
    return fuse_reply_readlink(req, target);
}

static int answer_create(fuse_req_t req, const struct kernel_answer *answer)
{
    struct fuse_entry_param entry = entry_param(&answer->entry);
    struct fuse_file_info info = file_info(&answer->open);
    return fuse_reply_create(req, &entry, &info);
}

static int answer_entry(fuse_req_t req, const struct kernel_entry *from)
{
    struct fuse_entry_param entry = entry_param(from);
    return fuse_reply_entry(req, &entry);
}

static int answer_attr(fuse_req_t req, const struct kernel_entry *entry)
{
    return fuse_reply_attr(req, &entry->attr, (double)entry->attr_timeout_ns / NS_PER_S);
}

/* As struct fuse_open_out with its FOPEN flags, because libfuse 3.10 cannot set FOPEN_NOFLUSH. */
static int answer_open(fuse_req_t req, const struct kernel_open *open)
{
    enum { DIRECT_IO = 1, KEEP_CACHE = 2, NONSEEKABLE = 4, CACHE_DIR = 8, NOFLUSH = 32 };
    const struct {
        uint64_t handle;
        uint32_t flags, padding;
    } out = {open->handle,
             open->direct_io * DIRECT_IO | open->keep_cache * KEEP_CACHE | open->is_stream * NONSEEKABLE |
                 open->cache_readdir * CACHE_DIR | open->no_flush * NOFLUSH,
             0};
    return fuse_reply_buf(req, (const char *)&out, sizeof(out));
}

static bool fuse_answer(struct kernel *kernel, void *token, enum kernel_kind kind,
                        const struct kernel_answer *answer)
{
    fuse_req_t req = token;
    const struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    int result = 0;
    if (door->journal)
        journal_drop(door->journal, token);
    switch (door->is_left ? KERNEL_ANSWER_NONE : answer->kind) {
    case KERNEL_ANSWER_ERROR: result = fuse_reply_err(req, answer->error); break;
    case KERNEL_ANSWER_NONE: fuse_reply_none(req); break;
    case KERNEL_ANSWER_ENTRY: result = answer_entry(req, &answer->entry); break;
    case KERNEL_ANSWER_ATTR: result = answer_attr(req, &answer->entry); break;
    case KERNEL_ANSWER_OPEN: result = answer_open(req, &answer->open); break;
    case KERNEL_ANSWER_CREATE: result = answer_create(req, answer); break;
    case KERNEL_ANSWER_DATA: result = answer_data(req, kind, answer->data); break;
    case KERNEL_ANSWER_COUNT: result = answer_count(req, kind, answer->count); break;
    case KERNEL_ANSWER_STATFS: result = fuse_reply_statfs(req, &answer->statfs); break;
    case KERNEL_ANSWER_LOCK: result = fuse_reply_lock(req, &answer->lock); break;
    case KERNEL_ANSWER_POLL: result = fuse_reply_poll(req, (unsigned)answer->count); break;
    case KERNEL_ANSWER_OFFSET: result = fuse_reply_lseek(req, answer->offset); break;
    }
    return result == 0;
}

static void on_interrupt(fuse_req_t req, void *data)
{
    (void)req;
    op_interrupt(data);
}

static void fuse_expect_interrupt(struct kernel *kernel, void *token, struct fs_op *op)
{
    (void)kernel;
    fuse_req_interrupt_func(token, on_interrupt, op);
}

static size_t fuse_add_entry(struct kernel *kernel, void *token, uint8_t *to, size_t room,
                             const char *name, const struct kernel_entry *entry, off_t next, bool plus)
{
    (void)kernel;
    if (!plus)
        return fuse_add_direntry(token, (char *)to, room, name, &entry->attr, next);
    struct fuse_entry_param param = entry_param(entry);
    return fuse_add_direntry_plus(token, (char *)to, room, name, &param, next);
}

static void fuse_poll_end(struct kernel *kernel, void *poll, bool wake)
{
    if (wake && !container_of(kernel, struct kernel_fuse, kernel)->is_left)
        (void)fuse_lowlevel_notify_poll(poll);  /* whom it would wake may have gone */
    fuse_pollhandle_destroy(poll);
}

/* Before Linux 6.18, the kernel can only forget all that is unused, also in the live tree. That is done for many ids only. */
static int prune(const struct kernel_fuse *door, int fd, struct bytes ids)
{
    int error = device_prune(fd, ids);
    if (error != EINVAL || ids.size / sizeof(uint64_t) < REMOUNT_NODES_MIN)
        return error;
    return remount_unchanged(door->options.mountpoint, door->connection.device);
}

static int fuse_note(struct kernel *kernel, const struct kernel_note *note)
{
    const struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    int fd = separate_borrow(fuse_session_fd(door->session)), error = EINVAL;
    switch (note->kind) {
    case KERNEL_NOTE_ENTRY:
        error = device_expire(fd, note->node, note->name);
        break;
    case KERNEL_NOTE_ATTR:
        error = device_invalidate(fd, note->node, false);
        break;
    case KERNEL_NOTE_PRUNE:
        error = prune(door, fd, note->name);
        break;
    case KERNEL_NOTE_PAGES:
        error = device_invalidate(fd, note->node, true);
        break;
    case KERNEL_NOTE_PAGE:
        error = device_invalidate_page(fd, note->node, note->offset);
        break;
    case KERNEL_NOTE_STORE:
        error = device_store(fd, note->node, note->name);
        break;
    case KERNEL_NOTE_POLL:
        error = device_wake_poll(fd, note->node);
        break;
    }
    separate_return(fd);
    return error;
}

static void fuse_separate_thread(struct kernel *kernel)
{
    separate_thread(container_of(kernel, struct kernel_fuse, kernel)->options.wake_fd);
}

static const struct kernel_ops fuse_ops = {
    .answer = fuse_answer,
    .expect_interrupt = fuse_expect_interrupt,
    .add_entry = fuse_add_entry,
    .poll_end = fuse_poll_end,
    .note = fuse_note,
    .separate_thread = fuse_separate_thread,
};

/* ---- the session ---- */

static struct fuse_session *session_new(struct kernel_fuse *door)
{
    char *options = option_text_format(&door->options);
    struct fuse_args args = FUSE_ARGS_INIT(0, NULL);
    bool ok = fuse_opt_add_arg(&args, "concordfs") == 0 && fuse_opt_add_arg(&args, "-o") == 0 &&
              fuse_opt_add_arg(&args, options) == 0 &&
              (!door->options.debug || fuse_opt_add_arg(&args, "-d") == 0);
    struct fuse_session *session =
        ok ? fuse_session_new(&args, &lowlevel_ops, sizeof(lowlevel_ops), door) : NULL;
    fuse_opt_free_args(&args);
    free(options);
    return session;
}

static int mount_at(void *context)
{
    struct kernel_fuse *door = context;
    return fuse_session_mount(door->session, door->options.mountpoint);
}

/* Over a dead mount, if there is one; where the system refuses that, in its place. */
static bool mount_session(struct kernel_fuse *door)
{
    const char *mountpoint = door->options.mountpoint;
    if (remount_is_dead(mountpoint)) {
        if (remount_over_dead(mountpoint, mount_at, door))
            return true;
        umount2(mountpoint, MNT_DETACH | UMOUNT_NOFOLLOW);
    }
    return mount_at(door) == 0;
}

static struct kernel_fuse *door_new(const struct kernel_options *options, struct fs *fs,
                                    struct err *err)
{
    struct kernel_fuse *door = mem_xzalloc(sizeof(*door));
    door->kernel.ops = &fuse_ops;
    door->fs = fs;
    door->options = *options;
    follow_init(&door->follow, follow_system());
    door->session = session_new(door);
    if (door->session)
        return door;
    free(door);
    err_set(err, ERR_INVALID, "libfuse rejected the mount options of \"%s\"", options->mountpoint);
    return NULL;
}

enum err_code kernel_open(struct kernel **ret, const struct kernel_options *options, struct fs *fs,
                          struct err *err)
{
    struct kernel_fuse *door = door_new(options, fs, err);
    if (!door)
        return ERR_INVALID;
    struct mount_error capture;
    mount_error_begin(&capture);
    enum err_code code = mount_error_end(&capture, mount_session(door), options->mountpoint, err);
    if (code != ERR_OK) {
        kernel_close(&door->kernel);
        return code;
    }
    door->mounted = true;
    fs->device = door->connection.device = device_at(options->mountpoint);
    int fd = fuse_session_fd(door->session);
    int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) != 0) {
        int error = errno;
        kernel_close(&door->kernel);
        return err_set_errno(err, error, "cannot configure the FUSE descriptor of \"%s\"", options->mountpoint);
    }
    *ret = &door->kernel;
    return ERR_OK;
}

int kernel_fd(struct kernel *kernel)
{
    return fuse_session_fd(container_of(kernel, struct kernel_fuse, kernel)->session);
}

static void process(void *context)
{
    struct kernel_fuse *door = context;
    const struct fuse_buf buf = {.size = door->request.size,
                                 .mem = (void *)(uintptr_t)door->request.data};
    if (!device_refuse_statx(kernel_fd(&door->kernel), buf.mem))
        fuse_session_process_buf(door->session, &buf);
}

/* Makes up for what the kernel lacks. journal: that of the previous daemon, or -1. */
static void adapt(struct kernel_fuse *door, int journal)
{
    struct bytes init = buf_bytes(&door->connection.init);
    door->kernel.drops_names = !device_can_expire(init);
    door->kernel.refuses_shared_maps = !device_can_map_shared(init);
    if (door->options.is_kept && !device_can_resend(init) && device_can_probe(init))
        door->journal = journal_open(journal, kernel_fd(&door->kernel));
}

enum err_code kernel_resume(struct kernel **ret, const struct kernel_options *options,
                            struct fs *fs, int fd, const struct kernel_connection *connection,
                            struct err *err)
{
    struct kernel_fuse *door = door_new(options, fs, err);
    char path[32];
    if (!door)
        return ERR_INVALID;
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    snprintf(path, sizeof(path), "/dev/fd/%d", copy);
    if (copy < 0 || fuse_session_mount(door->session, path) != 0) {
        if (copy >= 0)
            close(copy);
        kernel_close(&door->kernel);
        return err_set(err, ERR_IO, "cannot take over the connection of \"%s\"",
                       options->mountpoint);
    }
    door->mounted = door->is_resumed = true;
    fs->device = door->connection.device = connection->device;
    buf_assign(&door->connection.init, buf_bytes(&connection->init));
    door->request = buf_bytes(&door->connection.init);
    device_greet_again(copy, process, door);
    adapt(door, options->journal);
    *ret = &door->kernel;
    return ERR_OK;
}

const struct kernel_connection *kernel_connection(struct kernel *kernel)
{
    return &container_of(kernel, struct kernel_fuse, kernel)->connection;
}

int kernel_journal(struct kernel *kernel)
{
    const struct journal *journal = container_of(kernel, struct kernel_fuse, kernel)->journal;
    return journal ? journal_fd(journal) : -1;
}

bool kernel_can_resend(struct kernel *kernel)
{
    const struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    return door->journal ? !journal_is_void(door->journal) : device_can_resend(buf_bytes(&door->connection.init));
}

static void resend_one(void *context, struct bytes request)
{
    struct kernel_fuse *door = context;
    door->request = request;
    door->is_resending = true;
    process(door);
    door->is_resending = false;
}

int kernel_resend(struct kernel *kernel)
{
    struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    if (!door->journal)
        return device_resend(kernel_fd(kernel));
    journal_resend(door->journal, resend_one, door);
    return 0;
}

void kernel_repeat(struct kernel *kernel, struct bytes raw)
{
    struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    struct buf aligned = {0};
    buf_assign(&aligned, raw);
    door->request = buf_bytes(&aligned);
    process(door);
    buf_release(&aligned);
}

void kernel_leave(struct kernel *kernel)
{
    struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    door->is_left = true;
    door->mounted = false;
}

/* Sets door->request. Returns its size, or a negative errno; 0 when the mount has ended. */
static ssize_t receive(struct kernel_fuse *door)
{
    if (door->journal)
        return journal_read(door->journal, &door->request);
    int size = fuse_session_receive_buf(door->session, &door->buf);
    if (size > 0)
        door->request = bytes_of(door->buf.mem, (size_t)size);
    return size;
}

bool kernel_readable(struct kernel *kernel)
{
    struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    for (int i = 0; i < REQUESTS_PER_TURN && !fuse_session_exited(door->session); i++) {
        ssize_t size = receive(door);
        if (size == -EINTR || size == -ENOENT)
            continue;
        if (size == -EAGAIN)
            break;
        if (size <= 0)
            return false;
        if (door->connection.init.size) {
            process(door);
        } else {
            buf_assign(&door->connection.init, door->request);
            device_greet(kernel_fd(kernel), process, door);
            adapt(door, -1);
        }
    }
    return !fuse_session_exited(door->session);
}

bool kernel_shares_core(struct kernel *kernel)
{
    return container_of(kernel, struct kernel_fuse, kernel)->follow.is_together;
}

void kernel_unmount(struct kernel *kernel)
{
    struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    if (!door->mounted)
        return;
    door->mounted = false;
    /* libfuse unmounts by path, and another filesystem may be there by now. */
    dev_t there = device_at(door->options.mountpoint), device = door->connection.device;
    if (door->is_resumed || (there != 0 && device != 0 && there != device))
        device_disconnect(kernel_fd(kernel));
    fuse_session_unmount(door->session);
}

void kernel_abort(struct kernel *kernel)
{
    struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    if (!door->mounted)
        return;
    door->mounted = false;
    /* Closing the device is not enough while a thread of ours is blocked in a write to it. If the connection has ended
     * already, its number may belong to another mount by now. */
    if (door->connection.device != 0 && poll(&(struct pollfd){.fd = kernel_fd(kernel)}, 1, 0) == 0)
        (void)remount_abort(door->options.mountpoint, minor(door->connection.device));
    device_disconnect(kernel_fd(kernel));
    fuse_session_unmount(door->session);
}

void kernel_close(struct kernel *kernel)
{
    if (!kernel)
        return;
    struct kernel_fuse *door = container_of(kernel, struct kernel_fuse, kernel);
    kernel_unmount(kernel);
    fuse_session_destroy(door->session);
    journal_close(door->journal);
    buf_release(&door->connection.init);
    free(door->buf.mem);
    free(door);
}
