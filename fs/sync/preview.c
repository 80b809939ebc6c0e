/* The layer is a tmpfs, since the data folder's filesystem may not hold overlayfs's whiteouts. A
 * merged folder shows the attributes of its top layer, so each parent gets those of the real one.
 */
#include "fs/sync/preview.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/kernel/remount.h"
#include "fs/sync/work_folder.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define ANY_FOLDER "/proc" /* where the tmpfs is until it is detached */
#define ACL_SIZE_MAX (64 * KIB)

struct layer {
    int root;
    const char *directory;
    struct objects *objects;
};

static enum err_code fail(const struct layer *layer, const char *path, struct err *err)
{
    return err_set_errno(err, errno, "cannot show \"%s/%s\" to --check", layer->directory, path);
}

/* They matter to a check that changes its user. Not every kernel's tmpfs has them. */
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
    mode_t inherited = change->entry ? created.st_mode & S_ISGID : 0;
    return fchmodat(layer->root, change->path, (change->mode & ~(mode_t)S_IFMT) | inherited, 0) ==
           0;
}

static bool copy_attributes(const struct layer *layer, const char *folder)
{
    struct stat real;
    char *path = mem_xformat("%s/%s", layer->directory, folder);
    bool exists = lstat(path, &real) == 0;
    free(path);
    if (!exists)
        return false;
    const struct installer_change change = {
        .path = folder, .mode = real.st_mode, .uid = real.st_uid, .gid = real.st_gid};
    return set_attributes(layer, &change, FILE_FOLDER);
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
        else if (mkdirat(layer->root, parent, S_IRWXU) != 0 || !copy_attributes(layer, parent))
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
    errno = add_parents(layer, change->path);
    if (errno)
        return errno == ENOTDIR && !change->entry ? ERR_OK : fail(layer, change->path, err);
    if (!change->entry) {
        bool has_whiteout = mknodat(layer->root, change->path, S_IFCHR, 0) == 0;
        return has_whiteout ? ERR_OK : fail(layer, change->path, err);
    }
    enum err_code code = work_folder_add(layer->root, change->entry, layer->objects, err);
    if (!code && !set_attributes(layer, change, change->entry->kind))
        code = fail(layer, change->path, err);
    return code;
}

static int mount_tmpfs(void *context)
{
    (void)context;
    return mount("tmpfs", ANY_FOLDER, "tmpfs", MS_NOSUID | MS_NODEV, NULL);
}

enum err_code preview_build(struct installer *installer, const char *directory,
                            struct objects *objects, struct file_set *files, int *ret_fd,
                            struct err *err)
{
    struct layer layer = {remount_detached(ANY_FOLDER, mount_tmpfs, NULL), directory, objects};
    if (layer.root < 0)
        return err_set(err, ERR_DENIED,
                       "cannot mount a tmpfs for --check: have the command read "
                       "$CONCORDFS_CANDIDATE, and add --check-uses-candidate");
    enum err_code code = installer_vet(installer, files, err); /* it creates the directory */
    if (!code && !copy_attributes(&layer, "."))
        code = fail(&layer, "", err);
    if (!code)
        code = installer_preview(installer, files, add_change, &layer, err);
    if (code)
        close(layer.root);
    else
        *ret_fd = layer.root;
    return code;
}
