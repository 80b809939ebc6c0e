#include "fs/hook/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define NEW_NAME STATE_FILE_NAME ".new"
#define READ_SIZE ((size_t)64 * KIB)

int state_file_read(const char *folder, struct buf *ret)
{
    char *path = mem_xformat("%s/" STATE_FILE_NAME, folder);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), error = fd < 0 ? errno : 0;
    free(path);
    for (ssize_t size = 1; !error && size;) {
        buf_reserve(ret, READ_SIZE);
        size = read(fd, ret->data + ret->size, READ_SIZE);
        ret->size += size > 0 ? (size_t)size : 0;
        error = size < 0 && errno != EINTR ? errno : 0;
    }
    if (fd >= 0)
        close(fd);
    return error == ENOENT ? 0 : error;
}

static int write_to(int folder, const char *name, int flags, struct bytes content)
{
    int fd = openat(folder, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | flags, 0600), error = 0;
    if (fd < 0)
        return errno;
    while (!error && content.size) {
        ssize_t size = write(fd, content.data, content.size);
        content = bytes_skip(content, size > 0 ? (size_t)size : 0);
        error = size < 0 && errno != EINTR ? errno : 0;
    }
    if (!error && fdatasync(fd) != 0)
        error = errno;
    close(fd);
    return error;
}

static int replace(int folder, struct bytes content)
{
    int error = write_to(folder, NEW_NAME, O_CREAT | O_TRUNC, content);
    if (!error && (renameat(folder, NEW_NAME, folder, STATE_FILE_NAME) != 0 || fsync(folder) != 0))
        error = errno;
    if (error)
        unlinkat(folder, NEW_NAME, 0);
    return error;
}

int state_file_write(const char *folder, struct bytes content, bool replaces)
{
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = replaces ? replace(fd, content) : write_to(fd, STATE_FILE_NAME, O_APPEND, content);
    close(fd);
    return error;
}
