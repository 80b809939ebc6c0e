#include "cluster/platform/client_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/platform/noted_mount.h"
#include "cluster/platform/textfile.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define NAME_SIZE_KEPT 200 /* a longer name is cut, and gets a hash */
#define ADOPTION_FILE "adopt"
#define NEVER_MOUNTED_FILE "never-mounted"
#define MOUNT_HEAD "concordfs client mount\nformat 1\n"
#define SYNC_HEAD "concordfs sync client\nformat 1\n"
#define DIRECTORY_FIELD "\ndirectory " /* the last one, since a path can have line breaks */

/* ---- the default ---- */

/* Different paths get different names: "/etc/my-app" becomes "etc-my%2dapp". */
static void escape(const char *path, struct buf *ret)
{
    /* The leading slash is skipped, unless it is the whole path. */
    for (const char *at = path + (path[0] == '/' && path[1]); *at; at++) {
        unsigned char byte = (unsigned char)*at;
        if (byte == '/')
            buf_append_u8(ret, '-');
        else if (byte <= ' ' || byte > '~' || strchr("-%\\\"',", byte))
            buf_append_format(ret, "%%%02x", byte);
        else
            buf_append_u8(ret, byte);
    }
}

char *client_folder_beside(const char *member_default, const char *mountpoint)
{
    struct buf name = {0};
    escape(mountpoint, &name);
    if (name.size > NAME_SIZE_KEPT) {
        name.size = NAME_SIZE_KEPT;
        buf_append_format(&name, "%016" PRIx64, hash_bytes(0, bytes_of_text(mountpoint)));
    }
    char *path =
        mem_xformat("%s-clients/%.*s", member_default, (int)name.size, (const char *)name.data);
    buf_release(&name);
    return path;
}

char *client_folder_default(const char *mountpoint)
{
    char *member = datadir_default();
    char *path = member ? client_folder_beside(member, mountpoint) : NULL;
    free(member);
    return path;
}

/* ---- opening ---- */

/* Returns true if a folder with this entry still counts as empty. A failed first start leaves such
 * files, also one that could not read its invitation. */
static bool is_harmless(const char *name)
{
    static const char *const names[] = {".",           "..",         "lock",
                                        "join-failed", "lost+found", (DATADIR_CLIENT_MARK ".new")};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

static enum err_code check_empty(const char *path, const char *kind, struct err *err)
{
    DIR *folder = opendir(path);
    enum err_code code = ERR_OK;
    if (!folder)
        return ERR_OK; /* datadir_lock creates it, or has the error */
    for (const struct dirent *entry; !code && (entry = readdir(folder));)
        if (!is_harmless(entry->d_name))
            code = err_set(
                err, ERR_INVALID, "\"%s\" %s: a %s needs an empty data folder of its own", path,
                datadir_may_have_identity(path) ? "belongs to a member" : "has other files", kind);
    closedir(folder);
    return code;
}

static char *format_mark(enum client_source source, const char *synced)
{
    const char *name = source == CLIENT_OF_ETCD ? "etcd" : "cluster";
    return synced ? mem_xformat(SYNC_HEAD "source %s" DIRECTORY_FIELD "%s\n", name, synced)
                  : mem_xformat(MOUNT_HEAD "source %s\n", name);
}

/* Returns the directory in the mark of a sync client, or NULL. The caller frees it. */
static char *parse_synced(struct bytes mark)
{
    char *text = bytes_to_text(mark), *synced = NULL;
    const char *field = strstr(text, DIRECTORY_FIELD "/");
    if (field && bytes_starts_with(mark, BYTES_LITERAL(SYNC_HEAD))) {
        field += strlen(DIRECTORY_FIELD);
        /* The last byte is the mark's final newline. */
        synced = bytes_to_text(bytes_of(field, strlen(field) - 1));
    }
    free(text);
    return synced;
}

char *client_folder_synced(const char *path)
{
    struct disk *disk = NULL;
    struct buf mark = {0};
    bool is_read = disk_posix_new(path, &disk, NULL) == ERR_OK &&
                   textfile_read(disk, DATADIR_CLIENT_MARK, &mark, NULL) == ERR_OK;
    char *synced = is_read ? parse_synced(buf_bytes(&mark)) : NULL;
    buf_release(&mark);
    disk_posix_free(disk);
    return synced;
}

bool client_folder_is_of_sync(const char *path)
{
    char *synced = client_folder_synced(path);
    bool is_of_sync = synced != NULL;
    free(synced);
    return is_of_sync;
}

static enum err_code write_mark(const struct datadir *dir, const char *mark, struct err *err)
{
    if (chmod(dir->anchor->route, S_IRWXU) != 0)
        return err_set_errno(err, errno, "cannot make \"%s\" private", dir->path);
    return textfile_write(dir->disk, DATADIR_CLIENT_MARK, bytes_of_text(mark), err);
}

/* Explains why mark is not the expected one: it has an unknown format, is that of a sync client
 * with another directory or of the other kind of client, or names the other kind of source. */
static enum err_code refuse_mark(const char *path, struct bytes mark, enum client_source source,
                                 const char *synced, struct err *err)
{
    char *owner = parse_synced(mark);
    enum err_code code = ERR_INVALID;
    if (!owner && !bytes_starts_with(mark, BYTES_LITERAL(MOUNT_HEAD)))
        code = err_set(err, ERR_OUTDATED,
                       "\"%s\" was written by a newer version of concordfs: use that version, or "
                       "name a new data folder with --data",
                       path);
    else if (owner && (!synced || strcmp(owner, synced) != 0))
        err_set(err, code,
                "\"%s\" belongs to the sync client of \"%s\": name another data folder with --data",
                path, owner);
    else if (!owner && synced)
        err_set(err, code, "\"%s\" belongs to a client mount: name another data folder with --data",
                path);
    else
        err_set(err, code, "\"%s\" has the copy of %s, or remove that folder", path,
                source == CLIENT_OF_ETCD ? "a concordfs cluster: leave out --endpoints"
                                         : "an etcd: repeat --endpoints and its options");
    free(owner);
    return code;
}

/* Writes the mark of a new folder, or compares the existing one. A client mount starts even if the
 * mark is damaged. A sync client does not, because it could not tell whether its record of
 * installed files belongs to this directory. */
static enum err_code check_mark(const struct datadir *dir, enum client_source source,
                                const char *synced, struct err *err)
{
    struct buf text = {0};
    char *mark = format_mark(source, synced);
    enum err_code code = textfile_read(dir->disk, DATADIR_CLIENT_MARK, &text, err);
    if (code == ERR_NOT_FOUND)
        code = write_mark(dir, mark, err);
    else if (code && synced)
        err_wrap(err, code, "cannot use \"%s\"; name a new data folder with --data", dir->path);
    else if (code || bytes_equal(buf_bytes(&text), bytes_of_text(mark)))
        code = ERR_OK;
    else
        code = refuse_mark(dir->path, buf_bytes(&text), source, synced, err);
    buf_release(&text);
    free(mark);
    return code;
}

enum err_code client_folder_open(struct datadir *dir, const char *path, enum client_source source,
                                 const char *synced, struct err *err)
{
    *dir = (struct datadir){.lock_fd = -1};
    enum err_code code = datadir_is_of_client(path)
                             ? ERR_OK
                             : check_empty(path, synced ? "sync client" : "client mount", err);
    if (!code)
        code = datadir_lock(dir, path, err);
    if (!code)
        code = check_mark(dir, source, synced, err);
    if (code)
        datadir_close(dir);
    return code;
}

enum err_code client_folder_check(const char *path, enum client_source source, const char *synced,
                                  struct err *err)
{
    if (!datadir_is_of_client(path))
        return check_empty(path, "sync client", err);
    struct disk *disk = NULL;
    struct buf text = {0};
    char *mark = format_mark(source, synced);
    enum err_code code = disk_posix_new(path, &disk, err);
    if (!code)
        code = textfile_read(disk, DATADIR_CLIENT_MARK, &text, err);
    if (!code && !bytes_equal(buf_bytes(&text), bytes_of_text(mark)))
        code = refuse_mark(path, buf_bytes(&text), source, synced, err);
    free(mark);
    buf_release(&text);
    disk_posix_free(disk);
    return code;
}

/* ---- adoption ---- */

/* The client never opens the file, so root may create it for another user. */
enum err_code client_folder_request_adoption(const char *path, struct err *err)
{
    char *file = mem_xformat("%s/" ADOPTION_FILE, path);
    int fd = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    bool exists = fd >= 0 ? fsync(fd) == 0 : errno == EEXIST;
    enum err_code code = exists ? ERR_OK : err_set_errno(err, errno, "cannot create \"%s\"", file);
    if (fd >= 0)
        close(fd);
    free(file);
    return code;
}

bool client_folder_wants_adoption(const struct datadir *dir)
{
    struct stat found;
    return fstatat(dir->anchor->fd, ADOPTION_FILE, &found, AT_SYMLINK_NOFOLLOW) == 0;
}

enum err_code client_folder_end_adoption(const struct datadir *dir, struct err *err)
{
    return textfile_remove(dir->disk, ADOPTION_FILE, err);
}

/* ---- the first mount ---- */

/* Every release notes its mounts, but not durably, and not on a full disk. So a copy without our
 * file counts as mounted too. A mounted folder lacks a copy if that is damaged. */
bool client_folder_begin_mount(const struct datadir *dir, bool has_copy)
{
    struct noted_mount note;
    if (noted_mount_read(dir->anchor->route, &note))
        return false;
    if (has_copy)
        return faccessat(dir->anchor->fd, NEVER_MOUNTED_FILE, F_OK, 0) == 0;
    /* If this fails, so does the copy. */
    (void)!textfile_write(dir->disk, NEVER_MOUNTED_FILE, BYTES_EMPTY, &(struct err){0});
    return true;
}

void client_folder_end_first_mount(const struct datadir *dir)
{
    /* If this fails, the note of the mount still counts. */
    (void)!textfile_remove(dir->disk, NEVER_MOUNTED_FILE, &(struct err){0});
}
