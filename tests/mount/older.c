/* Preloaded into a daemon: like Linux 6.1, the kernel cannot mount beneath another mount, resend
 * requests, prune nodes, expire a name without dropping it, or make a shared mapping of a file with
 * direct_io. The daemon is killed as soon as it has read a LOOKUP of FATAL_NAME.
 *
 * tests/older preloads it into all programs of a test. */
#include <dlfcn.h>
#include <errno.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#ifndef MOVE_MOUNT_BENEATH
#define MOVE_MOUNT_BENEATH 0x200
#endif
/* Offsets in struct fuse_init_in. */
#define INIT_MINOR_AT 4
#define INIT_FLAGS2_AT 16
#define FATAL_NAME "killed-after-this-read"
#define MINOR_VERSION 37  /* of the FUSE protocol in Linux 6.1 */
#define ENTRY_FLAGS_AT 28 /* in the notification INVAL_ENTRY, counted with its header */
#define NOTIFY_PRUNE 9
#define FLAG2_ALLOW_MMAP 0x10U
#define FLAG2_HAS_RESEND 0x80U
#define REPLY_FLAGS2_AT 32 /* in struct fuse_init_out */

/* The descriptor and the number of an INIT that has no response yet. */
static _Thread_local int init_fd = -1;
static _Thread_local uint64_t init_unique;

static void clear_flags(char *place, uint32_t unwanted)
{
    uint32_t flags;
    memcpy(&flags, place, sizeof(flags));
    flags &= ~unwanted;
    memcpy(place, &flags, sizeof(flags));
}

/* Edits the INIT request, so that the kernel seems older. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t read(int fd, void *data, size_t size)
{
    struct fuse_in_header header;
    ssize_t got = syscall(SYS_read, (long)fd, data, size, 0L, 0L, 0L);
    if (got < (ssize_t)(sizeof(header) + INIT_FLAGS2_AT + sizeof(uint32_t)))
        return got;
    memcpy(&header, data, sizeof(header));
    if (header.opcode == FUSE_LOOKUP && header.len == got &&
        strcmp((char *)data + sizeof(header), FATAL_NAME) == 0)
        raise(SIGKILL);
    if (header.opcode != FUSE_INIT || header.len != got)
        return got;
    clear_flags((char *)data + sizeof(header) + INIT_FLAGS2_AT,
                FLAG2_ALLOW_MMAP | FLAG2_HAS_RESEND);
    memcpy((char *)data + sizeof(header) + INIT_MINOR_AT, &(uint32_t){MINOR_VERSION},
           sizeof(uint32_t));
    init_fd = fd;
    init_unique = header.unique;
    return got;
}

/* Edits the response to INIT, because the kernel accepts a flag even if it has not offered it. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t write(int fd, const void *data, size_t size)
{
    struct {
        struct fuse_out_header header;
        char body[sizeof(struct fuse_init_out)];
    } reply;
    if (fd == init_fd && size == sizeof(reply)) {
        memcpy(&reply, data, size);
        if (reply.header.unique == init_unique) {
            clear_flags(reply.body + REPLY_FLAGS2_AT, FLAG2_ALLOW_MMAP);
            data = &reply;
            init_fd = -1;
        }
    }
    return syscall(SYS_write, (long)fd, data, size, 0L, 0L, 0L);
}

/* Clears the flags of each INVAL_ENTRY, so that the name is dropped instead of expired. Refuses
 * PRUNE. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t writev(int fd, const struct iovec *parts, int count)
{
    struct fuse_out_header header = {0};
    if (count >= 2 && parts[0].iov_len == ENTRY_FLAGS_AT + sizeof(uint32_t)) /* also of a PRUNE */
        memcpy(&header, parts[0].iov_base, sizeof(header));
    if (header.error == NOTIFY_PRUNE && !header.unique) {
        errno = EINVAL;
        return -1;
    }
    if (header.error == FUSE_NOTIFY_INVAL_ENTRY && !header.unique)
        memset((char *)parts[0].iov_base + ENTRY_FLAGS_AT, 0, sizeof(uint32_t));
    return syscall(SYS_writev, (long)fd, parts, (long)count, 0L, 0L, 0L);
}

static long (*real_syscall)(long, ...);

/* Runs at the start, because a signal handler may write, but must not call dlsym. */
__attribute__((constructor)) static void find_real_syscall(void)
{
    void *found = dlsym(RTLD_NEXT, "syscall");
    memcpy(&real_syscall, &found, sizeof real_syscall);
}

long syscall(long number, ...)
{
    if (!real_syscall) /* the constructor of another library calls this */
        find_real_syscall();
    long arguments[6];
    va_list list;
    va_start(list, number);
    for (int i = 0; i < 6; i++)
        arguments[i] = va_arg(list, long);
    va_end(list);
    if (number == SYS_move_mount && (arguments[4] & MOVE_MOUNT_BENEATH)) {
        errno = EINVAL;
        return -1;
    }
    return real_syscall(number, arguments[0], arguments[1], arguments[2], arguments[3],
                        arguments[4], arguments[5]);
}

/* Unmount. With DETACHED_BEFORE set, another process has just done each lazy unmount. */
int umount2(const char *path, int flags)
{
    if ((flags & MNT_DETACH) && getenv("DETACHED_BEFORE"))
        (void)syscall(SYS_umount2, path, (long)flags, 0L, 0L, 0L, 0L);
    return (int)syscall(SYS_umount2, path, (long)flags, 0L, 0L, 0L, 0L);
}
