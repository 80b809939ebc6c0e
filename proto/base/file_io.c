#include "proto/base/file_io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define READ_SIZE ((size_t)64 * KIB)

int file_io_open(const char *folder, const char *name, int flags)
{
    char *path = mem_xformat("%s/%s", folder, name);
    int fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600), error = errno;
    free(path);
    errno = error;
    return fd;
}

int file_io_read_all(int fd, struct buf *ret)
{
    for (ssize_t size = 1; size;) {
        buf_reserve(ret, READ_SIZE);
        size = read(fd, ret->data + ret->size, READ_SIZE);
        if (size < 0 && errno != EINTR)
            return errno;
        ret->size += size > 0 ? (size_t)size : 0;
    }
    return 0;
}

int file_io_load(const char *folder, const char *name, struct buf *ret)
{
    int fd = file_io_open(folder, name, O_RDONLY);
    if (fd < 0)
        return errno;
    int error = file_io_read_all(fd, ret);
    close(fd);
    return error;
}

int file_io_write_all(int fd, struct bytes content)
{
    while (content.size) {
        ssize_t size = write(fd, content.data, content.size);
        if (size < 0 && errno != EINTR)
            return errno;
        content = bytes_skip(content, size > 0 ? (size_t)size : 0);
    }
    return 0;
}

bool file_io_is_same(int fd, const struct stat *file)
{
    struct stat own;
    return fstat(fd, &own) == 0 && own.st_dev == file->st_dev && own.st_ino == file->st_ino;
}

int file_io_flush(const char *folder, const char *name)
{
    int fd = file_io_open(folder, name, O_RDONLY);
    if (fd < 0)
        return errno;
    int error = fsync(fd) != 0 ? errno : 0;
    close(fd);
    return error;
}

static int write_durably(const char *folder, const char *name, int flags, struct bytes content)
{
    int fd = file_io_open(folder, name, O_WRONLY | flags);
    if (fd < 0)
        return errno;
    int error = file_io_write_all(fd, content);
    if (!error && fdatasync(fd) != 0)
        error = errno;
    close(fd);
    return error;
}

int file_io_append(const char *folder, const char *name, struct bytes content)
{
    return write_durably(folder, name, O_APPEND, content);
}

int file_io_replace(const char *folder, const char *name, struct bytes content)
{
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    char *new_name = mem_xformat("%s.new", name);
    int error = write_durably(folder, new_name, O_CREAT | O_TRUNC, content);
    if (!error && (renameat(fd, new_name, fd, name) != 0 || fsync(fd) != 0))
        error = errno;
    if (error)
        unlinkat(fd, new_name, 0);
    free(new_name);
    close(fd);
    return error;
}
