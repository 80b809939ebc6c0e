#include "fs/sync/folder_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

#define LIMIT_PATH "/proc/sys/fs/inotify/max_user_watches"
#define LIMIT_SHARES 8 /* a client uses at most an eighth of the user's watches */
/* All events but those of readers. Closes of writers count, because a write through a mapping
 * causes only IN_CLOSE_WRITE. */
#define EVENTS (IN_ALL_EVENTS & ~(IN_ACCESS | IN_OPEN | IN_CLOSE_NOWRITE))

struct folder_watch {
    const char *folder;
    FILE *mounts; /* the mount table; poll reports POLLPRI when it changes */
    int fd;       /* -1 after a failure */
};

size_t folder_watch_count_max(void)
{
    char text[32] = "";
    int fd = open(LIMIT_PATH, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    ssize_t size = read(fd, text, sizeof text - 1);
    close(fd);
    return size > 0 ? strtoul(text, NULL, 10) / LIMIT_SHARES : 0;
}

struct folder_watch *folder_watch_new(const char *folder)
{
    struct folder_watch *self = mem_xalloc(sizeof *self);
    self->folder = folder;
    self->mounts = mount_table_open(0);
    self->fd = self->mounts ? inotify_init1(IN_NONBLOCK | IN_CLOEXEC) : -1;
    folder_watch_add(self, ".");
    return self;
}

void folder_watch_free(struct folder_watch *self)
{
    if (self && self->fd >= 0)
        close(self->fd);
    if (self && self->mounts)
        (void)fclose(self->mounts);
    free(self);
}

void folder_watch_add(struct folder_watch *self, const char *path)
{
    if (!self || self->fd < 0)
        return;
    char *whole = mem_xformat("%s/%s", self->folder, path);
    if (inotify_add_watch(self->fd, whole, EVENTS | IN_DONT_FOLLOW) < 0) {
        close(self->fd);
        self->fd = -1;
    }
    free(whole);
}

bool folder_watch_take_events(struct folder_watch *self)
{
    char events[4096];
    if (!self || self->fd < 0)
        return true;
    bool has_event =
        poll(&(struct pollfd){.fd = fileno(self->mounts), .events = POLLPRI}, 1, 0) != 0;
    while (read(self->fd, events, sizeof events) > 0)
        has_event = true;
    return has_event || errno != EAGAIN;
}
