#include "cluster/platform/noted_mount.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/platform/datadir.h"
#include "cluster/platform/folder_lock.h"
#include "proto/base/mem.h"
#include "proto/base/note.h"

enum err_code noted_mount_write(const char *data, uint64_t start, unsigned device,
                                const char *mountpoint, struct err *err)
{
    char *path = mem_xformat("%s/" DATADIR_MOUNT_NOTE, data);
    char *text = mem_xformat("%d %" PRIu64 " %u %s", (int)getpid(), start, device, mountpoint);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    enum err_code code = fd < 0 ? err_set_errno(err, errno, "cannot open \"%s\"", path)
                                : note_overwrite(fd, path, text, err);
    if (fd >= 0)
        close(fd);
    free(text);
    free(path);
    return code;
}

bool noted_mount_read(const char *data, struct noted_mount *ret)
{
    char text[sizeof(ret->mountpoint)], *path = mem_xformat("%s/" DATADIR_MOUNT_NOTE, data);
    int fd = open(path, O_RDONLY | O_CLOEXEC), at = 0;
    ssize_t size = fd >= 0 ? read(fd, text, sizeof(text) - 1) : -1;
    if (fd >= 0)
        close(fd);
    free(path);
    text[size > 0 ? size : 0] = '\0';
    int count = sscanf(text, "%d %" SCNu64 " %u %n", &ret->process, &ret->start, &ret->device, &at);
    if (count != 3 || text[at] != '/')
        return false;
    snprintf(ret->mountpoint, sizeof(ret->mountpoint), "%s", text + at);
    return true;
}

bool noted_mount_is_held(const char *data, const struct noted_mount *note)
{
    char *path = mem_xformat("%s/lock", data);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool holds = fd >= 0 && folder_lock_holder(fd) == note->process && datadir_is_locked(data);
    if (fd >= 0)
        close(fd);
    free(path);
    return holds;
}
