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
#include "fs/sync/trusted_path.h"
#include "proto/base/hash.h"
#include "proto/base/libc.h"
#include "proto/base/limits.h"

#ifndef STATX_ATTR_MOUNT_ROOT
#define STATX_ATTR_MOUNT_ROOT 0x2000
#endif

#define FOLDER_FLAGS (O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define TIMESTAMP_STEP_MAX_S 2 /* the coarsest resolution of file times, as on FAT */
#define FINE_STEP_MAX_MS 50    /* the coarsest resolution of times with fractions of a second */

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

static int refuse_entry(void *context, int folder, const char *name)
{
    (void)context, (void)folder, (void)name;
    return ENOTEMPTY;
}

bool target_is_empty(const struct target *target)
{
    return folder_visit(target->root, ".", refuse_entry, NULL) == 0;
}

/* Creates and opens the missing directory. Its mode is set explicitly, because the umask of the
 * daemon is 077. */
static int create_root(struct target *target, const struct trusted_path *path, bool has_existed)
{
    const char *name = target_path_name(path->resolved);
    bool is_created = mkdirat(path->fd, name, TARGET_ROOT_MODE) == 0;
    if (!is_created && errno != EEXIST)
        return errno;
    int fd = target->root = openat(path->fd, name, O_RDONLY | FOLDER_FLAGS);
    if (fd < 0)
        return errno;
    /* Only a folder that this call has made is changed. At an exposed path, a stranger may have
     * swapped it for another one since mkdirat, and mode 0755 could reveal the files in the other
     * folder. */
    if (!is_created || (path->is_exposed && !target_is_empty(target)))
        return 0;
    /* At the first creation, the directory inherits ACLs like any new folder. If it has vanished
     * later, a stranger may have arranged that, to pass on a default ACL that opens private
     * files. */
    int error = path->is_exposed && has_existed ? attributes_set_acl(fd, BYTES_EMPTY) : 0;
    if (!error)
        error = fchmod(fd, TARGET_ROOT_MODE) != 0 ? errno : flusher_add_folder(NULL, fd, ".");
    /* Without a flusher, a folder is flushed at once. The flush of the parent makes the new name
     * durable. */
    return error ? error : flusher_add_folder(NULL, fd, "..");
}

static int create_stand_in(struct target *target, const struct trusted_path *path,
                           const char *scratch)
{
    if (faccessat(path->fd, ".", W_OK | X_OK, AT_EACCESS) != 0 &&
        (errno == EROFS || errno == EACCES))
        return errno;
    char *name = mem_xformat("%s/stand-in", scratch);
    if (mkdir(name, S_IRWXU) == 0 || errno == EEXIST)
        target->root = open(name, O_RDONLY | FOLDER_FLAGS);
    int error = target->root < 0 || fchmod(target->root, TARGET_ROOT_MODE) != 0 ? errno : 0;
    free(name);
    target->is_missing = true;
    target->owner = (struct file_owner){geteuid(), attributes_default_group(path->fd)};
    return error;
}

/* Computes target.id. It uses the filesystem's id, because device numbers change with a reboot, and
 * the time of birth, because inode numbers are reused at once. */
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

void target_renew_id(struct target *target)
{
    (void)identify(target->root, &target->id);
}

/* scratch is NULL unless this is a dry run. */
static enum err_code open_root(struct target *target, const char *directory, bool has_existed,
                               const char *scratch, struct err *err)
{
    struct trusted_path path;
    *target = (struct target){.directory = directory, .root = -1, .folder.fd = -1, .hidden.fd = -1};
    enum err_code code = trusted_path_open(directory, &path, err);
    int error = 0;
    if (!code && path.is_missing)
        error = scratch ? create_stand_in(target, &path, scratch)
                        : create_root(target, &path, has_existed);
    if (!code && !path.is_missing) {
        target->root = path.fd;
        path.fd = -1;
    }
    target->is_exposed = path.is_exposed;
    trusted_path_release(&path);
    if (!code && !error)
        error = identify(target->root, &target->id);
    return error ? err_set_errno(err, error, "cannot open or create the folder \"%s\"", directory)
                 : code;
}

enum err_code target_open(struct target *target, const char *directory, uint64_t token,
                          bool has_existed, struct err *err)
{
    enum err_code code = open_root(target, directory, has_existed, NULL, err);
    snprintf(target->hidden_name, sizeof target->hidden_name, FILE_RESERVED_PREFIX "-%016" PRIx64,
             token);
    return code;
}

enum err_code target_open_dry(struct target *target, const char *directory, const char *scratch,
                              struct err *err)
{
    return open_root(target, directory, false, scratch, err);
}

struct known_folder {
    struct hash_link by_path;
    uint64_t identity;
    char path[];
};

static struct known_folder *find_known(const struct target *target, struct bytes path)
{
    HASH_TABLE_FOR_HASH(link, &target->known_folders, hash_bytes(0, path)) {
        struct known_folder *known = container_of(link, struct known_folder, by_path);
        if (bytes_equal(bytes_of_text(known->path), path))
            return known;
    }
    return NULL;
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
    HASH_TABLE_FOR_EACH(link, &target->known_folders)
        free(container_of(link, struct known_folder, by_path));
    hash_table_release(&target->known_folders);
}

static bool is_open(const struct open_folder *folder, struct bytes path)
{
    return folder->fd >= 0 && bytes_equal(buf_bytes(&folder->path), path);
}

/* Opens path below root into folder, one name at a time, so that no link is followed. */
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

void target_expect_folder(struct target *target, const char *path, uint64_t identity)
{
    struct bytes name = bytes_of_text(path);
    struct known_folder *known = find_known(target, name);
    if (!known) {
        known = mem_xzalloc(sizeof *known + name.size + 1);
        memcpy(known->path, path, name.size + 1);
        hash_table_insert(&target->known_folders, &known->by_path, hash_bytes(0, name));
    }
    known->identity = identity;
    if (is_open(&target->folder, name))
        close_folder(&target->folder);
}

static int open_folder(struct target *target, struct bytes path)
{
    const struct known_folder *known = find_known(target, path);
    int error = walk(target->root, path, &target->folder);
    if (!error && known)
        error = attributes_verify(target->folder.fd, known->identity);
    if (error)
        close_folder(&target->folder);
    return error;
}

int target_folder(struct target *target, struct bytes path, int *ret_fd)
{
    int error = is_open(&target->folder, path) ? 0 : open_folder(target, path);
    *ret_fd = target->folder.fd;
    return error;
}

int target_parent(struct target *target, const char *path, int *ret_fd)
{
    return target_folder(target, target_path_parent(bytes_of_text(path)), ret_fd);
}

static bool is_private(const struct stat *about)
{
    return about->st_uid == geteuid() && !(about->st_mode & (S_IRWXG | S_IRWXO));
}

/* Returns true if only this user can access the hidden folder. Another user could have prepared the
 * folder, in order to read or replace what is staged. NFS, SMB and FAT may show another owner or
 * mode even for this user's folder. They then do so for a new file too, which a probe file
 * reveals. */
static bool is_trusted(int hidden)
{
    static const char name[] = FILE_RESERVED_PREFIX "-probe";
    struct stat folder, probe;
    if (fstat(hidden, &folder) != 0)
        return false;
    if (is_private(&folder))
        return true;
    int fd = openat(hidden, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    bool is_mapped = fstat(fd, &probe) == 0 && !is_private(&probe) && probe.st_uid == folder.st_uid;
    close(fd);
    return unlinkat(hidden, name, 0) == 0 && is_mapped;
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
    if (fd >= 0 && !is_trusted(fd)) {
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

/* Published modes are within 0777. A file keeps its set-ID and sticky bits here, so that setting
 * one counts as a local edit. A folder does not, because it may inherit the set-group-ID bit of its
 * parent (attributes_set), which is no edit. */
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

static bool is_recent(const struct stat *about)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (!about->st_ctim.tv_nsec || !about->st_mtim.tv_nsec)
        return about->st_ctim.tv_sec >= now.tv_sec - TIMESTAMP_STEP_MAX_S;
    int64_t limit_ns = now.tv_sec * NS_PER_S + now.tv_nsec - FINE_STEP_MAX_MS * NS_PER_MS;
    return about->st_ctim.tv_sec > now.tv_sec ||
           about->st_ctim.tv_sec * NS_PER_S + about->st_ctim.tv_nsec >= limit_ns;
}

int target_stat_basic(struct target *target, const char *path, struct target_file *ret)
{
    struct stat about;
    *ret = (struct target_file){0};
    int parent, error = target_parent(target, path, &parent);
    if (error)
        return error == ENOENT ? 0 : error;
    if (fstatat(parent, target_path_name(path), &about, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT ? 0 : errno;
    int64_t facts[] = {(int64_t)about.st_ino, about.st_size,        about.st_mtim.tv_sec,
                       about.st_mtim.tv_nsec, about.st_ctim.tv_sec, about.st_ctim.tv_nsec};
    ret->version = version_of(about.st_mode);
    ret->uid = about.st_uid;
    ret->gid = about.st_gid;
    ret->device = about.st_dev;
    ret->inode = about.st_ino;
    ret->size = (uint64_t)about.st_size;
    /* The lowest bit is set, because a stamp of 0 means that there is none. */
    ret->stamp = hash_bytes(0, bytes_of(facts, sizeof facts)) | 1;
    ret->is_recent = is_recent(&about);
    return 0;
}

int target_stat(struct target *target, const char *path, struct target_file *ret)
{
    struct statx more;
    int error = target_stat_basic(target, path, ret);
    if (error || ret->version.kind == TARGET_ABSENT)
        return error;
    /* Older kernels do not report these attributes, and then only a failing rename reveals them.
     * target_stat_basic has left the parent open. */
    if (statx(target->folder.fd, target_path_name(path), AT_SYMLINK_NOFOLLOW, 0, &more) == 0) {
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

int target_read_access(struct target *target, const char *path, const struct target_file *file,
                       struct file_access *ret)
{
    struct stat about;
    int flags = file->version.kind == TARGET_REGULAR ? O_RDONLY | O_NONBLOCK | O_NOCTTY : O_PATH;
    int parent, error = target_parent(target, path, &parent);
    if (error)
        return error;
    if (file->version.kind == TARGET_FOLDER)
        flags |= O_DIRECTORY;
    int fd = openat(parent, target_path_name(path), flags | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno == ELOOP || errno == ENOTDIR ? ESTALE : errno;
    bool is_unchanged = fstat(fd, &about) == 0 && about.st_uid == file->uid &&
                        version_of(about.st_mode).kind == file->version.kind &&
                        version_of(about.st_mode).mode == file->version.mode;
    error = is_unchanged ? attributes_read(fd, ret) : ESTALE;
    close(fd);
    if (!error && file->version.kind == TARGET_FOLDER)
        target_expect_folder(target, path, ret->identity);
    return error;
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

bool target_has_content(struct target *target, const char *path, const struct file_version *version)
{
    struct target_file found;
    return target_stat(target, path, &found) == 0 && target_digest(target, path, &found) == 0 &&
           file_version_same_content(&found.version, version);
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
                       target_name_prefix(target->directory), path);
    case EACCES:
    case EPERM:
    case EROFS:
        return err_set(err, ERR_DENIED,
                       "cannot %s \"%s/%s\": %s; user %u needs access to it and to its folder",
                       verb, target_name_prefix(target->directory), path, strerror(error),
                       (unsigned)geteuid());
    default:
        return err_set_errno(err, error, "cannot %s \"%s/%s\"", verb,
                             target_name_prefix(target->directory), path);
    }
}
