/* The floor of every filesystem in user space: a daemon that answers from constants. The kernel keeps
 * nothing of its root, so that each fstat is a GETATTR. The files hot/0 and huge get the requests that
 * they get on a member that is alone. usage: empty-fuse DIR (stays in the foreground) */
#define FUSE_USE_VERSION 312

#include <errno.h>
#include <fuse_lowlevel.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/kernel/follow.h"

#define REQUEST_SIZE_MAX (1 << 20)

/* In the order of their inode numbers. */
static const struct {
    const char *name;
    off_t size; /* 0: a folder */
} names[] = {{NULL, 0}, {NULL, 0}, {"hot", 0}, {"0", 256}, {"huge", 200 << 20}};

static char content[REQUEST_SIZE_MAX];
static struct follow follow;

/* Moves to the caller's core as concordfs does. On another core, a request takes up to three times as long. */
static void follow_caller(fuse_req_t request)
{
    follow_request(&follow, fuse_req_ctx(request)->pid);
}

static struct stat attributes_of(fuse_ino_t inode)
{
    off_t size = names[inode].size;
    return (struct stat){.st_ino = inode, .st_mode = size ? S_IFREG | 0644 : S_IFDIR | 0755,
                         .st_nlink = 1, .st_size = size};
}

static void on_init(void *context, struct fuse_conn_info *connection)
{
    (void)context;
    connection->want = FUSE_CAP_ASYNC_READ & connection->capable;
    connection->max_write = REQUEST_SIZE_MAX;
}

static void on_getattr(fuse_req_t request, fuse_ino_t inode, struct fuse_file_info *file)
{
    struct stat attributes = attributes_of(inode);
    (void)file;
    follow_caller(request);
    fuse_reply_attr(request, &attributes, inode == FUSE_ROOT_ID ? 0 : 1);
}

static void on_lookup(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    (void)parent;
    for (fuse_ino_t inode = FUSE_ROOT_ID + 1; inode < sizeof(names) / sizeof(names[0]); inode++) {
        struct fuse_entry_param entry = {
            .ino = inode, .attr = attributes_of(inode), .attr_timeout = 1, .entry_timeout = 1};
        if (strcmp(name, names[inode].name) == 0) {
            fuse_reply_entry(request, &entry);
            return;
        }
    }
    fuse_reply_err(request, ENOENT);
}

static void on_open(fuse_req_t request, fuse_ino_t inode, struct fuse_file_info *file)
{
    (void)inode;
    follow_caller(request);
    file->direct_io = 1;
    fuse_reply_open(request, file);
}

static void on_read(fuse_req_t request, fuse_ino_t inode, size_t size, off_t offset,
                    struct fuse_file_info *file)
{
    size_t rest = offset < names[inode].size ? (size_t)(names[inode].size - offset) : 0;
    (void)file;
    follow_caller(request);
    size = size < sizeof(content) ? size : sizeof(content);
    fuse_reply_buf(request, content, size < rest ? size : rest);
}

static void on_close(fuse_req_t request, fuse_ino_t inode, struct fuse_file_info *file)
{
    (void)inode;
    (void)file;
    follow_caller(request);
    fuse_reply_err(request, 0);
}

int main(int argc, char **argv)
{
    static const struct fuse_lowlevel_ops operations = {
        .init = on_init, .getattr = on_getattr, .lookup = on_lookup, .open = on_open,
        .read = on_read, .flush = on_close, .release = on_close};
    struct fuse_args arguments = FUSE_ARGS_INIT(1, argv);
    if (argc != 2) {
        fprintf(stderr, "usage: %s DIR\n", argv[0]);
        return 2;
    }
    follow_init(&follow, follow_system());
    memset(content, 'x', sizeof(content));
    struct fuse_session *session = fuse_session_new(&arguments, &operations, sizeof(operations), NULL);
    if (!session || fuse_set_signal_handlers(session) != 0 || fuse_session_mount(session, argv[1]) != 0)
        return 1;
    int result = fuse_session_loop(session);
    fuse_session_unmount(session);
    fuse_remove_signal_handlers(session);
    fuse_session_destroy(session);
    return result == 0 ? 0 : 1;
}
