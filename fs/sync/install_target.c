#include "fs/sync/install_target.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>

#include "fs/sync/flusher.h"
#include "fs/sync/folder_visit.h"
#include "fs/sync/objects.h"
#include "proto/base/hash.h"
#include "proto/base/libc.h"

#ifndef STATX_ATTR_MOUNT_ROOT
#define STATX_ATTR_MOUNT_ROOT 0x2000
#endif

#define FOLDER_FLAGS (O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define TIMESTAMP_STEP_MAX_S 2

bool file_version_has_content(const struct file_version *version)
{
    return version->kind == TARGET_REGULAR || version->kind == TARGET_LINK;
}

bool file_version_same_content(const struct file_version *left, const struct file_version *right)
{
    return left->kind == right->kind &&
           (!file_version_has_content(left) || file_digest_equal(&left->digest, &right->digest));
}

struct bytes target_path_parent(struct bytes path)
{
    const uint8_t *slash = memrchr(path.data, '/', path.size);
    return bytes_of(path.data, slash ? (size_t)(slash - path.data) : 0);
}

const char *target_path_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

/* ---- folders ---- */

static int create_root(const char *directory)
{
    if (mkdir(directory, 0755) != 0)
        return errno == EEXIST ? 0 : errno;
    int fd = open(directory, O_RDONLY | FOLDER_FLAGS);
    if (fd < 0)
        return errno;
    int error = fchmod(fd, 0755) != 0 ? errno : flusher_add_folder(NULL, fd, ".");
    if (!error)
        error = flusher_add_folder(NULL, fd, "..");
    close(fd);
    return error;
}

/* Device numbers change with a reboot, and inode numbers are reused at once. */
static int identify(int fd, uint64_t *ret_id)
{
    struct stat about;
    struct statvfs filesystem;
    struct statx birth;
    if (fstat(fd, &about) != 0 || fstatvfs(fd, &filesystem) != 0)
        return errno;
    uint64_t facts[4] = {about.st_ino, filesystem.f_fsid};
    if (statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &birth) == 0 && (birth.stx_mask & STATX_BTIME)) {
        facts[2] = (uint64_t)birth.stx_btime.tv_sec;
        facts[3] = birth.stx_btime.tv_nsec;
    }
    *ret_id = hash_bytes(0, bytes_of(facts, sizeof facts));
    return 0;
}

int target_open(struct target *target, const char *directory, uint64_t token, uint64_t *ret_id)
{
    const int flags = O_PATH | O_DIRECTORY | O_CLOEXEC;
    *target = (struct target){.directory = directory, .folder.fd = -1, .hidden.fd = -1};
    snprintf(target->hidden_name, sizeof target->hidden_name, FILE_RESERVED_PREFIX "-%016" PRIx64,
             token);
    target->root = open(directory, flags);
    if (target->root < 0 && errno == ENOENT) {
        int error = create_root(directory);
        if (error)
            return error;
        target->root = open(directory, flags);
    }
    return target->root < 0 ? errno : identify(target->root, ret_id);
}

static void close_folder(struct open_folder *folder)
{
    if (folder->fd >= 0)
        close(folder->fd);
    folder->fd = -1;
    buf_release(&folder->path);
}

void target_close(struct target *target)
{
    close_folder(&target->folder);
    close_folder(&target->hidden);
    if (target->root >= 0)
        close(target->root);
    target->root = -1;
}

static bool is_open(const struct open_folder *folder, struct bytes path)
{
    return folder->fd >= 0 && bytes_equal(buf_bytes(&folder->path), path);
}

static int walk(int root, struct bytes path, struct open_folder *folder)
{
    char *names = bytes_to_text(path.size ? path : BYTES_LITERAL("."));
    int error = 0;
    close_folder(folder);
    for (char *rest = names; rest && !error;) {
        int fd =
            openat(folder->fd < 0 ? root : folder->fd, strsep(&rest, "/"), O_PATH | FOLDER_FLAGS);
        error = fd < 0 ? errno : 0;
        close_folder(folder);
        folder->fd = fd;
    }
    buf_assign(&folder->path, path);
    free(names);
    return error == ENOTDIR || error == ELOOP ? ENOENT : error;
}

int target_folder(struct target *target, struct bytes path, int *ret_fd)
{
    int error = is_open(&target->folder, path) ? 0 : walk(target->root, path, &target->folder);
    *ret_fd = target->folder.fd;
    return error;
}

int target_parent(struct target *target, const char *path, int *ret_fd)
{
    return target_folder(target, target_path_parent(bytes_of_text(path)), ret_fd);
}

/* In a sticky folder, another user cannot replace the targets, but could prepare the hidden folder
 * and replace what is staged. Elsewhere the owner is not compared, since NFS and SMB may map it. */
static bool is_trusted(int parent, int hidden)
{
    struct stat outer, inner;
    if (fstat(parent, &outer) != 0 || fstat(hidden, &inner) != 0)
        return false;
    return !(outer.st_mode & S_ISVTX) || inner.st_uid == geteuid();
}

static int open_hidden(struct target *target, struct bytes folder)
{
    int parent, error = target_folder(target, folder, &parent);
    if (error)
        return error;
    close_folder(&target->hidden);
    buf_assign(&target->hidden.path, folder);
    int fd = openat(parent, target->hidden_name, O_PATH | FOLDER_FLAGS);
    if (fd < 0 && errno == ENOENT && mkdirat(parent, target->hidden_name, 0700) == 0)
        fd = openat(parent, target->hidden_name, O_PATH | FOLDER_FLAGS);
    if (fd >= 0 && !is_trusted(parent, fd)) {
        close(fd);
        return ESTALE;
    }
    target->hidden.fd = fd;
    return fd < 0 ? errno : 0;
}

int target_hidden(struct target *target, struct bytes folder, int *ret_fd)
{
    int error = is_open(&target->hidden, folder) ? 0 : open_hidden(target, folder);
    *ret_fd = target->hidden.fd;
    return error;
}

/* Another user may have given the hidden name to a folder with foreign files. */
static int remove_reserved(void *context, int folder, const char *name)
{
    (void)context;
    if (!bytes_starts_with(bytes_of_text(name), BYTES_LITERAL(FILE_RESERVED_PREFIX)) ||
        unlinkat(folder, name, 0) == 0)
        return 0;
    return errno == EISDIR && unlinkat(folder, name, AT_REMOVEDIR) == 0 ? 0 : errno;
}

int target_remove_hidden(struct target *target, struct bytes folder)
{
    close_folder(&target->hidden);
    int parent, error = target_folder(target, folder, &parent);
    if (!error)
        error = folder_visit(parent, target->hidden_name, remove_reserved, NULL);
    if (!error && unlinkat(parent, target->hidden_name, AT_REMOVEDIR) != 0)
        error = errno;
    bool is_foreign = error == ENOTDIR || error == ELOOP || error == ENOTEMPTY;
    return error == ENOENT || is_foreign ? 0 : error;
}

/* ---- files ---- */

static struct file_version version_of(mode_t mode)
{
    switch (mode & S_IFMT) {
    case S_IFREG:
        return (struct file_version){.kind = TARGET_REGULAR, .mode = mode & 07777};
    case S_IFLNK:
        return (struct file_version){.kind = TARGET_LINK, .mode = 0777};
    case S_IFDIR:
        return (struct file_version){.kind = TARGET_FOLDER, .mode = mode & 0777};
    default:
        return (struct file_version){.kind = TARGET_SPECIAL};
    }
}

int target_stat(struct target *target, const char *path, struct target_file *ret)
{
    const char *name = target_path_name(path);
    struct stat about;
    struct statx more;
    *ret = (struct target_file){0};
    int parent, error = target_parent(target, path, &parent);
    if (error)
        return error == ENOENT ? 0 : error;
    if (fstatat(parent, name, &about, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT ? 0 : errno;
    int64_t facts[] = {(int64_t)about.st_ino, about.st_size,        about.st_mtim.tv_sec,
                       about.st_mtim.tv_nsec, about.st_ctim.tv_sec, about.st_ctim.tv_nsec};
    ret->version = version_of(about.st_mode);
    ret->uid = about.st_uid;
    ret->gid = about.st_gid;
    ret->stamp = hash_bytes(0, bytes_of(facts, sizeof facts)) | 1;
    ret->is_recent = about.st_ctim.tv_sec >= time(NULL) - TIMESTAMP_STEP_MAX_S;
    /* On older kernels, only the rename finds these. */
    if (statx(parent, name, AT_SYMLINK_NOFOLLOW, 0, &more) == 0) {
        ret->is_mount_point = more.stx_attributes & STATX_ATTR_MOUNT_ROOT;
        ret->is_immutable = more.stx_attributes & (STATX_ATTR_IMMUTABLE | STATX_ATTR_APPEND);
    }
    return 0;
}

int target_open_file(struct target *target, const char *path, int flags, int *ret_fd)
{
    struct stat about;
    *ret_fd = -1;
    int parent, error = target_parent(target, path, &parent);
    if (error)
        return error;
    int fd = openat(parent, target_path_name(path),
                    flags | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0)
        return errno == ELOOP || errno == ENOTDIR ? ESTALE : errno;
    if (!(flags & O_DIRECTORY) && (fstat(fd, &about) != 0 || !S_ISREG(about.st_mode))) {
        close(fd);
        return ESTALE;
    }
    *ret_fd = fd;
    return 0;
}

int target_read_link(struct target *target, const char *path, struct buf *ret)
{
    char text[PATH_MAX];
    int parent, error = target_parent(target, path, &parent);
    if (error)
        return error;
    ssize_t size = readlinkat(parent, target_path_name(path), text, sizeof text);
    if (size < 0)
        return errno == EINVAL ? ESTALE : errno;
    buf_append(ret, bytes_of(text, (size_t)size));
    return 0;
}

int target_digest(struct target *target, const char *path, struct target_file *file)
{
    int fd, error = 0;
    if (file->version.kind == TARGET_LINK) {
        struct buf text = {0};
        error = target_read_link(target, path, &text);
        file->version.digest = file_digest_of(buf_bytes(&text));
        buf_release(&text);
    } else if (file->version.kind == TARGET_REGULAR) {
        error = target_open_file(target, path, O_RDONLY, &fd);
        if (error)
            return error;
        error = file_digest_read(fd, &file->version.digest);
        close(fd);
    }
    return error;
}

enum err_code target_error(const struct target *target, int error, const char *verb,
                           const char *path, struct err *err)
{
    switch (error) {
    case 0:
        return ERR_OK;
    case ESTALE:
    case EEXIST:
    case ENOENT:
        return err_set(err, ERR_CONFLICT,
                       "cannot %s \"%s/%s\": another program has just changed it", verb,
                       target->directory, path);
    case EACCES:
    case EPERM:
    case EROFS:
        return err_set(err, ERR_DENIED,
                       "cannot %s \"%s/%s\": %s; user %u needs access to it and to its folder",
                       verb, target->directory, path, strerror(error), (unsigned)geteuid());
    default:
        return err_set_errno(err, error, "cannot %s \"%s/%s\"", verb, target->directory, path);
    }
}
