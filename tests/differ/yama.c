/* Preloaded into a daemon in place of Yama: shows a ptrace_scope, and refuses /proc/PID/syscall by
 * the kernel's rules.
 *
 *     YAMA_SCOPE   a file with the scope, which may change at any time; without it, the scope is 1
 *     YAMA_LOG     a file that gets a line for each refusal, as the kernel's log does
 */
#undef _FILE_OFFSET_BITS /* with these, the headers rename or define the functions below */
#undef _FORTIFY_SOURCE

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <linux/capability.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SCOPE_PATH "/proc/sys/kernel/yama/ptrace_scope"
#define PATH_SIZE 64

static int real_open(const char *path, int flags, mode_t mode)
{
    return (int)syscall(SYS_openat, AT_FDCWD, path, flags | O_LARGEFILE, mode);
}

/* Returns the number after the first label in a file, or 0. */
static long read_number(const char *path, const char *label)
{
    char text[512] = "";
    int fd = real_open(path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return 0;
    const char *place = read(fd, text, sizeof text - 1) > 0 ? strstr(text, label) : NULL;
    close(fd);
    return place ? strtol(place + strlen(label), NULL, 10) : 0;
}

static long status_of(long thread, const char *label)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "/proc/%ld/status", thread);
    return read_number(path, label);
}

static bool is_descendant(long thread)
{
    while (thread > 0 && thread != getpid())
        thread = status_of(thread, "\nPPid:");
    return thread > 0;
}

/* Returns true if this process has CAP_SYS_PTRACE in the user namespace of thread. It takes every
 * other namespace for one that its user has made. */
static bool may_trace(long thread)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    char path[PATH_SIZE];
    struct stat ours, theirs;
    if (syscall(SYS_capget, &header, sets) == 0 && sets[0].effective & 1U << CAP_SYS_PTRACE)
        return true;
    snprintf(path, sizeof path, "/proc/%ld/ns/user", thread);
    return stat("/proc/self/ns/user", &ours) == 0 && stat(path, &theirs) == 0 &&
           ours.st_ino != theirs.st_ino;
}

static bool allows(long thread)
{
    const char *scope_path = getenv("YAMA_SCOPE");
    long scope = scope_path ? read_number(scope_path, "") : 1;
    return scope == 0 || status_of(thread, "\nTgid:") == getpid() ||
           (scope == 1 && is_descendant(thread)) || (scope < 3 && may_trace(thread));
}

static void log_refusal(const char *path)
{
    const char *log_path = getenv("YAMA_LOG");
    int fd = log_path ? real_open(log_path, O_WRONLY | O_APPEND | O_CLOEXEC, 0) : -1;
    if (fd < 0)
        return;
    (void)dprintf(fd, "%s\n", path);
    close(fd);
}

int open(const char *path, int flags, ...)
{
    if (fnmatch("/proc/*/syscall", path, 0) == 0 &&
        !allows(strtol(path + strlen("/proc/"), NULL, 10))) {
        log_refusal(path);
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
    return real_open(path, flags, mode);
}

FILE *fopen(const char *path, const char *mode)
{
    static char one[] = "1\n";
    FILE *(*real)(const char *, const char *);
    void *found = dlsym(RTLD_NEXT, "fopen64");
    memcpy(&real, &found, sizeof real);
    if (strcmp(path, SCOPE_PATH) != 0)
        return real(path, mode);
    const char *scope_path = getenv("YAMA_SCOPE");
    return scope_path ? real(scope_path, mode) : fmemopen(one, strlen(one), "r");
}

int open64(const char *path, int flags, ...) __attribute__((alias("open")));
FILE *fopen64(const char *path, const char *mode) __attribute__((alias("fopen")));
