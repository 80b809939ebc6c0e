#include "cluster/command/arguments/location.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/client/bounded.h"
#include "cluster/client/client.h"
#include "cluster/command/arguments/revision_argument.h"
#include "proto/base/mount_table.h"
#include "proto/layout.h"
#include "proto/base/mem.h"

#define SYMLINKS_MAX 40 /* as in the kernel */
#define FIND_MS 2000    /* for each mount: one of another member may be frozen */

/* ---- from a typed path to an absolute one ---- */

static void strip_suffix(char *text, const char *suffix)
{
    size_t size = strlen(text), suffix_size = strlen(suffix);
    if (size >= suffix_size && strcmp(text + size - suffix_size, suffix) == 0)
        text[size - suffix_size] = '\0';
}

/* Returns the working directory, or the path that it had before it was deleted; NULL if unknown. */
static char *working_directory(void)
{
    char path[PATH_MAX];
    if (getcwd(path, sizeof(path)))
        return mem_xstrdup(path);
    ssize_t size = readlink("/proc/self/cwd", path, sizeof(path) - 1);
    if (size <= 0 || path[0] != '/')
        return NULL;
    path[size] = '\0';
    strip_suffix(path, " (deleted)");
    return mem_xstrdup(path);
}

/* Resolves a path one component at a time. Unlike realpath(3), it accepts missing names. */
struct path_walk {
    struct mount_table mounts;
    char *done; /* resolved; "" is the root */
    char *rest;
    int link_count;
};

static void replace(char **text, char *by)
{
    free(*text);
    *text = by;
}

static bool is_in_our_mount(const struct path_walk *walk, const char *path)
{
    const struct mount_entry *mount = mount_table_find(&walk->mounts, path);
    return mount && mount->prefix;
}

/* Descends to the first size bytes of rest, or replaces them by the target of a link. */
static void walk_name(struct path_walk *walk, size_t size)
{
    char target[PATH_MAX], *next = mem_xformat("%s/%.*s", walk->done, (int)size, walk->rest);
    bool is_kept = walk->rest[size] == '\0' && is_in_our_mount(walk, next);
    ssize_t target_size = is_kept ? -1 : readlink(next, target, sizeof(target));
    if (target_size <= 0) {
        replace(&walk->done, next);
        replace(&walk->rest, mem_xstrdup(walk->rest + size));
        return;
    }
    if (target[0] == '/')
        walk->done[0] = '\0';
    replace(&walk->rest, mem_xformat("%.*s%s", (int)target_size, target, walk->rest + size));
    walk->link_count++;
    free(next);
}

/* Consumes one '/', "." or "..", or else passes a name to walk_name. */
static void walk_step(struct path_walk *walk)
{
    size_t size = strcspn(walk->rest, "/");
    if (size > 2 || strspn(walk->rest, ".") < size) {
        walk_name(walk, size);
        return;
    }
    char *slash = strrchr(walk->done, '/');
    if (size == 2 && slash)
        *slash = '\0';
    replace(&walk->rest, mem_xstrdup(walk->rest + (size ? size : 1)));
}

/* Runs in bounded_call, because readlink blocks on a frozen mount. */
static enum err_code resolve(const char *path, char **ret, struct err *err)
{
    struct path_walk walk = {.done = path[0] == '/' ? mem_xstrdup("") : working_directory()};
    if (!walk.done)
        return err_set(err, ERR_INVALID, "the working directory is unknown; use an absolute path");
    strip_suffix(walk.done, "/");
    walk.rest = mem_xstrdup(path);
    mount_table_read(&walk.mounts);
    while (walk.rest[0] && walk.link_count <= SYMLINKS_MAX)
        walk_step(&walk);
    enum err_code code = ERR_OK;
    if (walk.link_count > SYMLINKS_MAX)
        code = err_set(err, ERR_INVALID, "too many levels of symbolic links: \"%s\"", path);
    else if (strlen(walk.done) >= PATH_SIZE_MAX)
        code = err_set(err, ERR_INVALID, "the path is too long: \"%s\"", path);
    else
        *ret = mem_xstrdup(walk.done[0] ? walk.done : "/");
    mount_table_release(&walk.mounts);
    free(walk.done);
    free(walk.rest);
    return code;
}

/* ---- from an absolute path to a scope ---- */

static bool has_component(const char *path, const char *name)
{
    for (const char *at = path; (at = strchr(at, '/')) != NULL; at++)
        if (strcspn(at + 1, "/") == strlen(name) && strncmp(at + 1, name, strlen(name)) == 0)
            return true;
    return false;
}

/* inner: the path in the filesystem, which is empty or begins with '/'. */
static enum err_code set_scope(struct location *location, const char *inner, struct err *err)
{
    struct bytes prefix = bytes_of_text(location->prefix);
    if (has_component(inner, LAYOUT_SNAPSHOT))
        return err_set(err, ERR_INVALID,
                       "paths inside " LAYOUT_SNAPSHOT " have no history; name the file or folder "
                       "itself instead of \"%s\"",
                       location->path);
    if (path_below(inner, "/" LAYOUT_CONTROL))
        return err_set(err, ERR_INVALID, "paths inside " LAYOUT_CONTROL " have no history: \"%s\"",
                       location->path);
    if (!inner[0]) {
        buf_append(&location->key, prefix);
        location->scope = history_scope_of_directory(buf_bytes(&location->key));
        return ERR_OK;
    }
    if (!layout_key_of_path(prefix, bytes_of_text(inner + 1), &location->key))
        return err_set(err, ERR_INVALID, "not the name of a file or folder: \"%s\"",
                       location->path);
    const char *last = strrchr(inner, '/');
    /* "DIR/%@" is the value of a key that is also a folder (proto/layout.h), without that
     * folder. */
    bool is_own_value = last != inner && strcmp(last + 1, LAYOUT_OWN_VALUE) == 0;
    location->scope = (struct history_scope){is_own_value ? HISTORY_FILE : HISTORY_TREE,
                                             buf_bytes(&location->key)};
    return ERR_OK;
}

static enum err_code locate(struct location *location, const struct mount_table *mounts,
                            struct err *err)
{
    const struct mount_entry *mount = mount_table_find(mounts, location->path);
    if (!mount || !mount->prefix)
        return err_set(err, ERR_NOT_FOUND,
                       "\"%s\" is not in a concordfs mount; name a path in one. Without a mount, "
                       "add --data with the member's data folder, and name a key such as /app",
                       location->path);
    const struct mount_entry *whole =
        mount_entry_is_our_root(mount) ? mount : mount_table_find_root(mounts, mount->device);
    location->whole = whole ? mem_xstrdup(whole->mountpoint) : NULL;
    location->mountpoint = mem_xstrdup(mount->mountpoint);
    location->prefix = mem_xstrdup(mount->prefix);
    location->root = mem_xstrdup(mount->root);
    /* The kernel appends this to the root of a bind mount whose source was deleted. */
    strip_suffix(location->root, "//deleted");
    strip_suffix(location->root, "/");
    char *inner =
        mem_xformat("%s%s", location->root, path_below(location->path, mount->mountpoint));
    enum err_code code = set_scope(location, inner, err);
    free(inner);
    return code;
}

enum err_code location_of_path(const char *path, struct location *ret, struct err *err)
{
    struct location location = {0};
    struct mount_table mounts;
    if (!path[0])
        return err_set(err, ERR_INVALID, "the path is empty; \".\" is the working directory");
    enum err_code code = bounded_call(resolve, path, 0, &location.path, err);
    if (code != ERR_OK)
        return code;
    if (!location.path)
        return err_set(err, ERR_IO, "cannot resolve \"%s\"", path);
    location.directory = working_directory();
    mount_table_read(&mounts);
    code = locate(&location, &mounts, err);
    mount_table_release(&mounts);
    if (code == ERR_OK)
        *ret = location;
    else
        location_release(&location);
    return code;
}

void location_of_key(struct bytes key, struct location *ret)
{
    *ret = (struct location){0};
    buf_append(&ret->key, key);
    ret->scope = revision_argument_scope(buf_bytes(&ret->key));
}

static bool has_socket(const char *mountpoint, const struct stat *socket)
{
    struct err err = {0};
    struct stat found;
    char *folder = NULL;
    if (client_find_within(mountpoint, FIND_MS, &folder, &err) != ERR_OK)
        return false;
    char *path = mem_xformat("%s/sock", folder);
    bool is_same =
        stat(path, &found) == 0 && found.st_dev == socket->st_dev && found.st_ino == socket->st_ino;
    free(path);
    free(folder);
    return is_same;
}

bool location_of_socket(const char *socket, struct location *ret)
{
    struct mount_table mounts;
    struct err err = {0};
    struct stat wanted;
    bool is_found = false;
    if (!socket || stat(socket, &wanted) != 0)
        return false;
    mount_table_read(&mounts);
    for (size_t i = 0; i < mounts.count && !is_found; i++) {
        const struct mount_entry *mount = &mounts.entries[i];
        is_found = mount_entry_is_our_root(mount) && has_socket(mount->mountpoint, &wanted) &&
                   location_of_path(mount->mountpoint, ret, &err) == ERR_OK;
    }
    mount_table_release(&mounts);
    return is_found;
}

void location_release(struct location *location)
{
    buf_release(&location->key);
    free(location->path);
    free(location->mountpoint);
    free(location->root);
    free(location->prefix);
    free(location->whole);
    free(location->directory);
    *location = (struct location){0};
}

/* ---- from a key to a path ---- */

char *location_absolute_path(const struct location *location, struct bytes key)
{
    if (!location->path)
        return NULL;
    if (bytes_equal(key, location->scope.key))
        return mem_xstrdup(location->path);
    struct bytes prefix = bytes_of_text(location->prefix);
    struct buf inner = {0};
    bool is_shown = bytes_equal(key, history_scope_of_directory(prefix).key);
    if (!is_shown) {
        buf_append_u8(&inner, '/');
        is_shown = layout_path_of_key(prefix, key, &inner);
    }
    buf_append_u8(&inner, '\0');
    const char *rest = is_shown ? path_below((const char *)inner.data, location->root) : NULL;
    char *path = rest ? mem_xformat("%s%s", location->mountpoint, rest) : NULL;
    buf_release(&inner);
    return path;
}

static void append_relative(const char *path, const char *directory, struct buf *ret)
{
    size_t start = ret->size;
    char *ancestor = mem_xstrdup(directory);
    const char *rest;
    while (!(rest = path_below(path, ancestor))) {
        buf_append(ret, bytes_of_text(ret->size > start ? "/.." : ".."));
        char *slash = strrchr(ancestor, '/');
        ancestor[slash ? slash - ancestor : 0] = '\0';
    }
    if (ret->size == start)
        rest = rest[0] ? rest + 1 : ".";
    buf_append(ret, bytes_of_text(rest));
    free(ancestor);
}

void location_append_path(const struct location *location, struct bytes key, struct buf *ret)
{
    char *path = location_absolute_path(location, key);
    const char *directory = location->directory;
    if (!path)
        buf_append(
            ret, key.size || location->scope.kind == HISTORY_EVERYTHING ? key : BYTES_LITERAL("/"));
    else if (directory && strcmp(directory, "/") != 0 &&
             (path_below(directory, location->mountpoint) || path_below(path, directory)))
        append_relative(path, directory, ret);
    else
        buf_append(ret, bytes_of_text(path));
    free(path);
}

void location_append_patch_path(const struct location *location, struct bytes key, struct buf *ret)
{
    char *path = location_absolute_path(location, key);
    const char *directory = location->directory;
    if (!path && !key.size)
        buf_append_u8(ret, '.');
    else if (!path)
        buf_append(ret, bytes_skip(key, bytes_starts_with(key, BYTES_LITERAL("/"))));
    else if (directory && path_below(location->path, directory) && path_below(path, directory))
        append_relative(path, directory, ret);
    else
        append_relative(path, location->mountpoint, ret);
    free(path);
}
