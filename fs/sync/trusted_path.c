#include "fs/sync/trusted_path.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define LINKS_FOLLOWED_MAX 40 /* as in the kernel */
#define PATH_FLAGS (O_PATH | O_NOFOLLOW | O_CLOEXEC)

/* The owner of "/" is no stranger either: in a user namespace, the host's root may have another
 * number than 0. */
bool user_is_stranger(uid_t uid)
{
    struct stat root;
    return uid != 0 && uid != geteuid() && (stat("/", &root) != 0 || uid != root.st_uid);
}

/* Functions of type int return 0 or an errno. */
struct trusted_walk {
    struct trusted_path *at; /* its path is empty at the root */
    char *text, *rest;       /* rest lies in text, and is still to be resolved */
    unsigned links;
    bool has_exposed_link;
};

static void move_to(struct trusted_path *at, int fd, char *resolved)
{
    trusted_path_release(at);
    at->fd = fd;
    at->resolved = resolved;
}

static char *path_after(const struct trusted_path *at, const char *name)
{
    if (strcmp(name, "..") != 0)
        return mem_xformat("%s/%s", at->resolved, name);
    const char *slash = strrchr(at->resolved, '/');
    return bytes_to_text(bytes_of(at->resolved, slash ? (size_t)(slash - at->resolved) : 0));
}

/* Puts path before the rest. */
static int insert(struct trusted_walk *walk, const char *path)
{
    char *text = mem_xformat("%s/%s", path, walk->rest ? walk->rest : "");
    free(walk->text);
    walk->rest = walk->text = text;
    if (path[0] == '/')
        move_to(walk->at, open("/", PATH_FLAGS), mem_xstrdup(""));
    return walk->at->fd < 0 ? errno : 0;
}

static int follow(struct trusted_walk *walk, int link)
{
    char target[PATH_MAX + 1] = "";
    if (++walk->links > LINKS_FOLLOWED_MAX)
        return ELOOP;
    return readlinkat(link, "", target, PATH_MAX) < 0 ? errno : insert(walk, target);
}

/* Returns true if a stranger could put something else at a name in folder. In a sticky folder such
 * as /tmp, only the owners of the folder and of the entry can. entry is NULL if the name is
 * free. */
static bool is_replaceable(const struct stat *folder, const struct stat *entry)
{
    bool is_protected = folder->st_mode & S_ISVTX && entry && !user_is_stranger(entry->st_uid);
    return user_is_stranger(folder->st_uid) || (folder_is_shared(folder->st_mode) && !is_protected);
}

static int step(struct trusted_walk *walk, const char *name)
{
    struct trusted_path *at = walk->at;
    struct stat folder, entry;
    if (at->is_missing || fstat(at->fd, &folder) != 0)
        return at->is_missing ? ENOENT : errno;
    /* Only O_DIRECTORY triggers an automount. */
    int fd = openat(at->fd, name, PATH_FLAGS | O_DIRECTORY);
    if (fd < 0 && errno == ENOTDIR)
        fd = openat(at->fd, name, PATH_FLAGS);
    if (fd < 0 && errno == ENOENT) {
        char *resolved = path_after(at, name);
        free(at->resolved);
        at->resolved = resolved;
        at->is_missing = true;
        at->is_exposed |= is_replaceable(&folder, NULL);
        return 0;
    }
    if (fd < 0)
        return errno;
    if (fstat(fd, &entry) != 0)
        entry = (struct stat){0};
    at->is_exposed |= is_replaceable(&folder, &entry);
    if (S_ISLNK(entry.st_mode) && !at->is_exposed) {
        int error = follow(walk, fd);
        close(fd);
        return error;
    }
    move_to(at, fd, path_after(at, name));
    walk->has_exposed_link = S_ISLNK(entry.st_mode);
    return S_ISDIR(entry.st_mode) ? 0 : ENOTDIR;
}

static int begin(struct trusted_walk *walk, const char *path)
{
    if (path[0] != '/') {
        char *here = getcwd(NULL, 0);
        if (!here)
            return errno;
        move_to(walk->at, open(".", PATH_FLAGS), mem_xstrdup(here[1] ? here : ""));
        free(here);
    }
    return insert(walk, path);
}

enum err_code trusted_path_open(const char *path, struct trusted_path *ret, struct err *err)
{
    struct trusted_walk walk = {.at = ret};
    *ret = (struct trusted_path){.fd = -1, .resolved = mem_xstrdup("")};
    int error = begin(&walk, path);
    for (const char *name; !error && (name = strsep(&walk.rest, "/")) != NULL;)
        if (name[0] && strcmp(name, ".") != 0)
            error = step(&walk, name);
    free(walk.text);
    if (!ret->resolved[0]) {
        free(ret->resolved);
        ret->resolved = mem_xstrdup("/");
    }
    if (walk.has_exposed_link)
        return err_set(err, ERR_DENIED,
                       "\"%s\" is a link that another user controls, and is not followed; remove "
                       "it, or give the real folder as DIR",
                       ret->resolved);
    if (error == ENOTDIR)
        return err_set(err, ERR_INVALID,
                       "\"%s\" is not a folder: give its folder as DIR, and its name as PATH",
                       ret->resolved);
    return error ? err_set_errno(err, error, "cannot use \"%s\"", path) : ERR_OK;
}

void trusted_path_release(struct trusted_path *path)
{
    if (path->fd >= 0)
        close(path->fd);
    free(path->resolved);
}
