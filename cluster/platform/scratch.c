#include "cluster/platform/scratch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/platform/path.h"
#include "proto/base/libc.h"
#include "proto/base/mem.h"

#define NAME_PREFIX ".concordfs-part-"
#define LOCK_NAME "lock"
#define FOLDER_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

const char *scratch_place(const char *fallback)
{
    const char *named = getenv("TMPDIR");
    return named && *named ? named : fallback;
}

/* Empties the folder called name. It works on descriptors, because other users may be able to
 * replace a path by a symbolic link. */
static void remove_contents(int parent, const char *name)
{
    int fd = openat(parent, name, FOLDER_FLAGS);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    for (const struct dirent *entry; folder && (entry = readdir(folder));) {
        const char *inner = entry->d_name;
        if (!strcmp(inner, ".") || !strcmp(inner, "..") || unlinkat(fd, inner, 0) == 0)
            continue;
        remove_contents(fd, inner);
        (void)unlinkat(fd, inner, AT_REMOVEDIR);
    }
    if (folder)
        closedir(folder);
}

/* ---- sweeping ---- */

/* The lock file is empty until its owner has locked it. */
static bool is_abandoned(int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || status.st_uid != geteuid())
        return false;
    int lock = openat(fd, LOCK_NAME, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (lock < 0)
        return false;
    bool is_free =
        fstat(lock, &status) == 0 && status.st_size > 0 && flock(lock, LOCK_EX | LOCK_NB) == 0;
    close(lock);
    return is_free;
}

void scratch_sweep(const char *place)
{
    DIR *folder = opendir(place);
    if (!folder)
        return;
    for (const struct dirent *entry; (entry = readdir(folder));) {
        bool is_ours = strncmp(entry->d_name, NAME_PREFIX, strlen(NAME_PREFIX)) == 0;
        int fd = is_ours ? openat(dirfd(folder), entry->d_name, FOLDER_FLAGS) : -1;
        if (fd < 0)
            continue;
        if (is_abandoned(fd)) {
            remove_contents(fd, ".");
            (void)unlinkat(dirfd(folder), entry->d_name, AT_REMOVEDIR);
        }
        close(fd);
    }
    closedir(folder);
}

/* ---- the cleaner ---- */

/* Waits for the end of the pipe alive_fd, and then removes the folder. It moves the pipe and the
 * folder to the descriptors 0 and 1, and closes all others: a reader of the owner's output must
 * see its end when the owner has ended. */
static _Noreturn void run_cleaner(const struct scratch_folder *folder, int alive_fd)
{
    char byte;
    int fd = fcntl(folder->fd, F_DUPFD, STDERR_FILENO + 1);
    setsid();
    (void)!chdir("/");
    if (dup2(alive_fd, STDIN_FILENO) < 0 || dup2(fd, STDOUT_FILENO) < 0)
        _exit(EXIT_FAILURE);
    closefrom(STDERR_FILENO);
    if (read(STDIN_FILENO, &byte, 1) == 0) {
        remove_contents(STDOUT_FILENO, ".");
        (void)rmdir(folder->path);
    }
    _exit(EXIT_SUCCESS);
}

/* Its signals stay blocked, because a service manager sends them to all processes. */
static bool start_cleaner(struct scratch_folder *folder)
{
    sigset_t all, before;
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    folder->cleaner = fork();
    if (folder->cleaner == 0)
        run_cleaner(folder, ends[0]);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    folder->cleaner_fd = ends[1];
    close(ends[0]);
    return folder->cleaner > 0;
}

/* ---- the folder ---- */

/* Where locks do not work, the file stays empty, and no sweep removes the folder. */
static bool lock_folder(struct scratch_folder *folder)
{
    folder->lock_fd = openat(folder->fd, LOCK_NAME, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return folder->lock_fd >= 0 &&
           (flock(folder->lock_fd, LOCK_EX) != 0 || ftruncate(folder->lock_fd, 1) == 0);
}

enum err_code scratch_open(struct scratch_folder *ret, const char *place, struct err *err)
{
    char *pattern = mem_xformat("%s/" NAME_PREFIX "XXXXXX", place);
    scratch_sweep(place);
    *ret = (struct scratch_folder){.fd = -1, .lock_fd = -1, .cleaner_fd = -1};
    if (mkdtemp(pattern)) {
        ret->path = path_absolute(pattern);
        ret->fd = open(pattern, FOLDER_FLAGS);
    }
    enum err_code code = ERR_OK;
    if (ret->fd < 0 || !start_cleaner(ret) || !lock_folder(ret)) {
        code = err_set(err, errno == ENOSPC ? ERR_NO_SPACE : ERR_IO,
                       "%s: cannot create a temporary folder in \"%s\"", strerror(errno), place);
        scratch_close(ret);
    }
    free(pattern);
    return code;
}

void scratch_leave(struct scratch_folder *folder)
{
    const int fds[] = {folder->fd, folder->lock_fd, folder->cleaner_fd};
    for (size_t i = 0; folder->path && i < sizeof fds / sizeof fds[0]; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    free(folder->path);
    folder->path = NULL;
}

/* On NFS, the lock file keeps a name until it is closed; then the cleaner removes the folder. */
void scratch_close(struct scratch_folder *folder)
{
    if (!folder->path)
        return;
    remove_contents(folder->fd, ".");
    (void)rmdir(folder->path);
    scratch_leave(folder);
    if (folder->cleaner > 0)
        (void)waitpid(folder->cleaner, NULL, 0);
}
