/* Preloaded into a daemon in place of Yama's ptrace_scope=1: refuses /proc/PID/syscall. */
#undef _FILE_OFFSET_BITS /* with these, the headers rename or define the functions below */
#undef _FORTIFY_SOURCE

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

int open(const char *path, int flags, ...)
{
    if (fnmatch("/proc/*/syscall", path, 0) == 0) {
        errno = EPERM;
        return -1;
    }
    mode_t mode = 0;
    if ((flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE) {
        va_list arguments;
        va_start(arguments, flags);
        mode = va_arg(arguments, mode_t);
        va_end(arguments);
    }
    return (int)syscall(SYS_openat, AT_FDCWD, path, flags | O_LARGEFILE, mode);
}

int open64(const char *path, int flags, ...) __attribute__((alias("open")));
