#include "fs/hook/overlay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/hook/launch.h"
#include "fs/kernel/remount.h"
#include "proto/base/bytes.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

/* rest is a result of path_below. */
static char *join(const char *folder, const char *rest)
{
    if (!rest[0] || strcmp(rest, "/") == 0)
        return mem_xstrdup(folder);
    return mem_xformat("%s%s", strcmp(folder, "/") == 0 ? "" : folder, rest);
}

static bool is_visible(const struct mount_table *table, const struct mount_entry *entry)
{
    return mount_table_find(table, entry->mountpoint) == entry;
}

/* Returns true if entry is visible and is mounted within outer, either directly or on top of other
 * mounts at the same path. */
static bool is_inner(const struct mount_table *table, const struct mount_entry *entry,
                     const struct mount_entry *outer)
{
    const struct mount_entry *base = entry;
    while (base && base != outer && strcmp(base->mountpoint, entry->mountpoint) == 0)
        base = mount_table_find_id(table, base->parent_id);
    return base == outer && entry != outer && is_visible(table, entry);
}

/* Mounts tree over the mount live, which may be NULL, and repeats the inner mounts of live on tree.
 * One whose folder is gone is left out, as it would be after the change. Takes tree. */
static bool cover(const struct mount_table *table, const struct mount_entry *live,
                  const char *mountpoint, int tree)
{
    int *inner = mem_xalloc((table->count + 1) * sizeof *inner);
    for (size_t i = 0; i < table->count; i++)
        inner[i] = live && path_below(table->entries[i].mountpoint, mountpoint) &&
                           is_inner(table, &table->entries[i], live)
                       ? remount_clone(table->entries[i].mountpoint)
                       : -1;
    bool is_done = remount_attach(tree, mountpoint);
    int error = errno;
    for (size_t i = 0; i < table->count; i++)
        if (inner[i] >= 0)
            (void)remount_attach(inner[i], table->entries[i].mountpoint);
    free(inner);
    errno = error;
    return is_done;
}

static void cover_with_clone(const struct mount_table *table, const struct mount_entry *live,
                             const char *mountpoint, const char *source)
{
    int tree = remount_clone(source);
    if (tree >= 0)
        (void)cover(table, live, mountpoint, tree);
}

/* A service may read its files through a bind mount of folder, of a part, or of a parent. */
static void cover_binds(const struct mount_table *table, const char *folder)
{
    const struct mount_entry *live = mount_table_find(table, folder);
    if (!live)
        return;
    char *root = join(live->root, path_below(folder, live->mountpoint));
    for (size_t i = 0; i < table->count; i++) {
        const struct mount_entry *entry = &table->entries[i];
        if (entry == live || entry->device != live->device || !is_visible(table, entry))
            continue;
        /* part is set if entry binds folder or something in it, and rest if it binds a parent. */
        const char *part = path_below(entry->root, root), *rest = path_below(root, entry->root);
        if (!part && !rest)
            continue;
        char *source = join(folder, part ? part : "");
        char *target = join(entry->mountpoint, part ? "" : rest);
        if (mount_table_find(table, source) == live && mount_table_find(table, target) == entry)
            cover_with_clone(table, entry, target, source);
        free(target);
        free(source);
    }
    free(root);
}

static bool show_tree(const struct mount_table *table, const char *mountpoint)
{
    const struct mount_entry *live = mount_table_find(table, mountpoint);
    if (live && (!live->prefix || strcmp(live->mountpoint, mountpoint) != 0))
        live = NULL; /* this is the first check, before the mount */
    bool is_done = cover(table, live, mountpoint, OVERLAY_FD);
    if (is_done && live)
        cover_binds(table, mountpoint);
    return is_done;
}

/* ---- a layer ----
 *
 * overlayfs does not cross mounts, so the folder and each mount below it are merged on their own.
 * Sources are named by their descriptors, relative to /proc/self/fd: their paths get covered, and
 * may have the commas and colons that separate options. The process ends or executes next, which
 * closes the descriptors. */

#define PATH_FLAGS (O_PATH | O_NOFOLLOW | O_CLOEXEC)

struct part {
    const char *path;
    int real;
    int changes; /* -1: none */
    int work;    /* the empty folder that overlayfs needs, if changes is a folder */
};

static int compare_parts(const void *left, const void *right)
{
    return strcmp(((const struct part *)left)->path, ((const struct part *)right)->path);
}

/* Lists folder and the mounts below it, parents first. Returns their count, or 0 on failure. */
static size_t open_parts(const struct mount_table *table, const char *folder, struct part *ret)
{
    size_t count = 0;
    ret[count++].path = folder;
    for (size_t i = 0; i < table->count; i++) {
        const char *path = table->entries[i].mountpoint;
        bool is_below = path_below(path, folder) && strcmp(path, folder) != 0;
        if (is_below && is_visible(table, &table->entries[i]))
            ret[count++].path = path;
    }
    qsort(ret, count, sizeof *ret, compare_parts);
    for (size_t i = 0; i < count; i++) {
        ret[i].real = open(ret[i].path, O_PATH | O_CLOEXEC);
        if (ret[i].real < 0)
            return 0;
    }
    return count;
}

static bool bind_descriptor(int fd, const char *target, unsigned long flags)
{
    char source[16];
    snprintf(source, sizeof source, "%d", fd);
    return mount(source, target, NULL, MS_BIND | flags, NULL) == 0;
}

/* Upper layers must not contain each other, so a folder of changes moves to the top of layer. */
static bool take_changes(int layer, const char *folder, struct part *part)
{
    char upper[32], work[32];
    struct stat status;
    snprintf(upper, sizeof upper, "upper-%d", part->real);
    snprintf(work, sizeof work, "work-%d", part->real);
    char *path = join(OVERLAY_CHANGES, path_below(part->path, folder));
    part->changes = openat(layer, path, PATH_FLAGS);
    bool is_done = part->changes < 0 ? errno == ENOENT : fstat(part->changes, &status) == 0;
    if (is_done && part->changes >= 0 && S_ISDIR(status.st_mode)) {
        part->work = mkdirat(layer, work, S_IRWXU) == 0 ? openat(layer, work, PATH_FLAGS) : -1;
        is_done = part->work >= 0 && renameat(layer, path, layer, upper) == 0;
    }
    free(path);
    return is_done;
}

static bool merge_part(const struct part *part)
{
    struct stat status;
    char options[64];
    if (part->changes < 0)
        return bind_descriptor(part->real, part->path, 0);
    if (fstat(part->changes, &status) != 0)
        return false;
    if (!S_ISDIR(status.st_mode))
        return !S_ISREG(status.st_mode) || bind_descriptor(part->changes, part->path, 0);
    snprintf(options, sizeof options, "lowerdir=%d,upperdir=%d,workdir=%d", part->real,
             part->changes, part->work);
    return mount("overlay", part->path, "overlay", 0, options) == 0;
}

/* Opens path below root, or returns -1. It follows no link: another user may own these folders. */
static int open_below(int root, const char *path)
{
    char *names = mem_xstrdup(path), *rest = names;
    int fd = openat(root, strsep(&rest, "/"), PATH_FLAGS);
    while (rest && fd >= 0) {
        int parent = fd;
        fd = openat(parent, strsep(&rest, "/"), PATH_FLAGS);
        close(parent);
    }
    free(names);
    return fd;
}

/* If this fails, the command still sees path, through the overlay. */
static void uncover(int real_root, int merged_root, const char *path)
{
    char target[16];
    int real = open_below(real_root, path), merged = open_below(merged_root, path);
    snprintf(target, sizeof target, "%d", merged);
    if (real >= 0 && merged >= 0)
        (void)bind_descriptor(real, target, MS_REC);
    if (real >= 0)
        close(real);
    if (merged >= 0)
        close(merged);
}

static bool uncover_exempt(int layer, const struct part *top)
{
    int merged = open(top->path, PATH_FLAGS);
    int fd = openat(layer, OVERLAY_EXEMPT, O_RDONLY | O_CLOEXEC);
    FILE *list = merged < 0 || fd < 0 ? NULL : fdopen(fd, "r");
    if (!list)
        return false;
    char *path = NULL;
    for (size_t capacity = 0; getdelim(&path, &capacity, '\0', list) > 0;)
        uncover(top->real, merged, path);
    free(path);
    return fclose(list) == 0;
}

static bool merge_parts(struct part *parts, size_t count)
{
    const char *folder = parts[0].path;
    int layer = fcntl(OVERLAY_FD, F_DUPFD_CLOEXEC, 0);
    /* Before Linux 6.15, a layer has to be attached somewhere. */
    if (layer < 0 || chdir("/proc/self/fd") != 0 || !remount_attach(OVERLAY_FD, folder))
        return false;
    for (size_t i = count; i-- > 0;)
        if (!take_changes(layer, folder, &parts[i]))
            return false;
    if (!merge_part(&parts[0]))
        return false;
    /* Only ".." leads into a mount over the root. */
    if (strcmp(folder, "/") == 0 && chroot("/..") != 0)
        return false;
    for (size_t i = 1; i < count; i++)
        if (!merge_part(&parts[i]))
            return false;
    return uncover_exempt(layer, &parts[0]) && chdir("/") == 0;
}

char *overlay_find_covered(const char *directory, const char **ret_missing)
{
    const char *slash = strrchr(directory, '/');
    char *folder = realpath(directory, NULL);
    if (folder || errno != ENOENT || !slash)
        return folder;
    char *parent = bytes_to_text(bytes_of(directory, (size_t)(slash + 1 - directory)));
    folder = realpath(parent, NULL);
    free(parent);
    *ret_missing = slash + 1;
    return folder;
}

static bool show_layer(const struct mount_table *table, const char *directory)
{
    const char *missing;
    char *folder = overlay_find_covered(directory, &missing);
    if (!folder)
        return false;
    struct part *parts = mem_xalloc((table->count + 1) * sizeof *parts);
    size_t count = open_parts(table, folder, parts);
    bool is_done = count && merge_parts(parts, count);
    if (is_done)
        cover_binds(table, folder);
    free(parts);
    free(folder);
    return is_done;
}

/* ---- the program ---- */

const char *overlay_kind_name(enum overlay_kind kind)
{
    return kind == OVERLAY_LAYER ? "layer" : "tree";
}

int overlay_run(const char *kind, const char *mountpoint, char **command)
{
    bool is_layer = strcmp(kind, overlay_kind_name(OVERLAY_LAYER)) == 0;
    struct mount_table table = {0};
    if (remount_enter_namespace() && mount_table_read(&table) &&
        (is_layer ? show_layer : show_tree)(&table, mountpoint))
        execv(command[0], command);
    fprintf(stderr, "cannot show the new files to --check at \"%s\"%s: %s\n", mountpoint,
            is_layer ? " with overlayfs (--check-uses-candidate needs none)" : "", strerror(errno));
    mount_table_release(&table);
    return EXIT_NOT_STARTED;
}
