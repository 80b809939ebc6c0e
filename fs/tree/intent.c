#include "fs/tree/intent.h"

#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "proto/base/check.h"

/* Calls that change something whatever their arguments are. Newer architectures lack those without
 * "at". */
static const long changes[] = {
#ifdef SYS_mkdir
    SYS_mkdir,    SYS_rmdir,     SYS_unlink,      SYS_rename,       SYS_symlink,
    SYS_link,     SYS_mknod,     SYS_creat,       SYS_chmod,        SYS_chown,
    SYS_lchown,   SYS_utime,     SYS_utimes,      SYS_futimesat,
#endif
#ifdef SYS_renameat
    SYS_renameat,
#endif
    SYS_mkdirat,  SYS_unlinkat,  SYS_renameat2,   SYS_symlinkat,    SYS_linkat,
    SYS_mknodat,  SYS_fchmodat,  SYS_fchownat,    SYS_utimensat,    SYS_truncate,
    SYS_setxattr, SYS_lsetxattr, SYS_removexattr, SYS_lremovexattr,
};

static bool opens_for_change(unsigned long flags)
{
    return !(flags & O_PATH) && ((flags & O_ACCMODE) != O_RDONLY || flags & (O_CREAT | O_TRUNC));
}

/* "257 0xffffff9c 0x7fff16c559a4 0x0 ..": the number, then the arguments. "running" while it is in
 * none. */
bool intent_in_syscall(const char *text)
{
    char *at;
    long number = strtol(text, &at, 10);
    if (at == text || number < 0)
        return false;
    unsigned long arguments[3] = {0};
    for (size_t i = 0; i < ARRAY_COUNT(arguments); i++)
        arguments[i] = strtoul(at, &at, 16);
#ifdef SYS_open
    if (number == SYS_open)
        return opens_for_change(arguments[1]);
#endif
    if (number == SYS_openat)
        return opens_for_change(arguments[2]);
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++)
        if (changes[i] == number)
            return true;
    return false;
}

bool intent_renames(const char *text)
{
    char *end;
    long number = strtol(text, &end, 10);
#ifdef SYS_rename
    if (end != text && number == SYS_rename)
        return true;
#endif
#ifdef SYS_renameat
    if (end != text && number == SYS_renameat)
        return true;
#endif
    return end != text && number == SYS_renameat2;
}

/* The text of /proc/THREAD/syscall; empty: it cannot be read. */
static void read_syscall(pid_t thread, char *ret, size_t size)
{
    char path[48];
    snprintf(path, sizeof(path), "/proc/%d/syscall", (int)thread);
    int fd = thread > 0 ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t got = fd < 0 ? 0 : read(fd, ret, size - 1);
    if (fd >= 0)
        close(fd);
    ret[got > 0 ? got : 0] = 0;
}

bool intent_is_change(pid_t thread)
{
    char text[256];
    read_syscall(thread, text, sizeof(text));
    return intent_in_syscall(text);
}

bool intent_is_open(pid_t thread)
{
    char text[256], *end;
    read_syscall(thread, text, sizeof(text));
    long number = strtol(text, &end, 10);
#ifdef SYS_open
    if (end != text && (number == SYS_open || number == SYS_creat))
        return true;
#endif
    return end != text && number == SYS_openat;
}

bool intent_is_rename(pid_t thread)
{
    char text[256];
    read_syscall(thread, text, sizeof(text));
    return intent_renames(text);
}
