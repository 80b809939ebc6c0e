#include "proto/base/anchor.h"

#include <ctype.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/mem.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(anchors);

/* Avoids the numbers of the standard streams, which may be closed now and are replaced when the
 * process becomes a daemon. */
static int open_folder(const char *path)
{
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fd > STDERR_FILENO)
        return fd;
    int higher = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    close(fd);
    return higher;
}

static bool leads_to(const char *route, int fd)
{
    struct stat found, opened;
    return stat(route, &found) == 0 && fstat(fd, &opened) == 0 && found.st_dev == opened.st_dev &&
           found.st_ino == opened.st_ino;
}

/* Takes fd. */
static struct anchor *anchor_new(int fd, const char *path)
{
    if (fd < 0)
        return NULL;
    char route[32];
    snprintf(route, sizeof(route), "/proc/self/fd/%d", fd);
    struct anchor *anchor = mem_xzalloc(sizeof(*anchor));
    anchor->fd = fd;
    anchor->name = mem_xstrdup(anchor_show(path).text);
    anchor->route = mem_xstrdup(leads_to(route, fd) ? route : path);
    pthread_mutex_lock(&mutex);
    list_push_back(&anchors, &anchor->link);
    pthread_mutex_unlock(&mutex);
    return anchor;
}

struct anchor *anchor_open(const char *path)
{
    return anchor_new(open_folder(path), path);
}

struct anchor *anchor_reopen(int fd, const char *name)
{
    return anchor_new(fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1), name);
}

void anchor_close(struct anchor *anchor)
{
    if (!anchor)
        return;
    pthread_mutex_lock(&mutex);
    list_remove(&anchor->link);
    pthread_mutex_unlock(&mutex);
    close(anchor->fd);
    free(anchor->route);
    free(anchor->name);
    free(anchor);
}

/* Returns the anchor whose route text begins with, or NULL. No digit may follow, so that
 * /proc/self/fd/1 does not match /proc/self/fd/12. The caller holds the mutex. */
static const struct anchor *find_anchor(const char *text)
{
    LIST_FOR_EACH(link, &anchors) {
        const struct anchor *anchor = container_of(link, struct anchor, link);
        size_t size = strlen(anchor->route);
        if (strncmp(text, anchor->route, size) == 0 && !isdigit((unsigned char)text[size]))
            return anchor;
    }
    return NULL;
}

struct anchor_shown anchor_show(const char *text)
{
    struct anchor_shown shown = {""};
    pthread_mutex_lock(&mutex);
    for (size_t size = 0; *text && size < sizeof(shown.text) - 1;) {
        const struct anchor *anchor = find_anchor(text);
        if (anchor) {
            size +=
                (size_t)snprintf(shown.text + size, sizeof(shown.text) - size, "%s", anchor->name);
            text += strlen(anchor->route);
        } else {
            shown.text[size++] = *text++;
        }
    }
    pthread_mutex_unlock(&mutex);
    return shown;
}
