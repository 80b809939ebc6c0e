/* Preloaded into a daemon: the kernel cannot mount beneath another mount, as before Linux 6.5, and
 * cannot resend requests. */
#include <dlfcn.h>
#include <errno.h>
#include <linux/fuse.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MOVE_MOUNT_BENEATH 0x200
#define INIT_FLAGS2_AT 16
#define FLAG2_HAS_RESEND 0x80U

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t read(int fd, void *data, size_t size)
{
    struct fuse_in_header header;
    uint32_t flags;
    char *place = (char *)data + sizeof(header) + INIT_FLAGS2_AT;
    ssize_t got = syscall(SYS_read, (long)fd, data, size, 0L, 0L, 0L);
    if (got < (ssize_t)(sizeof(header) + INIT_FLAGS2_AT + sizeof(flags)))
        return got;
    memcpy(&header, data, sizeof(header));
    if (header.opcode != FUSE_INIT || header.len != got)
        return got;
    memcpy(&flags, place, sizeof(flags));
    flags &= ~FLAG2_HAS_RESEND;
    memcpy(place, &flags, sizeof(flags));
    return got;
}

long syscall(long number, ...)
{
    long (*real)(long, ...);
    void *found = dlsym(RTLD_NEXT, "syscall");
    memcpy(&real, &found, sizeof real);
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
    return real(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4],
                arguments[5]);
}

/* Unmount. With DETACHED_BEFORE set, another process has just done each lazy unmount. */
int umount2(const char *path, int flags)
{
    if ((flags & MNT_DETACH) && getenv("DETACHED_BEFORE"))
        (void)syscall(SYS_umount2, path, (long)flags, 0L, 0L, 0L, 0L);
    return (int)syscall(SYS_umount2, path, (long)flags, 0L, 0L, 0L, 0L);
}
