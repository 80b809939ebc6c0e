#include "fs/sync/flusher.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define FILESYSTEM_FUSE 0x65735546

/* Some network filesystems cannot flush folders. */
static int flush_single(int fd)
{
    return fsync(fd) == 0 || errno == EINVAL ? 0 : errno;
}

/* Returns false where syncfs is forbidden or has no effect. */
static bool supports_syncfs(int fd)
{
    struct statfs about;
    /* A filter of system calls would return another error than EBADF for this invalid
     * descriptor. */
    bool is_permitted = syncfs(-1) != 0 && errno == EBADF;
    return is_permitted && fstatfs(fd, &about) == 0 && about.f_type != FILESYSTEM_FUSE;
}

int flusher_add(struct flusher *flusher, int fd)
{
    struct stat about;
    if (!flusher || flusher->count++ < FLUSHER_SINGLES_MAX)
        return flush_single(fd);
    if (fstat(fd, &about) != 0)
        return errno;
    if (flusher->has_filesystem && flusher->device == about.st_dev)
        return 0;
    if (!supports_syncfs(fd))
        return flush_single(fd);
    int error = flusher_finish(flusher);
    if (error)
        return error;
    flusher->device = about.st_dev;
    flusher->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    flusher->has_filesystem = flusher->fd >= 0;
    return flusher->has_filesystem ? 0 : errno;
}

int flusher_add_folder(struct flusher *flusher, int at, const char *name)
{
    int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = flusher_add(flusher, fd);
    close(fd);
    return error;
}

int flusher_finish(struct flusher *flusher)
{
    if (!flusher->has_filesystem)
        return 0;
    int error = syncfs(flusher->fd) == 0 ? 0 : errno;
    close(flusher->fd);
    flusher->has_filesystem = false;
    return error;
}
