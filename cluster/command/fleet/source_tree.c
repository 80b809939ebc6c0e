#include "cluster/command/fleet/source_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/link_target.h"
#include "proto/base/mem.h"

/* The kernel's file times advance in steps of at most 10 ms. */
#define TIME_STEP_NS (20 * NS_PER_MS)

/* ---- errors ---- */

/* Returns a path that the caller frees. That of the root ends in '/', which follows a link. */
static char *full_path(const struct source_tree *tree, const char *path)
{
    size_t size = strlen(tree->root);
    return mem_xformat("%s%s%s", tree->root, size && tree->root[size - 1] != '/' ? "/" : "", path);
}

static enum err_code unreadable(const struct source_tree *tree, const char *path, struct err *err)
{
    const char *why = strerror(errno);
    char *full = full_path(tree, path);
    err_set(err, ERR_IO, "cannot read \"%s\": %s", full, why);
    free(full);
    return ERR_IO;
}

static enum err_code has_changed(const struct source_tree *tree, const char *path, struct err *err)
{
    char *full = full_path(tree, path);
    err_set(err, ERR_IO, "\"%s\" has changed during the publish; try again, or --exclude it", full);
    free(full);
    return ERR_IO;
}

/* ---- scanning ---- */

static bool is_publishable(mode_t mode)
{
    return S_ISREG(mode) || S_ISDIR(mode) || S_ISLNK(mode);
}

static int get_status(const struct source_tree *tree, int folder_fd, const char *name,
                      struct stat *ret)
{
    return fstatat(folder_fd, name, ret, tree->follows_links ? 0 : AT_SYMLINK_NOFOLLOW);
}

/* Explains errno after get_status has failed. */
static enum err_code no_status(const struct source_tree *tree, const char *path, struct err *err)
{
    char target[PATH_MAX];
    int error = errno;
    char *full = full_path(tree, path);
    bool is_broken = error == ENOENT || error == ENOTDIR || error == ELOOP;
    ssize_t size = is_broken ? readlink(full, target, sizeof target) : -1;
    errno = error;
    enum err_code code =
        size < 0 ? unreadable(tree, path, err)
                 : err_set(err, ERR_INVALID,
                           "the link \"%s\" leads %s (\"%.*s\"); repair it, or --exclude it", full,
                           error == ELOOP ? "into a loop" : "to nothing", (int)size, target);
    free(full);
    return code;
}

static enum err_code unpublishable(const struct source_tree *tree, const char *path,
                                   struct err *err)
{
    char *full = full_path(tree, path);
    err_set(err, ERR_INVALID, "\"%s\" is not a file, folder or symbolic link; --exclude it", full);
    free(full);
    return ERR_INVALID;
}

/* Fails if a link has made the folder at index its own descendant. */
static enum err_code check_no_loop(const struct source_tree *tree, size_t index, struct err *err)
{
    const struct source_entry *folder = &tree->entries[index], *above = folder;
    while (above != tree->entries) {
        above = &tree->entries[above->parent];
        if (above->status.st_dev != folder->status.st_dev ||
            above->status.st_ino != folder->status.st_ino)
            continue;
        char *full = full_path(tree, folder->path), *again = full_path(tree, above->path);
        err_set(err, ERR_INVALID,
                "links form a loop: \"%s\" is \"%s\" again; remove the link, or --exclude it", full,
                again);
        free(full);
        free(again);
        return ERR_INVALID;
    }
    return ERR_OK;
}

/* Returns code, unless git has yet to tell whether the entry at index is skipped. */
static enum err_code defer(struct source_tree *tree, size_t index, enum err_code code,
                           const struct err *err)
{
    if (!code || !tree->skips_ignored)
        return code;
    struct err *problem = ARENA_NEW(&tree->arena, struct err);
    *problem = *err;
    tree->entries[index].problem = problem;
    return ERR_OK;
}

/* Adds path, which is name in the open folder. The kernel then looks up only that name. */
static enum err_code add_entry(struct source_tree *tree, const char *path, size_t parent,
                               int folder_fd, const char *name, struct err *err)
{
    if (path[0] && exclusions_match_path(tree->exclusions, path, false))
        return ERR_OK;
    struct stat status = {0};
    enum err_code code = ERR_OK;
    if (get_status(tree, folder_fd, name, &status) != 0)
        code = no_status(tree, path, err);
    else if (!is_publishable(status.st_mode))
        code = unpublishable(tree, path, err);
    if (path[0] && S_ISDIR(status.st_mode) && exclusions_match_path(tree->exclusions, path, true))
        return ERR_OK;
    if (tree->count == tree->capacity) {
        tree->capacity = tree->capacity * 2 + 16;
        tree->entries = mem_xrealloc(tree->entries, tree->capacity * sizeof *tree->entries);
    }
    tree->entries[tree->count++] = (struct source_entry){
        .path = (const char *)arena_copy(&tree->arena, bytes_of(path, strlen(path) + 1)).data,
        .status = status,
        .parent = parent};
    /* The tree of source_tree_verify has no folders above its entries, and is not open. */
    if (tree->follows_links && tree->is_open && S_ISDIR(status.st_mode))
        code = check_no_loop(tree, tree->count - 1, err);
    return defer(tree, tree->count - 1, code, err);
}

static int by_path(const void *left, const void *right)
{
    return strcmp(((const struct source_entry *)left)->path,
                  ((const struct source_entry *)right)->path);
}

static const struct source_entry *find(const struct source_entry *entries, size_t count,
                                       struct bytes path)
{
    char *text = bytes_to_text(path);
    const struct source_entry *found =
        bsearch(&(struct source_entry){.path = text}, entries, count, sizeof *entries, by_path);
    free(text);
    return found;
}

const struct source_entry *source_tree_find(const struct source_tree *tree, struct bytes path)
{
    return find(tree->entries, tree->count, path);
}

const struct source_entry *source_tree_find_skipped(const struct source_tree *tree,
                                                    struct bytes path)
{
    return find(tree->entries + tree->count, tree->skipped_count, path);
}

/* Adds what folder contains, with this index as the parent, except what known has, if not NULL. */
static enum err_code add_children(struct source_tree *tree, const char *folder, size_t index,
                                  const struct source_tree *known, struct err *err)
{
    char *full = full_path(tree, folder);
    DIR *directory = opendir(full);
    enum err_code code = directory ? ERR_OK : unreadable(tree, folder, err);
    struct buf path = {0};
    buf_append_format(&path, "%s%s", folder, folder[0] ? "/" : "");
    size_t folder_size = path.size;
    while (directory && !code) {
        errno = 0;
        const struct dirent *child = readdir(directory);
        if (!child) {
            code = errno ? unreadable(tree, folder, err) : ERR_OK;
            break;
        }
        if (strcmp(child->d_name, ".") == 0 || strcmp(child->d_name, "..") == 0)
            continue;
        path.size = folder_size;
        buf_append(&path, bytes_of(child->d_name, strlen(child->d_name) + 1));
        if (!known || !source_tree_find(known, bytes_of(path.data, path.size - 1)))
            code = add_entry(tree, (const char *)path.data, index, dirfd(directory), child->d_name,
                             err);
    }
    if (directory)
        closedir(directory);
    buf_release(&path);
    free(full);
    return code;
}

bool source_tree_is_closed(const struct source_tree *tree, const struct source_entry *file,
                           mode_t readers)
{
    readers &= file->status.st_mode;
    for (size_t i = file->parent; i && readers; i = tree->entries[i].parent)
        readers &= tree->entries[i].status.st_mode << 2; /* from x to r */
    return !readers;
}

bool source_tree_may_read(const struct source_tree *tree, const struct source_entry *entry)
{
    return S_ISLNK(entry->status.st_mode) || faccessat(tree->root_fd, entry->path, R_OK, 0) == 0;
}

/* Returns the path of the folder that contains path. */
static struct bytes folder_of(struct bytes path)
{
    const uint8_t *slash = path.size ? memrchr(path.data, '/', path.size) : NULL;
    return bytes_of(path.data, slash ? (size_t)(slash - path.data) : 0);
}

static void link_entries(struct source_tree *tree)
{
    const struct source_entry *parent = tree->entries;
    tree->file_count = 0;
    for (size_t i = 0; i < tree->count; i++) {
        struct source_entry *entry = &tree->entries[i];
        struct bytes folder = folder_of(bytes_of_text(entry->path));
        if (!bytes_equal(folder, bytes_of_text(parent->path)))
            parent = source_tree_find(tree, folder);
        CHECK(parent && parent <= entry);
        entry->parent = (size_t)(parent - tree->entries);
        tree->entries[entry->parent].has_children = true;
        entry->has_children = false;
        tree->file_count += !S_ISDIR(entry->status.st_mode);
    }
}

/* ---- what git ignores ---- */

enum err_code source_tree_find_ignored(const struct source_tree *tree, struct git_path *paths,
                                       size_t count, struct err *err)
{
    if (!tree->skips_ignored || !git_ignored_find(tree->root, tree->admitted, paths, count, err))
        return ERR_OK;
    struct err cause = *err;
    return err_set(err, ERR_IO,
                   "--exclude-ignored cannot tell what git ignores: %s; correct that (for another "
                   "account's checkout, with git's setting safe.directory), or use --exclude",
                   cause.text);
}

/* Returns an element for each entry, which the caller frees. Those before first are not judged. */
static struct git_path *judge_entries(const struct source_tree *tree, size_t first,
                                      enum err_code *ret_code, struct err *err)
{
    struct git_path *paths = mem_xzalloc((tree->count + 1) * sizeof *paths);
    for (size_t i = first; i < tree->count; i++)
        paths[i] = (struct git_path){.path = tree->entries[i].path,
                                     .is_directory = S_ISDIR(tree->entries[i].status.st_mode)};
    *ret_code = source_tree_find_ignored(tree, paths + first, tree->count - first, err);
    return paths;
}

/* Moves the ignored entries behind the others. Ignored folders have been scanned too, because they
 * stay for the sake of an admitted file. */
static enum err_code skip_ignored(struct source_tree *tree, struct err *err)
{
    enum err_code code;
    struct git_path *paths = judge_entries(tree, 1, &code, err);
    struct source_entry *entries = mem_xalloc(tree->capacity * sizeof *entries);
    for (size_t i = tree->count; i-- > 0;) {
        paths[tree->entries[i].parent].is_ignored &= paths[i].is_ignored;
        tree->skipped_count += paths[i].is_ignored;
    }
    struct source_entry *kept = entries, *skipped = entries + tree->count - tree->skipped_count;
    for (size_t i = 0; i < tree->count; i++) {
        const struct source_entry *entry = &tree->entries[i];
        *(paths[i].is_ignored ? skipped++ : kept++) = *entry;
        if (!code && !paths[i].is_ignored && entry->problem)
            code = (*err = *entry->problem).code;
    }
    free(paths);
    free(tree->entries);
    tree->entries = entries;
    tree->count -= tree->skipped_count;
    link_entries(tree);
    return code;
}

/* ---- the whole tree ---- */

static enum err_code scan(struct source_tree *tree, struct err *err)
{
    char *root = full_path(tree, "");
    tree->root_fd = open(root, O_PATH | O_CLOEXEC);
    enum err_code code = tree->root_fd < 0 ? no_status(tree, "", err)
                                           : add_entry(tree, "", 0, tree->root_fd, ".", err);
    tree->is_open = tree->root_fd >= 0;
    free(root);
    /* A copy of a checkout can have the ignored files, but git would ignore none of them. */
    if (!code && tree->skips_ignored && !git_ignored_is_in_checkout(tree->root))
        return err_set(err, ERR_INVALID,
                       "\"%s\" is not in a git checkout; instead of --exclude-ignored, use "
                       "--exclude PATTERN",
                       tree->root);
    for (size_t i = 0; i < tree->count && !code; i++)
        if (S_ISDIR(tree->entries[i].status.st_mode) && !tree->entries[i].problem)
            code = defer(tree, i, add_children(tree, tree->entries[i].path, i, NULL, err), err);
    if (code)
        return code;
    qsort(tree->entries, tree->count, sizeof *tree->entries, by_path);
    link_entries(tree);
    return tree->skips_ignored ? skip_ignored(tree, err) : ERR_OK;
}

/* A second write within one step of the clock would leave the change time as it is. */
static void outwait_recent_writes(const struct source_tree *tree)
{
    struct timespec now;
    bool has_recent = false;
    clock_gettime(CLOCK_REALTIME, &now);
    for (size_t i = 0; i < tree->count; i++)
        has_recent |= tree->entries[i].status.st_ctim.tv_sec >= now.tv_sec - 1;
    if (has_recent)
        nanosleep(&(struct timespec){.tv_nsec = TIME_STEP_NS}, NULL);
}

enum err_code source_tree_scan(struct source_tree *tree, struct err *err)
{
    enum err_code code = scan(tree, err);
    if (!code)
        outwait_recent_writes(tree);
    return code;
}

/* Of a folder, only mode and owner are compared, because its times also change with excluded
 * names. */
static bool is_same(const struct stat *left, const struct stat *right)
{
    if (left->st_mode != right->st_mode || left->st_uid != right->st_uid ||
        left->st_gid != right->st_gid)
        return false;
    return S_ISDIR(left->st_mode) ||
           (left->st_ino == right->st_ino && left->st_size == right->st_size &&
            left->st_ctim.tv_sec == right->st_ctim.tv_sec &&
            left->st_ctim.tv_nsec == right->st_ctim.tv_nsec);
}

/* Reads go through root_fd, and would not notice that another folder has taken its path. */
static bool has_same_root(const struct source_tree *tree)
{
    struct stat named, opened;
    return stat(tree->root, &named) == 0 && fstat(tree->root_fd, &opened) == 0 &&
           named.st_dev == opened.st_dev && named.st_ino == opened.st_ino;
}

static bool is_as_scanned(const struct source_tree *tree, const struct source_entry *entry)
{
    struct stat status;
    return get_status(tree, tree->root_fd, entry->path[0] ? entry->path : ".", &status) == 0 &&
           is_same(&entry->status, &status);
}

enum err_code source_tree_verify(const struct source_tree *tree, struct err *err)
{
    struct source_tree added = {.root = tree->root,
                                .exclusions = tree->exclusions,
                                .admitted = tree->admitted,
                                .skips_ignored = tree->skips_ignored,
                                .follows_links = tree->follows_links};
    enum err_code code = has_same_root(tree) ? ERR_OK : has_changed(tree, "", err);
    for (size_t i = 0; !code && i < tree->count; i++) {
        const struct source_entry *entry = &tree->entries[i];
        if (!is_as_scanned(tree, entry))
            code = has_changed(tree, entry->path, err);
        else if (S_ISDIR(entry->status.st_mode))
            code = add_children(&added, entry->path, 0, tree, err);
    }
    struct git_path *paths = code ? NULL : judge_entries(&added, 0, &code, err);
    for (size_t i = 0; !code && i < added.count; i++)
        if (!paths[i].is_ignored)
            code = has_changed(tree, paths[i].path, err);
    free(paths);
    source_tree_release(&added);
    return code;
}

void source_tree_release(struct source_tree *tree)
{
    if (tree->is_open)
        close(tree->root_fd);
    free(tree->entries);
    arena_release(&tree->arena);
    *tree = (struct source_tree){0};
}

/* ---- links ---- */

static char *read_target(void *context, const char *path)
{
    const struct source_tree *tree = context;
    const struct source_entry *entry = source_tree_find(tree, bytes_of_text(path));
    if (!entry || !S_ISLNK(entry->status.st_mode))
        return NULL;
    char *target = mem_xzalloc(PATH_MAX + 1);
    /* source_tree_read reports a failure. */
    (void)!readlinkat(tree->root_fd, path, target, PATH_MAX);
    return target;
}

bool source_tree_link_leads_out(const struct source_tree *tree, const struct source_entry *link)
{
    CHECK(S_ISLNK(link->status.st_mode));
    return link_target_is_outside((struct link_reader){read_target, (void *)tree}, link->path);
}

/* ---- reading ---- */

/* These return the number of bytes, or -1 with errno. *ret_status, unless that is NULL, is from
 * after the read. */
static ssize_t read_file(const struct source_tree *tree, const char *path, uint64_t offset,
                         uint8_t *to, size_t size, struct stat *ret_status)
{
    int fd = openat(tree->root_fd, path,
                    O_RDONLY | O_NONBLOCK | O_CLOEXEC | (tree->follows_links ? 0 : O_NOFOLLOW));
    ssize_t count = fd < 0 ? -1 : 1;
    size_t done = 0;
    while (count > 0 && done < size &&
           (count = pread(fd, to + done, size - done, (off_t)(offset + done))) > 0)
        done += (size_t)count;
    bool is_read = count >= 0 && (!ret_status || fstat(fd, ret_status) == 0);
    int error = errno;
    if (fd >= 0)
        close(fd);
    errno = error;
    return is_read ? (ssize_t)done : -1;
}

static ssize_t read_link(const struct source_tree *tree, const char *path, uint8_t *to, size_t size,
                         struct stat *ret_status)
{
    ssize_t count = readlinkat(tree->root_fd, path, (char *)to, size);
    return !ret_status || get_status(tree, tree->root_fd, path, ret_status) == 0 ? count : -1;
}

/* status is scratch space for a check against the scan, or NULL. */
static enum err_code read_entry(const struct source_tree *tree, const struct source_entry *entry,
                                uint64_t offset, size_t size, struct stat *status, struct buf *ret,
                                struct err *err)
{
    buf_clear(ret);
    /* One more byte lets readlink show that a target has become longer. */
    uint8_t *to = buf_extend(ret, size + 1);
    ssize_t count = S_ISLNK(entry->status.st_mode)
                        ? read_link(tree, entry->path, to, size + 1, status)
                        : read_file(tree, entry->path, offset, to, size, status);
    ret->size = size;
    if (count < 0)
        return unreadable(tree, entry->path, err);
    return (size_t)count == size && (!status || is_same(&entry->status, status))
               ? ERR_OK
               : has_changed(tree, entry->path, err);
}

enum err_code source_tree_read(const struct source_tree *tree, const struct source_entry *entry,
                               uint64_t offset, size_t size, struct buf *ret, struct err *err)
{
    return read_entry(tree, entry, offset, size, &(struct stat){0}, ret, err);
}

enum err_code source_tree_peek(const struct source_tree *tree, const struct source_entry *entry,
                               struct buf *ret, struct err *err)
{
    return read_entry(tree, entry, 0, (size_t)entry->status.st_size, NULL, ret, err);
}

static bool is_portable_xattr(struct bytes name)
{
    return bytes_starts_with(name, BYTES_LITERAL("user.")) ||
           bytes_starts_with(name, BYTES_LITERAL("system.posix_acl_")) ||
           bytes_equal(name, XATTR_CAPABILITY);
}

static int by_name(const void *left, const void *right)
{
    return bytes_compare(((const struct meta_xattr *)left)->name,
                         ((const struct meta_xattr *)right)->name);
}

enum err_code source_tree_read_xattrs(const struct source_tree *tree,
                                      const struct source_entry *entry, struct arena *arena,
                                      struct meta *ret, struct err *err)
{
    char *full = full_path(tree, entry->path);
    char *names = mem_xalloc(XATTR_LIST_SIZE_MAX), *value = mem_xalloc(XATTR_SIZE_MAX);
    ssize_t size = (tree->follows_links ? listxattr : llistxattr)(full, names, XATTR_LIST_SIZE_MAX);
    enum err_code code = size < 0 && errno != ENOTSUP ? unreadable(tree, entry->path, err) : ERR_OK;
    size_t count = 0, total = 0;
    for (ssize_t at = 0; at < size; at++)
        count += names[at] == '\0';
    ret->xattrs = ARENA_NEW_ARRAY(arena, struct meta_xattr, count + 1);
    ret->xattr_count = 0;
    for (const char *name = names; count-- > 0 && !code; name += strlen(name) + 1) {
        if (!is_portable_xattr(bytes_of_text(name)))
            continue;
        ssize_t value_size =
            (tree->follows_links ? getxattr : lgetxattr)(full, name, value, XATTR_SIZE_MAX);
        if (value_size < 0)
            code = unreadable(tree, entry->path, err);
        else if ((total += strlen(name) + (size_t)value_size) > XATTR_SIZE_MAX)
            code = err_set(err, ERR_INVALID, "\"%s\" has more than %d bytes of extended attributes",
                           full, XATTR_SIZE_MAX);
        else
            ret->xattrs[ret->xattr_count++] =
                (struct meta_xattr){arena_copy(arena, bytes_of_text(name)),
                                    arena_copy(arena, bytes_of(value, (size_t)value_size))};
    }
    qsort(ret->xattrs, ret->xattr_count, sizeof *ret->xattrs, by_name);
    free(names);
    free(value);
    free(full);
    return code;
}
