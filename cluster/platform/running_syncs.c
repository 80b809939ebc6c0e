#include "cluster/platform/running_syncs.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/platform/client_folder.h"
#include "proto/base/mem.h"

void running_syncs_enter(const struct anchor *data)
{
    (void)!fchdir(data->fd);
}

/* In these, process is a descriptor of its folder in /proc. */
static bool runs_sync_command(int process)
{
    char words[PATH_MAX] = "";
    int fd = openat(process, "cmdline", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t size = read(fd, words, sizeof words - 2);
    close(fd);
    return size > 0 && strcmp(words + strlen(words) + 1, "sync") == 0;
}

/* Returns true if path is the same file for process, and describes it. */
static bool is_shared(int process, const char *path, struct stat *ret)
{
    struct stat theirs;
    char *route = mem_xformat("root%s", path);
    bool is_same = stat(path, ret) == 0 && fstatat(process, route, &theirs, 0) == 0 &&
                   ret->st_dev == theirs.st_dev && ret->st_ino == theirs.st_ino;
    free(route);
    return is_same;
}

static bool is_credible(int process, const char *data_path, const char *directory)
{
    struct stat data, files;
    return is_shared(process, data_path, &data) && is_shared(process, directory, &files) &&
           (data.st_uid == 0 || data.st_uid == geteuid() || data.st_uid == files.st_uid);
}

static bool is_listed(const struct running_syncs *running, const char *data_path)
{
    for (size_t i = 0; i < running->count; i++)
        if (strcmp(running->clients[i].data_path, data_path) == 0)
            return true;
    return false;
}

static void examine(int process, struct running_syncs *running)
{
    char data_path[PATH_MAX] = "";
    struct stat mark;
    if (readlinkat(process, "cwd", data_path, sizeof data_path - 1) <= 0 ||
        !runs_sync_command(process) || is_listed(running, data_path) ||
        fstatat(process, "cwd/" DATADIR_CLIENT_MARK, &mark, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISREG(mark.st_mode))
        return;
    char *directory = client_folder_synced(data_path);
    if (!directory || !is_credible(process, data_path, directory)) {
        free(directory);
        return;
    }
    running->clients =
        mem_xrealloc(running->clients, (running->count + 1) * sizeof *running->clients);
    running->clients[running->count++] = (struct running_sync){mem_xstrdup(data_path), directory};
}

void running_syncs_read(struct running_syncs *ret)
{
    DIR *processes = opendir("/proc");
    *ret = (struct running_syncs){0};
    if (!processes)
        return;
    for (const struct dirent *entry; (entry = readdir(processes));) {
        if (!isdigit((unsigned char)entry->d_name[0]))
            continue;
        int process = openat(dirfd(processes), entry->d_name, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (process < 0)
            continue;
        examine(process, ret);
        close(process);
    }
    closedir(processes);
}

void running_syncs_release(struct running_syncs *running)
{
    for (size_t i = 0; i < running->count; i++) {
        free(running->clients[i].data_path);
        free(running->clients[i].directory);
    }
    free(running->clients);
}
