#include "fs/program/mountpoint.h"

#include <errno.h>
#include <limits.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/kernel/mount_error.h"
#include "fs/kernel/remount.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

extern char **environ;

/* ---- what is mounted ---- */

bool mountpoint_device(const char *path, unsigned *ret_minor)
{
    struct mount_table table;
    bool found = false;
    mount_table_read(&table);
    for (size_t i = table.count; !found && i-- > 0;) { /* the last one lies above */
        found = table.entries[i].has_our_type && strcmp(table.entries[i].mountpoint, path) == 0;
        if (found)
            *ret_minor = minor(table.entries[i].device);
    }
    mount_table_release(&table);
    return found;
}

bool mountpoint_is_ours(const char *path)
{
    unsigned minor;
    return mountpoint_device(path, &minor);
}

/* ---- paths ---- */

/* The absolute path of something that cannot be looked into: its parent's, and its name. */
static char *resolve_dead(const char *path)
{
    char *real = realpath(path, NULL);
    if (real)
        return real;
    char *copy = mem_xstrdup(path);
    size_t size = strlen(copy);
    while (size > 1 && copy[size - 1] == '/')
        copy[--size] = 0;
    char *slash = strrchr(copy, '/'), *whole = NULL;
    const char *name = slash ? slash + 1 : copy;
    if (slash)
        *slash = 0;
    char *parent = realpath(!slash ? "." : *copy ? copy : "/", NULL);
    if (parent)
        whole = mem_xformat("%s/%s", strcmp(parent, "/") ? parent : "", name);
    free(parent);
    free(copy);
    return whole;
}

/* realpath asks only whether the last component is a link, unless a slash follows it. */
char *mountpoint_resolve(const char *path)
{
    char *copy = mem_xstrdup(path);
    for (size_t size = strlen(copy); size > 1 && copy[size - 1] == '/';)
        copy[--size] = 0;
    char *real = resolve_dead(copy);
    if (!real)
        return copy;
    free(copy);
    return real;
}

/* ---- taking away ---- */

#define BUSY_WAIT_MS 2000
#define BUSY_PAUSE_MS 50

enum attempt { ATTEMPT_EARLY, ATTEMPT_LAST, ATTEMPT_LAZY };

/* Without the privilege to unmount, the helper that mounted does it. */
static enum err_code helper_unmount(const char *path, enum attempt attempt, struct err *err)
{
    char program[] = "fusermount3", end[] = "--";
    char how[][4] = {[ATTEMPT_EARLY] = "-uq", [ATTEMPT_LAST] = "-u", [ATTEMPT_LAZY] = "-uz"};
    char *argv[] = {program, how[attempt], end, (char *)(uintptr_t)path, NULL};
    pid_t child;
    int status = 0, error = posix_spawnp(&child, argv[0], NULL, NULL, argv, environ);
    if (error == ENOENT)
        return err_set(err, ERR_IO, "cannot unmount \"%s\": " MOUNT_ERROR_NO_HELPER, path);
    if (error)
        return err_set_errno(err, error, "cannot run fusermount3");
    while (waitpid(child, &status, 0) < 0)
        if (errno != EINTR)
            return err_set_errno(err, errno, "cannot wait for fusermount3");
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return ERR_OK;
    /* Its exit status does not tell why it has failed. */
    return err_set(err, attempt == ATTEMPT_EARLY ? ERR_BUSY : ERR_IO,
                   "fusermount3 did not unmount \"%s\"", path);
}

static enum err_code unmount_one(const char *path, enum attempt attempt, struct err *err)
{
    if (umount2(path, UMOUNT_NOFOLLOW | (attempt == ATTEMPT_LAZY ? MNT_DETACH : 0)) == 0)
        return ERR_OK;
    if (errno == EPERM)
        return helper_unmount(path, attempt, err);
    if (errno == EBUSY)
        return err_set(err, ERR_BUSY,
                       "\"%s\" is in use; close its files and leave its directories, or use "
                       "\"concordfs umount -l\"",
                       path);
    return err_set_errno(err, errno, "cannot unmount \"%s\"", path);
}

/* The mount's own commands and inotify events use it for moments that the caller cannot foresee. */
static enum err_code unmount_when_idle(const char *path, struct err *err)
{
    for (int waited_ms = 0; waited_ms < BUSY_WAIT_MS; waited_ms += BUSY_PAUSE_MS) {
        struct err ignored = {0};
        enum err_code code = unmount_one(path, ATTEMPT_EARLY, &ignored);
        if (code == ERR_OK)
            return ERR_OK;
        if (code != ERR_BUSY)
            break;
        usleep(BUSY_PAUSE_MS * 1000);
    }
    return unmount_one(path, ATTEMPT_LAST, err);
}

enum err_code mountpoint_clear(const char *path, struct err *err)
{
    unsigned before, after;
    while (remount_is_dead(path) && mountpoint_device(path, &before)) {
        enum err_code code = unmount_one(path, ATTEMPT_LAZY, err);
        /* A failure counts only if that mount is still there: a daemon that ends and `umount` both
         * try. */
        if (code != ERR_OK && mountpoint_device(path, &after) && after == before)
            return code;
    }
    return ERR_OK;
}

enum err_code mountpoint_unmount(const char *path, bool lazy, struct err *err)
{
    char *real = resolve_dead(path);
    enum err_code code = ERR_OK;
    if (!real || !mountpoint_is_ours(real))
        code = err_set(err, ERR_INVALID, "no concordfs filesystem is mounted on \"%s\"", path);
    else
        code = lazy ? unmount_one(real, ATTEMPT_LAZY, err) : unmount_when_idle(real, err);
    if (code == ERR_OK)
        code = mountpoint_clear(real, err);
    free(real);
    return code;
}

/* ---- making ready ---- */

/* A dead mount has no attributes: its folder was one when it was mounted on. */
static enum err_code prepare_dead(const char *path, char **ret_path, struct err *err)
{
    char *real = resolve_dead(path);
    enum err_code code = ERR_OK;
    if (!real || !mountpoint_is_ours(real))
        code = err_set(
            err, ERR_INVALID,
            "the daemon of another filesystem died and left its mount on \"%s\"; unmount it first",
            path);
    if (code == ERR_OK)
        *ret_path = real;
    else
        free(real);
    return code;
}

enum err_code mountpoint_prepare(const char *path, char **ret_path, struct err *err)
{
    struct stat found;
    if (remount_is_dead(path))
        return prepare_dead(path, ret_path, err);
    if (stat(path, &found) != 0)
        return err_set_errno(err, errno, "cannot use the mount point \"%s\"", path);
    if (!S_ISDIR(found.st_mode))
        return err_set(err, ERR_INVALID, "the mount point \"%s\" is not a folder", path);
    char *real = realpath(path, NULL);
    if (!real)
        return err_set_errno(err, errno, "cannot use the mount point \"%s\"", path);
    if (mountpoint_is_ours(real)) {
        free(real);
        return err_set(err, ERR_EXISTS, "\"%s\" is mounted already; to change its options, unmount it first", path);
    }
    *ret_path = real;
    return ERR_OK;
}
