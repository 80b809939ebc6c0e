#include "cluster/command/backup/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cluster/command/cmd.h"
#include "proto/base/file_io.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/proc_self.h"

#define WRITE_BEHIND_BYTES (96 * KIB)
#define SYMLINKS_MAX 40 /* as in the kernel */

static enum err_code fail(const struct backup_file *file, int error, struct err *err)
{
    return err_set(err, error == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: \"%s\"", strerror(error),
                   file->name);
}

static char *folder_of(const char *path)
{
    char *copy = mem_xstrdup(path), *folder = mem_xstrdup(dirname(copy));
    free(copy);
    return folder;
}

/* ---- opening ---- */

/* Duplicates fd to a number above 2, so that no message can reach the backup if a standard stream
 * is closed. */
static int duplicate(int fd)
{
    return fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
}

static bool open_as(struct backup_file *file, const char *path, int flags)
{
    int fd = open(path, flags | O_NOCTTY | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    file->fd = duplicate(fd);
    close(fd);
    return file->fd >= 0;
}

static char *path_in_scratch(const struct backup_file *file)
{
    return mem_xformat("%s/backup", file->scratch.path);
}

static enum err_code create_unnamed(struct backup_file *file, struct err *err)
{
    if (proc_self_exists()) {
        if (open_as(file, file->folder, O_TMPFILE | O_RDWR)) {
            file->source = mem_xformat("/proc/self/fd/%d", file->fd);
            return ERR_OK;
        }
        /* These two mean that the filesystem or the kernel lacks O_TMPFILE. */
        if (errno != EOPNOTSUPP && errno != EISDIR)
            return fail(file, errno, err);
    }
    enum err_code code = scratch_open(&file->scratch, file->folder, err);
    if (code)
        return code;
    file->source = path_in_scratch(file);
    return open_as(file, file->source, O_RDWR | O_CREAT | O_EXCL) ? ERR_OK : fail(file, errno, err);
}

/* A filesystem such as exFAT ignores the mode of a new file without an error. */
static enum err_code check_private(const struct backup_file *file, struct err *err)
{
    struct stat status;
    if (fstat(file->fd, &status) != 0)
        return fail(file, errno, err);
    if (!(status.st_mode & (S_IRWXG | S_IRWXO)))
        return ERR_OK;
    return err_set(err, ERR_IO,
                   "the filesystem would give the backup mode %04o, which opens it to other users; "
                   "mount it with umask=077 (SMB: file_mode=0600), or save elsewhere: \"%s\"",
                   (unsigned)(status.st_mode & 0777), file->name);
}

enum err_code backup_file_create(struct backup_file *file, struct err *err)
{
    if (!file->folder)
        return ERR_OK;
    scratch_sweep(file->folder);
    enum err_code code = create_unnamed(file, err);
    return code ? code : check_private(file, err);
}

/* The rule of the kernel's fs.protected_symlinks: in a folder such as /tmp, another user must not
 * choose the file that is replaced. */
static bool may_follow(const struct stat *link, const char *folder)
{
    const mode_t shared = S_ISVTX | S_IWOTH;
    struct stat status;
    return link->st_uid == geteuid() ||
           (stat(folder, &status) == 0 &&
            ((status.st_mode & shared) != shared || status.st_uid == link->st_uid));
}

/* Follows target while it is a symbolic link, and sets folder. It stops at a link in /proc, which
 * stands for an open file and not for a path. Returns an errno. */
static int follow_links(struct backup_file *file, bool *ret_is_descriptor)
{
    for (int count = 0; count < SYMLINKS_MAX; count++) {
        char text[PATH_MAX];
        struct stat link;
        struct statfs filesystem;
        free(file->folder);
        file->folder = folder_of(file->target);
        if (lstat(file->target, &link) != 0)
            return errno == ENOENT ? 0 : errno;
        if (!S_ISLNK(link.st_mode))
            return 0;
        *ret_is_descriptor =
            statfs(file->folder, &filesystem) == 0 && filesystem.f_type == PROC_SUPER_MAGIC;
        if (*ret_is_descriptor)
            return 0;
        if (!may_follow(&link, file->folder))
            return EACCES;
        ssize_t size = readlink(file->target, text, sizeof text);
        if (size <= 0)
            return errno;
        free(file->target);
        file->target = text[0] == '/' ? mem_xformat("%.*s", (int)size, text)
                                      : mem_xformat("%s/%.*s", file->folder, (int)size, text);
    }
    return ELOOP;
}

/* A descriptor of this process is used as it is: a socket or another user's pipe cannot be opened
 * again. */
static void open_descriptor(struct backup_file *file)
{
    const char *path = file->target, *slash = strrchr(path, '/');
    struct stat status;
    long long fd;
    if (cmd_parse_number(slash ? slash + 1 : path, 0, INT_MAX, &fd) == ERR_OK &&
        stat(path, &status) == 0 && file_io_is_same((int)fd, &status))
        file->fd = duplicate((int)fd);
    else
        open_as(file, path, O_WRONLY);
}

static bool would_overwrite(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && !(fcntl(fd, F_GETFL) & O_APPEND) &&
           lseek(fd, 0, SEEK_CUR) < status.st_size;
}

enum err_code backup_file_open(struct backup_file *ret, const char *path, struct err *err)
{
    struct stat status;
    bool is_output = strcmp(path, "-") == 0, is_descriptor = false;
    *ret = (struct backup_file){.name = path, .fd = -1, .target = mem_xstrdup(path)};
    int error = is_output ? 0 : follow_links(ret, &is_descriptor);
    if (error)
        return fail(ret, error, err);
    if (is_output)
        ret->fd = duplicate(STDOUT_FILENO);
    else if (is_descriptor)
        open_descriptor(ret);
    else if (stat(ret->target, &status) != 0 || S_ISREG(status.st_mode))
        return ERR_OK;
    else
        open_as(ret, ret->target, O_WRONLY);
    if (ret->fd < 0 && errno == EISDIR)
        return err_set(err, ERR_IO, "Is a directory: \"%s\"; name a file, or add --keep N", path);
    if (ret->fd < 0)
        return fail(ret, errno, err);
    if (would_overwrite(ret->fd))
        return err_set(err, ERR_IO, "\"%s\" is an open file that is not empty; use its name", path);
    free(ret->folder);
    ret->folder = NULL;
    return ERR_OK;
}

void backup_file_init_in(struct backup_file *ret, const char *folder)
{
    *ret = (struct backup_file){.name = folder, .fd = -1, .folder = mem_xstrdup(folder)};
    for (size_t size = strlen(folder); size > 1 && folder[size - 1] == '/';)
        ret->folder[--size] = '\0';
}

bool backup_file_shares(const struct backup_file *file, int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && file_io_is_same(file->fd, &status);
}

bool backup_file_is_durable(const struct backup_file *file)
{
    struct stat status;
    return fstat(file->fd, &status) == 0 && (S_ISREG(status.st_mode) || S_ISBLK(status.st_mode));
}

/* ---- writing ---- */

enum err_code backup_file_write(struct backup_file *file, struct bytes bytes, struct err *err)
{
    file->unflushed += bytes.size;
    while (bytes.size) {
        ssize_t written = write(file->fd, bytes.data, bytes.size);
        if (written > 0)
            bytes = bytes_skip(bytes, (size_t)written);
        else if (written < 0 && errno == EAGAIN) /* an inherited descriptor may be non-blocking */
            (void)poll(&(struct pollfd){.fd = file->fd, .events = POLLOUT}, 1, -1);
        else if (written == 0 || errno != EINTR)
            return fail(file, written ? errno : ENOSPC, err);
    }
    /* Start the writeback early, so that the disk works during the download, and a member's log on
     * the same disk does not wait behind one large flush. This call does not wait, so errors are
     * left to fsync. */
    if (file->unflushed >= WRITE_BEHIND_BYTES) {
        (void)sync_file_range(file->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        file->unflushed = 0;
    }
    return ERR_OK;
}

bool backup_file_rewind(struct backup_file *file)
{
    return file->source && ftruncate(file->fd, 0) == 0 && lseek(file->fd, 0, SEEK_SET) == 0;
}

/* EINVAL: pipes and some filesystems cannot be synced. */
static int sync_and_close(int fd)
{
    if (fd < 0)
        return errno;
    int error = fsync(fd) == 0 || errno == EINVAL ? 0 : errno;
    return close(fd) == 0 || error ? error : errno;
}

/* Network filesystems report some errors only when a descriptor is closed. */
enum err_code backup_file_sync(struct backup_file *file, struct err *err)
{
    int error = sync_and_close(duplicate(file->fd));
    (void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_DONTNEED);
    return error ? fail(file, error, err) : ERR_OK;
}

enum err_code backup_file_read(const struct backup_file *file, FILE **ret, struct err *err)
{
    CHECK(file->source);
    *ret = fopen(file->source, "re");
    return *ret ? ERR_OK : fail(file, errno, err);
}

/* ---- the end ---- */

static int sync_folder(const struct backup_file *file)
{
    return sync_and_close(open(file->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

/* A link leaves the old name in place, but not every filesystem has links. Returns an errno. */
static int link_or_move(const char *from, const char *to)
{
    struct stat status;
    if (link(from, to) == 0)
        return 0;
    if (lstat(to, &status) == 0)
        return EEXIST;
    return errno == ENOENT && rename(from, to) == 0 ? 0 : errno;
}

enum err_code backup_file_keep_old(const struct backup_file *file, char **ret, struct err *err)
{
    char *path = NULL;
    int error = EEXIST;
    for (unsigned number = 1; error == EEXIST; number++) {
        free(path);
        path = mem_xformat("%s.kept-%u", file->target, number);
        error = link_or_move(file->target, path);
    }
    if (!error)
        error = sync_folder(file);
    if (error) {
        free(path);
        return err_wrap(err, fail(file, error, err), "keep the old file under a longer name");
    }
    *ret = path;
    return ERR_OK;
}

static bool link_as(const struct backup_file *file, const char *path)
{
    return linkat(AT_FDCWD, file->source, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0;
}

/* Gives the new file the name target. A file from O_TMPFILE can only be linked, and a link cannot
 * replace an existing file. In that case it is linked into a scratch folder, and renamed. */
static enum err_code set_name(struct backup_file *file, struct err *err)
{
    if (file->scratch.path)
        return rename(file->source, file->target) == 0 ? ERR_OK : fail(file, errno, err);
    if (link_as(file, file->target))
        return ERR_OK;
    if (errno != EEXIST)
        return fail(file, errno, err);
    enum err_code code = scratch_open(&file->scratch, file->folder, err);
    if (code)
        return code;
    char *source = path_in_scratch(file);
    if (!link_as(file, source) || rename(source, file->target) != 0)
        code = fail(file, errno, err);
    free(source);
    return code;
}

enum err_code backup_file_commit(struct backup_file *file, struct err *err)
{
    if (!file->folder)
        return ERR_OK;
    CHECK(file->target);
    enum err_code code = set_name(file, err);
    if (code)
        return code;
    int error = sync_and_close(duplicate(file->fd)); /* naming has changed the file's link count */
    if (!error)
        error = sync_folder(file);
    return error ? fail(file, error, err) : ERR_OK;
}

void backup_file_close(struct backup_file *file)
{
    if (file->fd >= 0)
        close(file->fd);
    scratch_close(&file->scratch);
    free(file->folder);
    free(file->target);
    free(file->source);
}
