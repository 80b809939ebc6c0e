#include "fs/tree/proc_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "fs/tree/proc_mount.h"

#define PATH_SIZE 64

static bool make_path(pid_t id, const char *name, char ret[PATH_SIZE])
{
    return id > 0 && process_table_is_ours() &&
           snprintf(ret, PATH_SIZE, "/proc/%d/%s", (int)id, name) < PATH_SIZE;
}

int proc_open(pid_t id, const char *name)
{
    char path[PATH_SIZE];
    return make_path(id, name, path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
}

bool proc_stat(pid_t id, const char *name, struct stat *ret)
{
    char path[PATH_SIZE];
    return make_path(id, name, path) && lstat(path, ret) == 0;
}

bool proc_read(pid_t id, const char *name, char *ret, size_t size)
{
    int fd = proc_open(id, name);
    ssize_t got = fd < 0 ? 0 : read(fd, ret, size - 1);
    if (fd >= 0)
        close(fd);
    ret[got > 0 ? got : 0] = '\0';
    return got > 0;
}

bool proc_read_link(pid_t id, const char *name, char *ret, size_t size)
{
    char path[PATH_SIZE];
    ssize_t got = make_path(id, name, path) ? readlink(path, ret, size - 1) : 0;
    ret[got > 0 ? got : 0] = '\0';
    return got > 0;
}

/* The second field is the name of the command, which may contain anything. The last ')' ends it. */
const char *proc_stat_field(const char *text, enum proc_stat_field field)
{
    const char *place = strrchr(text, ')');
    for (unsigned at = 2; place && at < field; at++) {
        place = strchr(place, ' ');
        place = place ? place + 1 : NULL;
    }
    return place;
}

const char *proc_labeled(const char *text, const char *label)
{
    const char *line = strstr(text, label);
    return line ? line + strlen(label) : NULL;
}
