#include "cluster/command/process/log_file.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/file_io.h"
#include "proto/base/limits.h"

#define LOG_SIZE_MAX ((off_t)MIB)

/* Does not rotate a symbolic link, because that leads to a file that somebody else manages. */
static bool rotate(int folder)
{
    struct stat name;
    return fstatat(folder, "log", &name, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(name.st_mode) &&
           renameat(folder, "log", folder, "log.1") == 0;
}

static bool attach(int folder)
{
    struct stat log;
    bool exists = fstatat(folder, "log", &log, 0) == 0;
    bool is_rotated = exists && log.st_size > LOG_SIZE_MAX && rotate(folder);
    if (exists && !is_rotated && file_io_is_same(STDERR_FILENO, &log))
        return true;
    int fd = openat(folder, "log", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    if (is_rotated && fchown(fd, (uid_t)-1, log.st_gid) == 0)
        (void)fchmod(fd, log.st_mode & 0666);
    dup2(fd, STDERR_FILENO);
    close(fd);
    return true;
}

bool log_file_attach(int folder)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* or two threads could both rotate */
    pthread_mutex_lock(&lock);
    bool is_attached = attach(folder);
    pthread_mutex_unlock(&lock);
    return is_attached;
}
