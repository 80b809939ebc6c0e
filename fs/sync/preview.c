/* Builds the upper layer of an overlayfs, whose lower layer is the real directory:
 *
 *   1. Each change of the installation is added: a copy of the new file, or for a removal a
 *      whiteout, which hides the lower file.
 *   2. Managed files and folders that are mount points are added, even if they do not change.
 *   3. The local entries that must stay the real ones are listed in OVERLAY_EXEMPT.
 *
 * The layer is a tmpfs, since the data folder's filesystem may not hold overlayfs's whiteouts. A
 * merged folder shows the attributes of its top layer, so each parent gets those of the real one.
 *
 * A dry run does not create a missing directory. The layer then covers the parent of the directory,
 * and contains the directory as a new folder.
 */
#include "fs/sync/install_target.h"
#include "fs/sync/preview.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/hook/overlay.h"
#include "fs/kernel/remount.h"
#include "fs/sync/folder_visit.h"
#include "fs/sync/work_folder.h"
#include "proto/base/file_io.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

#define ANY_FOLDER "/proc" /* the temporary mount point of the tmpfs, until it is detached */
#define ACL_SIZE_MAX (64 * KIB)
#define WRITTEN_SIZE_MAX ((uint64_t)256 * MIB) /* of the memory that a check's writes may use */
#define EXEMPT_COUNT_MAX 4096                  /* each is a mount */

struct layer {
    int root;
    char *directory;     /* without links */
    const char *missing; /* if set, directory is the parent of the real one, which has this name */
    struct objects *objects;
    struct file_set *files;
    struct mount_table mounts;
    struct buf exempt; /* the content of OVERLAY_EXEMPT */
    size_t exempt_count;
};

/* ---- changes ---- */

static enum err_code fail(const struct layer *layer, const char *path, struct err *err)
{
    return err_set_errno(err, errno, "cannot show \"%s/%s\" to --check",
                         target_name_prefix(layer->directory), path);
}

/* Copies the ACLs of the real file, which matter to a check that changes its user. Errors are
 * ignored, because the tmpfs of some kernels has no ACLs. */
static void copy_acls(const struct layer *layer, const char *path)
{
    static const char *const names[] = {"system.posix_acl_access", "system.posix_acl_default"};
    char *real = mem_xformat("%s/%s", layer->directory, path);
    char *copy = mem_xformat("/proc/self/fd/%d/%s", layer->root, path);
    char *acl = mem_xalloc(ACL_SIZE_MAX);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        ssize_t size = lgetxattr(real, names[i], acl, ACL_SIZE_MAX);
        if (size > 0)
            (void)lsetxattr(copy, names[i], acl, (size_t)size, 0);
        else if (errno == ENODATA)
            (void)lremovexattr(copy, names[i]);
    }
    free(acl);
    free(copy);
    free(real);
}

static bool set_attributes(const struct layer *layer, const struct installer_change *change,
                           enum file_kind kind)
{
    struct stat created;
    if (fstatat(layer->root, change->path, &created, AT_SYMLINK_NOFOLLOW) != 0 ||
        fchownat(layer->root, change->path, change->uid, change->gid, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    if (kind == FILE_LINK)
        return true;
    copy_acls(layer, change->path);
    /* A new folder keeps an inherited setgid bit, as in the installation (attributes_set). A change
     * without an entry comes from copy_attributes, and gets exactly the mode of the real file. */
    mode_t inherited = change->entry ? created.st_mode & S_ISGID : 0;
    return fchmodat(layer->root, change->path, (change->mode & ~(mode_t)S_IFMT) | inherited, 0) ==
           0;
}

static bool copy_attributes(const struct layer *layer, const char *name, enum file_kind kind)
{
    struct stat real;
    char *path = mem_xformat("%s/%s", layer->directory, name);
    bool exists = lstat(path, &real) == 0;
    free(path);
    if (!exists)
        return false;
    const struct installer_change change = {
        .path = name, .mode = real.st_mode, .uid = real.st_uid, .gid = real.st_gid};
    return set_attributes(layer, &change, kind);
}

/* Returns 0 or an errno. ENOTDIR: the layer removes or replaces a parent of path. */
static int add_parents(const struct layer *layer, const char *path)
{
    char *parent = mem_xstrdup(path);
    int error = 0;
    for (char *end = strchr(parent, '/'); end && !error; end = strchr(end + 1, '/')) {
        struct stat status;
        *end = '\0';
        if (fstatat(layer->root, parent, &status, AT_SYMLINK_NOFOLLOW) == 0)
            error = S_ISDIR(status.st_mode) ? 0 : ENOTDIR;
        else if (mkdirat(layer->root, parent, S_IRWXU) != 0 ||
                 !copy_attributes(layer, parent, FILE_FOLDER))
            error = errno;
        *end = '/';
    }
    free(parent);
    return error;
}

static enum err_code add_change(void *context, const struct installer_change *change,
                                struct err *err)
{
    const struct layer *layer = context;
    /* ENOTDIR is fine for a removal: the layer already hides the parent, and so this path. */
    errno = add_parents(layer, change->path);
    if (errno)
        return errno == ENOTDIR && !change->entry ? ERR_OK : fail(layer, change->path, err);
    if (!change->entry) {
        /* A whiteout is a character device with the number 0. */
        bool has_whiteout = mknodat(layer->root, change->path, S_IFCHR, 0) == 0;
        return has_whiteout ? ERR_OK : fail(layer, change->path, err);
    }
    enum err_code code = work_folder_add(layer->root, change->entry, layer->objects, err);
    if (!code && !set_attributes(layer, change, change->entry->kind))
        code = fail(layer, change->path, err);
    return code;
}

static enum err_code add_change_below(void *context, const struct installer_change *change,
                                      struct err *err)
{
    const struct layer *layer = context;
    struct installer_change moved = *change;
    struct file_entry entry = *change->entry;
    char *path = mem_xformat("%s/%s", layer->missing, change->path);
    moved.path = entry.path = path;
    moved.entry = &entry;
    enum err_code code = add_change(context, &moved, err);
    free(path);
    return code;
}

static enum err_code add_changes(struct layer *layer, struct installer *installer, struct err *err)
{
    struct file_set *files = layer->files;
    if (!layer->missing)
        return installer_preview(installer, files, add_change, layer, err);
    layer->files = NULL; /* nothing else in the parent is managed */
    if (mkdirat(layer->root, layer->missing, S_IRWXU) != 0 ||
        fchmodat(layer->root, layer->missing, TARGET_ROOT_MODE, 0) != 0)
        return fail(layer, layer->missing, err);
    return installer_preview(installer, files, add_change_below, layer, err);
}

/* ---- mount points ---- */

/* Returns the relative path of a visible mount below the directory, or NULL. */
static const char *inner_path(const struct layer *layer, const struct mount_entry *mount)
{
    const char *rest = path_below(mount->mountpoint, layer->directory);
    bool is_inner = rest && rest[0] && mount_table_find(&layer->mounts, mount->mountpoint) == mount;
    return is_inner ? rest + 1 : NULL;
}

static bool is_mount_point(const struct layer *layer, const char *path)
{
    for (size_t i = 0; i < layer->mounts.count; i++) {
        const char *rest = path_below(layer->mounts.entries[i].mountpoint, layer->directory);
        if (rest && rest[0] && strcmp(rest + 1, path) == 0)
            return true;
    }
    return false;
}

/* Returns the type of path in the layer, or 0 if it is not there. */
static mode_t type_in_layer(const struct layer *layer, const char *path)
{
    struct stat status;
    return fstatat(layer->root, path, &status, AT_SYMLINK_NOFOLLOW) == 0 ? status.st_mode & S_IFMT
                                                                         : 0;
}

/* Adds a managed file or folder that is a mount point to the layer. A mount point that the layer
 * lacks is not covered by the overlay, so the check could write to the real managed files there. */
static enum err_code add_if_managed(const struct layer *layer, const struct mount_entry *mount,
                                    struct err *err)
{
    const char *path = inner_path(layer, mount);
    const struct file_entry *entry = path ? file_set_find(layer->files, path) : NULL;
    if (!entry || entry->words.fate == FATE_SEED || type_in_layer(layer, path))
        return ERR_OK;
    errno = add_parents(layer, path);
    if (errno)
        return fail(layer, path, err);
    enum err_code code = work_folder_add(layer->root, entry, layer->objects, err);
    return code || copy_attributes(layer, path, entry->kind) ? code : fail(layer, path, err);
}

/* ---- local files ---- */

/* Returns true if the check must see the real local entry: a folder, a special file or a log.
 * overlayfs connects to no socket or pipe of a lower layer, and copies a whole log when it is
 * opened. Other files stay covered, because each exemption is a mount point, which the check could
 * not replace or remove. */
static bool needs_exemption(int parent, const char *name)
{
    struct stat status;
    if (fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) != 0 || S_ISLNK(status.st_mode))
        return false;
    return !S_ISREG(status.st_mode) || fnmatch("*log", name, 0) == 0;
}

struct covered_folder {
    struct layer *layer;
    const char *path; /* empty for the directory */
};

/* Visits one entry of the real directory. It descends into a folder that is managed or in the
 * layer, and lists each local entry that needs an exemption. What cannot be listed stays covered.
 * Local mounts are not accessed, since they may hang. */
static int list_exempt(void *context, int parent, const char *name)
{
    const struct covered_folder *folder = context;
    struct layer *layer = folder->layer;
    char *path = mem_xformat("%s%s%s", folder->path, folder->path[0] ? "/" : "", name);
    const struct file_entry *entry = file_set_find(layer->files, path);
    mode_t type = entry ? 0 : type_in_layer(layer, path);
    bool is_local = !entry && !type;
    if (entry ? entry->kind == FILE_FOLDER : S_ISDIR(type))
        (void)!folder_visit(parent, name, list_exempt, &(struct covered_folder){layer, path});
    else if (is_local && !is_mount_point(layer, path) && needs_exemption(parent, name) &&
             layer->exempt_count++ < EXEMPT_COUNT_MAX)
        buf_append(&layer->exempt, bytes_of(path, strlen(path) + 1));
    free(path);
    return 0;
}

static enum err_code write_exempt(struct layer *layer, int tmpfs, struct err *err)
{
    int fd = openat(tmpfs, OVERLAY_EXEMPT, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR);
    if (fd < 0)
        return fail(layer, "", err);
    (void)!folder_visit(AT_FDCWD, layer->directory, list_exempt,
                        &(struct covered_folder){layer, ""});
    errno = file_io_write_all(fd, buf_bytes(&layer->exempt));
    enum err_code code = errno ? fail(layer, "", err) : ERR_OK;
    close(fd);
    return code;
}

/* ---- the tmpfs ---- */

/* The size allows for all files, each rounded up by a page, and for the writes of the check. */
static int mount_tmpfs(void *context)
{
    const struct file_set *files = context;
    uint64_t size = WRITTEN_SIZE_MAX + file_set_count(files) * (uint64_t)getpagesize();
    char options[32];
    for (size_t i = 0; i < file_set_count(files); i++)
        size += file_set_at(files, i)->size;
    snprintf(options, sizeof options, "size=%" PRIu64, size);
    return mount("tmpfs", ANY_FOLDER, "tmpfs", MS_NOSUID | MS_NODEV, options);
}

static enum err_code fill(struct layer *layer, int tmpfs, struct installer *installer,
                          struct err *err)
{
    if (mkdirat(tmpfs, OVERLAY_CHANGES, S_IRWXU) != 0)
        return fail(layer, "", err);
    layer->root = openat(tmpfs, OVERLAY_CHANGES, O_PATH | O_CLOEXEC);
    if (layer->root < 0)
        return fail(layer, "", err);
    enum err_code code =
        mount_table_read(&layer->mounts) && copy_attributes(layer, ".", FILE_FOLDER)
            ? add_changes(layer, installer, err)
            : fail(layer, "", err);
    for (size_t i = 0; !code && i < layer->mounts.count; i++)
        code = add_if_managed(layer, &layer->mounts.entries[i], err);
    if (!code)
        code = write_exempt(layer, tmpfs, err);
    buf_release(&layer->exempt);
    mount_table_release(&layer->mounts);
    close(layer->root);
    return code;
}

enum err_code preview_build(struct installer *installer, const char *directory,
                            struct objects *objects, struct file_set *files, int *ret_fd,
                            struct err *err)
{
    int tmpfs = remount_detached(ANY_FOLDER, mount_tmpfs, files);
    if (tmpfs < 0)
        return err_set(err, ERR_DENIED,
                       "cannot mount a tmpfs for --check: have the command read "
                       "$CONCORDFS_CANDIDATE, and add --check-uses-candidate");
    enum err_code code = installer_vet(installer, files, err); /* it creates the directory */
    struct layer layer = {.objects = objects, .files = files};
    layer.directory = overlay_find_covered(directory, &layer.missing);
    if (!code)
        code = layer.directory
                   ? fill(&layer, tmpfs, installer, err)
                   : err_set_errno(err, errno, "cannot show \"%s\" to --check", directory);
    free(layer.directory);
    if (code)
        close(tmpfs);
    else
        *ret_fd = tmpfs;
    return code;
}
