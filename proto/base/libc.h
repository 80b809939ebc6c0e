/* Defines what glibc has, and some or all versions of musl lack. With glibc, it adds nothing. */
#ifndef PROTO_BASE_LIBC_H
#define PROTO_BASE_LIBC_H

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#ifndef __GLIBC__

#include <linux/falloc.h>
#include <stdint.h>
#include <sys/syscall.h>

#ifndef W_EXITCODE
#define W_EXITCODE(status, signal) ((status) << 8 | (signal))
#endif

#ifndef RENAME_EXCHANGE
#define RENAME_NOREPLACE (1 << 0)
#define RENAME_EXCHANGE (1 << 1)
#define renameat2(...) ((int)syscall(SYS_renameat2, __VA_ARGS__))
#endif

#undef getdents64
#define getdents64(...) syscall(SYS_getdents64, __VA_ARGS__)
#define dirent64 dirent

#define closefrom libc_closefrom
static inline void libc_closefrom(int first)
{
    if (syscall(SYS_close_range, first, ~0U, 0) != 0) /* before Linux 5.9 */
        for (long fd = first, end = sysconf(_SC_OPEN_MAX); fd < end; fd++)
            close((int)fd);
}

#ifndef RWF_DSYNC
#define RWF_DSYNC 2
#endif
#define pwritev2 libc_pwritev2
static inline ssize_t libc_pwritev2(int fd, const struct iovec *parts, int count, off_t offset,
                                    int flags)
{
    /* The system call takes the offset as two arguments, the low and the high part. */
    return syscall(SYS_pwritev2, fd, parts, count, (long)offset, (long)((uint64_t)offset >> 32),
                   flags);
}

#ifndef STATX_TYPE
#include <linux/stat.h>
static inline int statx(int folder, const char *path, int flags, unsigned mask, struct statx *ret)
{
    return (int)syscall(SYS_statx, folder, path, flags, mask, ret);
}
#endif

#endif

#endif
