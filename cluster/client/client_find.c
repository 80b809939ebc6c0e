/* Finding the member that a command talks to: from a folder, a mount, or nothing at all. */
#include "cluster/client/client.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cluster/platform/client_folder.h"
#include "cluster/platform/configured.h"
#include "cluster/platform/path.h"
#include "cluster/platform/running_syncs.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

#define STATUS_TEXT_MAX 65536

static enum err_code read_file(const char *path, struct buf *ret, struct err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_set(err, ERR_IO, "cannot open \"%s\": %s", path, strerror(errno));
    for (;;) {
        buf_reserve(ret, 4096);
        ssize_t got = read(fd, ret->data + ret->size, 4096);
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0 || ret->size + (size_t)got > STATUS_TEXT_MAX) {
            int saved = errno;
            close(fd);
            return got < 0 ? err_set(err, ERR_IO, "cannot read \"%s\": %s", path, strerror(saved))
                           : ERR_OK;
        }
        ret->size += (size_t)got;
    }
}

/* ---- the members that the host is configured to start ---- */

static bool has_file(const char *folder, const char *name)
{
    struct stat stat_result;
    char *path = mem_xformat("%s/%s", folder, name);
    bool found = lstat(path, &stat_result) == 0;
    free(path);
    return found;
}

static bool has_member(const char *folder) { return has_file(folder, "identity") || has_file(folder, "joining"); }

static bool has_daemon_data(const char *folder) { return has_member(folder) || datadir_is_of_client(folder); }

/* Finds the only configured member that has data, among those for mountpoint unless that is NULL. Errors: NOT_FOUND;
 * INVALID there are several. */
static enum err_code find_configured(const char *mountpoint, char **ret_folder, struct err *err)
{
    struct configured configured;
    struct buf folders = {0};
    const char *first = NULL;
    enum err_code code = ERR_NOT_FOUND;
    configured_read(&configured);
    for (size_t i = 0; i < configured.count; i++) {
        const struct configured_member *member = &configured.members[i];
        if (mountpoint && !(member->mountpoint && path_is_same(member->mountpoint, mountpoint)))
            continue;
        if (!(mountpoint ? has_daemon_data : has_member)(member->data) || (first && path_is_same(first, member->data)))
            continue;
        buf_append_format(&folders, "%s\"%s\"", first ? ", " : "", member->data);
        code = first ? ERR_INVALID : ERR_OK;
        first = first ? first : member->data;
    }
    if (code == ERR_OK)
        *ret_folder = mem_xstrdup(first);
    if (code == ERR_INVALID)
        err_set(err, code, "this host has several members; name one with --data: %.*s",
                (int)folders.size, (const char *)folders.data);
    buf_release(&folders);
    configured_release(&configured);
    return code;
}

/* Finds the only running sync client of directory. Errors as find_configured. */
static enum err_code find_sync(const char *directory, char **ret_folder, struct err *err)
{
    struct running_syncs running;
    const char *first = NULL;
    enum err_code code = ERR_NOT_FOUND;
    running_syncs_read(&running);
    for (size_t i = 0; i < running.count && code != ERR_INVALID; i++) {
        const struct running_sync *client = &running.clients[i];
        if (!path_is_same(client->directory, directory))
            continue;
        code = first
                   ? err_set(
                         err, ERR_INVALID,
                         "this host has several sync clients; name one with --data: \"%s\", \"%s\"",
                         first, client->data_path)
                   : ERR_OK;
        first = client->data_path;
    }
    if (code == ERR_OK)
        *ret_folder = mem_xstrdup(first);
    running_syncs_release(&running);
    return code;
}

/* Finds the data of a mount point that no daemon serves. Errors as find_configured. */
static enum err_code find_unserved(const char *mountpoint, char **ret_folder, struct err *err)
{
    enum err_code code = find_configured(mountpoint, ret_folder, err);
    char *real = code == ERR_NOT_FOUND ? path_resolve(mountpoint) : NULL;
    char *own = real ? client_folder_default(real) : NULL;
    free(real);
    if (!own || !datadir_is_of_client(own)) {
        free(own);
        return code;
    }
    *ret_folder = own;
    return ERR_OK;
}

/* Finds the only configured member, if it runs. */
static enum err_code find_running(char **ret_folder, struct err *err)
{
    char *folder = NULL;
    enum err_code code = find_configured(NULL, &folder, err);
    if (code == ERR_NOT_FOUND)
        return err_set_cause(err, ERR_NO_LEADER, ERR_CAUSE_NO_MEMBER_FOUND,
                             "no member runs here; start one, or name its folder or mount with --data%s",
                       geteuid() == 0 ? "" : ", or use the system's members as root");
    if (code == ERR_OK && !has_file(folder, "sock"))
        code = err_set(err, ERR_NO_LEADER, "no member runs here; the one on \"%s\" is stopped", folder);
    if (code == ERR_OK)
        *ret_folder = folder;
    else
        free(folder);
    return code;
}

/* ---- from a place to a data folder ---- */

static bool is_dead(const char *path)
{
    struct statfs filesystem;   /* unlike stat, never answered from the kernel's cache */
    return statfs(path, &filesystem) < 0 && (errno == ENOTCONN || errno == ECONNABORTED);
}

/* Finds the member of a mount whose daemon has ended. */
static enum err_code folder_of_dead_mount(const char *place, char **ret_folder, struct err *err)
{
    enum err_code code = find_unserved(place, ret_folder, err);
    if (code != ERR_NOT_FOUND)
        return code;
    return err_set(err, ERR_IO, "the daemon of the mount at \"%s\" is gone; for the reason, see the file \"log\" in its data "
                   "folder, or the journal; commands need that folder as --data", place);
}

/* The socket is not known yet, so the file .fs/status is the only source. */
static bool has_line(struct bytes status, enum status_key key, const char *value)
{
    return bytes_equal(status_find(status, status_table[key].name), bytes_of_text(value));
}

static bool has_id(struct bytes status, enum status_key key, uint64_t id)
{
    char text[sizeof(id) * 2 + 1];
    snprintf(text, sizeof(text), "%016" PRIx64, id);
    return has_line(status, key, text);
}

/* Returns true if folder is certainly not that of the member with this status. Other users cannot read its identity. */
static bool is_foreign(char *folder, struct bytes status)
{
    struct datadir dir = {.path = folder, .lock_fd = -1};
    struct err ignored;
    if (!datadir_may_have_identity(folder))
        return !has_member(folder) && !(has_line(status, STATUS_ROLE, STATUS_ROLE_CLIENT) && datadir_is_of_client(folder)) &&
               !(has_line(status, STATUS_ROLE, STATUS_ROLE_BACKUP) && datadir_is_of_backup(folder));
    bool is_known = disk_posix_new(folder, &dir.disk, &ignored) == ERR_OK && datadir_read_identity(&dir, &ignored) == ERR_OK;
    disk_posix_free(dir.disk);
    return is_known && !(has_id(status, STATUS_CLUSTER, dir.identity.cluster_id) && has_id(status, STATUS_MEMBER, dir.identity.member_id));
}

/* The status has the path that the member was started with, which may lead elsewhere by now. */
static enum err_code folder_of_status(const char *place, struct bytes status, char **ret_folder, struct err *err)
{
    struct bytes named = status_find(status, status_table[STATUS_DATA].name);
    if (!named.size)
        return err_set(err, ERR_INVALID, "the mount at \"%s\" has no member on this host", place);
    char *folder = bytes_to_text(named);
    if (!is_foreign(folder, status)) {
        *ret_folder = folder;
        return ERR_OK;
    }
    err_set(err, ERR_INVALID, "the data folder of the mount at \"%s\" is no longer at \"%s\"; name its current path with --data",
            place, folder);
    free(folder);
    return ERR_INVALID;
}

enum err_code client_find_mounted(const char *mountpoint, char **ret_folder, struct err *err)
{
    char *path = mem_xformat("%s/.fs/status", mountpoint);
    struct buf text = {0};
    enum err_code code = read_file(path, &text, err);
    if (code == ERR_OK)
        code = folder_of_status(mountpoint, buf_bytes(&text), ret_folder, err);
    buf_release(&text);
    free(path);
    return code;
}

static enum err_code folder_of_mount(const char *place, char **ret_folder, struct err *err)
{
    enum err_code code = client_find_mounted(place, ret_folder, err);
    return code == ERR_IO && is_dead(place) ? folder_of_dead_mount(place, ret_folder, err) : code;
}

static enum err_code find_named(const struct mount_table *mounts, const char *place, char **ret_folder,
                                struct err *err)
{
    struct stat stat_result;
    if (stat(place, &stat_result) < 0) {
        err_set(err, ERR_INVALID, "cannot use \"%s\": %s", place, strerror(errno));
        return is_dead(place) ? folder_of_dead_mount(place, ret_folder, err) : ERR_INVALID;
    }
    const struct mount_entry *mount = mount_table_find_root(mounts, stat_result.st_dev);
    if (mount)
        return folder_of_mount(mount->mountpoint, ret_folder, err);
    if (!S_ISDIR(stat_result.st_mode))
        return err_set(err, ERR_INVALID, "not a folder: \"%s\"", place);
    bool is_data = has_daemon_data(place);
    enum err_code code = is_data ? ERR_NOT_FOUND : find_sync(place, ret_folder, err);
    if (!is_data && code == ERR_NOT_FOUND)
        code = find_unserved(place, ret_folder, err);
    if (code != ERR_NOT_FOUND)
        return code;
    char *inner = mem_xformat("%s/" CLIENT_FOLDER_INNER, place);
    *ret_folder = mem_xstrdup(!is_data && datadir_is_of_client(inner) ? inner : place);
    free(inner);
    return ERR_OK;
}

/* Returns the first concordfs mount, or NULL. ret_has_others: another filesystem of ours is mounted too. Mounted backups
 * do not count. */
static const struct mount_entry *first_mount(const struct mount_table *mounts, bool *ret_has_others)
{
    const struct mount_entry *first = NULL;
    *ret_has_others = false;
    for (size_t i = 0; i < mounts->count; i++) {
        if (!mount_entry_is_our_root(&mounts->entries[i]) || mounts->entries[i].is_backup)
            continue;
        first = first ? first : &mounts->entries[i];
        *ret_has_others |= mounts->entries[i].device != first->device;
    }
    return first;
}

/* Refuses a member that was started by hand beside a configured one: it may be the test of a backup. Takes folder. */
static enum err_code accept_unnamed(char *folder, char **ret_folder, struct err *err)
{
    struct configured configured;
    const char *other = NULL;
    bool is_configured = false;
    enum err_code code = ERR_OK;
    configured_read(&configured);
    for (size_t i = 0; i < configured.count && !is_configured; i++) {
        const char *data = configured.members[i].data;
        is_configured = path_is_same(data, folder);
        if (!other && has_member(data))
            other = data;
    }
    if (other && !is_configured && has_member(folder)) {
        code = err_set(err, ERR_INVALID,
                       "this host has several members; name one with --data: \"%s\", \"%s\"", other,
                       folder);
        free(folder);
    } else {
        *ret_folder = folder;
    }
    configured_release(&configured);
    return code;
}

static enum err_code find_unnamed(const struct mount_table *mounts, char **ret_folder, struct err *err)
{
    struct stat stat_result;
    const struct mount_entry *here = stat(".", &stat_result) == 0 ? mount_table_find_root(mounts, stat_result.st_dev) : NULL;
    if (here)
        return folder_of_mount(here->mountpoint, ret_folder, err);
    char *folder = datadir_default();
    if (folder && has_file(folder, "sock")) {
        *ret_folder = folder;
        return ERR_OK;
    }
    free(folder);
    bool has_others;
    const struct mount_entry *first = first_mount(mounts, &has_others);
    if (first && !has_others) {
        enum err_code code = folder_of_mount(first->mountpoint, &folder, err);
        return code == ERR_OK ? accept_unnamed(folder, ret_folder, err) : code;
    }
    if (first)
        return err_set(err, ERR_INVALID, "this host has several mounts; name one with --data");
    return find_running(ret_folder, err);
}

enum err_code client_find_unbounded(const char *place, char **ret_folder, struct err *err)
{
    struct mount_table mounts;
    if (!mount_table_read(&mounts) && !place)
        return err_set(err, ERR_IO, "cannot look for mounts");
    enum err_code code = place ? find_named(&mounts, place, ret_folder, err)
                               : find_unnamed(&mounts, ret_folder, err);
    mount_table_release(&mounts);
    return code;
}

enum err_code client_find_stopped(const char *place, char **ret_folder, struct err *err)
{
    if (place)
        return client_find(place, ret_folder, err);
    char *folder = datadir_default();
    enum err_code code = folder && has_member(folder) ? ERR_NOT_FOUND : find_configured(NULL, ret_folder, err);
    if (code != ERR_NOT_FOUND) {
        free(folder);
        return code;
    }
    if (!folder)
        return err_set(err, ERR_INVALID, "no home folder; name the data folder with --data");
    *ret_folder = folder;
    return ERR_OK;
}
