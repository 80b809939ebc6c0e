#include "cluster/platform/datadir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/platform/folder_lock.h"
#include "cluster/platform/textfile.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define IDENTITY "identity"
#define IDENTITY_SIZE_MAX 1024
#define DISCARDED "discarded"

char *datadir_default(void)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    if (geteuid() == 0)
        return mem_xstrdup(DATADIR_OF_ROOT);
    if (state && state[0] == '/')
        return mem_xformat("%s/concordfs", state);
    if (home && home[0] == '/')
        return mem_xformat("%s/.local/state/concordfs", home);
    return NULL;
}

char *datadir_path(const struct datadir *dir, const char *name)
{
    return mem_xformat("%s/%s", dir->path, name);
}

char *datadir_route(const struct datadir *dir, const char *name)
{
    return mem_xformat("%s/%s", dir->anchor->route, name);
}

static enum err_code make_folders(const char *path, struct err *err)
{
    char *partial = mem_xstrdup(path);
    enum err_code code = ERR_OK;
    for (char *at = partial + 1; code == ERR_OK; at++) {
        bool last = *at == '\0';
        if (*at != '/' && !last)
            continue;
        *at = '\0';
        if (mkdir(partial, 0700) != 0 && errno != EEXIST)
            code = err_set_errno(err, errno, "cannot create folder \"%s\"", partial);
        if (last)
            break;
        *at = '/';
    }
    free(partial);
    return code;
}

static enum err_code take_lock(struct datadir *dir, struct err *err)
{
    char *path = datadir_route(dir, "lock");
    dir->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    enum err_code code = dir->lock_fd < 0 ? err_set_errno(err, errno, "cannot open \"%s\"", path)
                                          : folder_lock_take(dir->lock_fd, path, dir->path, err);
    free(path);
    return code;
}

static int identity_format(const struct identity *identity, char *text, size_t size)
{
    return snprintf(text, size,
                    "concordfs data folder\n"
                    "format %d\n"
                    "cluster %016" PRIx64 "\n"
                    "member %016" PRIx64 "\n"
                    "generation %016" PRIx64 "\n"
                    "name %s\n",
                    DATADIR_FORMAT, identity->cluster_id, identity->member_id,
                    identity->generation, identity->name);
}

static enum err_code identity_parse(const char *text, const char *path, struct identity *ret,
                                    struct err *err)
{
    int format = 0;
    if (sscanf(text, "concordfs data folder\nformat %d\n", &format) != 1 ||
        format != DATADIR_FORMAT)
        return err_set(err, ERR_CORRUPT,
                       "\"%s\" has format %d and this program knows format %d: use the version "
                       "that wrote it", path, format, DATADIR_FORMAT);
    if (sscanf(text,
               "concordfs data folder\nformat %*d\ncluster %16" SCNx64 "\nmember %16" SCNx64
               "\ngeneration %16" SCNx64 "\nname %63[^\n]",
               &ret->cluster_id, &ret->member_id, &ret->generation, ret->name) < 3)
        return err_set(err, ERR_CORRUPT, "\"%s\" is incomplete: restore the file from a copy",
                       path);
    return ERR_OK;
}

bool datadir_may_have_identity(const char *path)
{
    char *file = mem_xformat("%s/" IDENTITY, path);
    bool may_exist = access(file, F_OK) == 0 || errno != ENOENT;
    free(file);
    return may_exist;
}

enum err_code datadir_read_identity(struct datadir *dir, struct err *err)
{
    char *path = datadir_path(dir, IDENTITY), *text = NULL;
    struct buf content = {0};
    enum err_code code = textfile_read(dir->disk, IDENTITY, &content, err);
    if (code == ERR_OK) {
        text = bytes_to_text(buf_bytes(&content));
        code = identity_parse(text, path, &dir->identity, err);
        dir->has_identity = code == ERR_OK;
    } else if (code == ERR_NOT_FOUND) {
        code = ERR_OK;
    } else if (code == ERR_CORRUPT) {
        code = err_set(err, code,
                       "\"%s\" is damaged (its checksum does not match): restore the file from a "
                       "copy, or move the whole folder away to begin a new cluster",
                       path);
    }
    free(text);
    buf_release(&content);
    free(path);
    return code;
}

static enum err_code refuse_non_folder(const char *path, struct err *err)
{
    char target[PATH_MAX];
    ssize_t size = readlink(path, target, sizeof target);
    if (size < 0)
        return err_set(err, ERR_INVALID, "\"%s\" is not a folder", path);
    return err_set(err, ERR_INVALID,
                   "\"%s\" is a link to \"%.*s\", which is not a folder: mount its disk, or "
                   "correct the link",
                   path, (int)size, target);
}

static enum err_code open_folder(struct datadir *dir, const char *path, struct err *err)
{
    enum err_code code = make_folders(path, err);
    if (code != ERR_OK)
        return code;
    dir->anchor = anchor_open(path);
    if (!dir->anchor)
        return errno == ENOTDIR || errno == ENOENT
                   ? refuse_non_folder(path, err)
                   : err_set_errno(err, errno, "cannot open \"%s\"", path);
    dir->path = realpath(dir->anchor->name, NULL);
    if (!dir->path)
        dir->path = mem_xstrdup(dir->anchor->name);
    return ERR_OK;
}

static bool has_mark(const char *path, const char *name)
{
    char *mark = mem_xformat("%s/%s", path, name);
    bool is_marked = access(mark, F_OK) == 0;
    free(mark);
    return is_marked && !datadir_may_have_identity(path);
}

bool datadir_is_of_client(const char *path) { return has_mark(path, DATADIR_CLIENT_MARK); }
bool datadir_is_of_backup(const char *path) { return has_mark(path, DATADIR_BACKUP_MARK); }

static bool is_held(const char *folder, const char *name)
{
    char *path = mem_xformat("%s/%s", folder, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    if (fd >= 0)
        close(fd);
    free(path);
    return is_locked;
}

bool datadir_is_kept(const char *path)
{
    return is_held(path, DATADIR_MOUNT_NOTE);
}
bool datadir_is_locked(const char *path)
{
    return is_held(path, "lock");
}

enum err_code datadir_refuse_client(const char *path, struct err *err)
{
    if (!datadir_is_of_client(path))
        return ERR_OK;
    return err_set(err, ERR_INVALID, "\"%s\" is the data folder of a client mount or sync client, not of a member", path);
}

static enum err_code lock_folder(struct datadir *dir, const char *path, bool is_member, struct err *err)
{
    *dir = (struct datadir){.lock_fd = -1};
    enum err_code code = is_member ? datadir_refuse_client(path, err) : ERR_OK;
    if (code == ERR_OK)
        code = open_folder(dir, path, err);
    if (code == ERR_OK)
        code = take_lock(dir, err);
    if (code == ERR_NO_SPACE && !is_member && dir->lock_fd >= 0)
        code = ERR_OK;                  /* it is locked; only the process id is missing */
    if (code == ERR_OK)
        code = disk_posix_new(dir->anchor->route, &dir->disk, err);
    if (code == ERR_OK && is_member)
        code = datadir_read_identity(dir, err);
    if (code != ERR_OK)
        datadir_close(dir);
    return code;
}

enum err_code datadir_open(struct datadir *dir, const char *path, struct err *err)
{
    return lock_folder(dir, path, true, err);
}

enum err_code datadir_inspect(struct datadir *dir, int fd, const char *name, struct err *err)
{
    *dir = (struct datadir){
        .path = mem_xstrdup(name), .anchor = anchor_reopen(fd, name), .lock_fd = -1};
    if (!dir->anchor)
        return err_set_errno(err, errno, "cannot open \"%s\"", name);
    enum err_code code = disk_posix_new(dir->anchor->route, &dir->disk, err);
    return code ? code : datadir_read_identity(dir, err);
}

enum err_code datadir_lock(struct datadir *dir, const char *path, struct err *err)
{
    return lock_folder(dir, path, false, err);
}

void datadir_close(struct datadir *dir)
{
    disk_posix_free(dir->disk);
    if (dir->path && dir->lock_fd >= 0)
        close(dir->lock_fd);
    anchor_close(dir->anchor);
    free(dir->path);
    *dir = (struct datadir){.lock_fd = -1};
}

struct anchor *datadir_unlock(struct datadir *dir)
{
    struct anchor *anchor = dir->anchor;
    dir->anchor = NULL;
    datadir_close(dir);
    return anchor;
}

/* ---- clearing ---- */

struct names {
    char **names;
    size_t count;
};

/* Adds a name, which it takes. */
static void add_name(struct names *found, char *name)
{
    found->names = mem_xrealloc(found->names, (found->count + 1) * sizeof found->names[0]);
    found->names[found->count++] = name;
}

static void note_name(void *context, const char *name) { add_name(context, mem_xformat("%s/%s", DATADIR_WAL, name)); }

enum err_code datadir_clear(struct datadir *dir, struct err *err)
{
    struct names found = {0};
    CHECK(!dir->has_identity);
    enum err_code code = disk_list(dir->disk, DATADIR_WAL, note_name, &found, err);
    if (code == ERR_NOT_FOUND)
        code = ERR_OK;
    for (size_t i = 0; i < found.count; i++) {
        if (code == ERR_OK)
            code = disk_remove(dir->disk, found.names[i], err);
        free(found.names[i]);
    }
    free(found.names);
    return code == ERR_OK ? textfile_remove(dir->disk, "generations", err) : code;
}

enum err_code datadir_remove_tree(const char *path, struct err *err)
{
    if (unlink(path) == 0 || errno == ENOENT)
        return ERR_OK;
    DIR *folder = errno == EISDIR || errno == EPERM ? opendir(path) : NULL;
    if (!folder)
        return err_set_errno(err, errno, "cannot remove \"%s\"", path);
    enum err_code code = ERR_OK;
    struct dirent *entry;
    while (code == ERR_OK && (entry = readdir(folder))) {
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, ".."))
            continue;
        char *file = mem_xformat("%s/%s", path, entry->d_name);
        code = datadir_remove_tree(file, err);
        free(file);
    }
    closedir(folder);
    if (code == ERR_OK && rmdir(path) != 0)
        code = err_set_errno(err, errno, "cannot remove folder \"%s\"", path);
    return code;
}

static enum err_code remove_named(struct datadir *dir, const char *name, struct err *err)
{
    char *path = datadir_route(dir, name);
    enum err_code code = datadir_remove_tree(path, err);
    free(path);
    return code;
}

/* The store is renamed first: half of one would count as a member's damaged store (remains.h). */
enum err_code datadir_clear_stores(struct datadir *dir, struct err *err)
{
    CHECK(!dir->has_identity);
    const char *names[] = {DISCARDED, "current", "arrival", "verdict"};
    enum err_code code = remove_named(dir, DISCARDED, err);
    if (code == ERR_OK)
        code = disk_rename(dir->disk, "store", DISCARDED, err);
    if (code == ERR_OK)
        code = disk_sync_folder(dir->disk, "", err);
    else if (code == ERR_NOT_FOUND)
        code = ERR_OK;
    for (size_t i = 0; code == ERR_OK && i < ARRAY_COUNT(names); i++)
        code = remove_named(dir, names[i], err);
    return code;
}

enum err_code datadir_set_identity(struct datadir *dir, const struct identity *identity,
                                   struct err *err)
{
    char text[IDENTITY_SIZE_MAX];
    int size = identity_format(identity, text, sizeof text);
    CHECK(size > 0 && (size_t)size < sizeof text);
    enum err_code code = textfile_write(dir->disk, IDENTITY, bytes_of(text, (size_t)size), err);
    if (code == ERR_OK) {
        dir->identity = *identity;
        dir->has_identity = true;
    }
    return code;
}

enum err_code datadir_drop_identity(struct datadir *dir, struct err *err)
{
    enum err_code code = textfile_remove(dir->disk, IDENTITY, err);
    if (code == ERR_OK)
        dir->has_identity = false;
    return code;
}

/* ---- setting aside ---- */

static void note_store(void *context, const char *name)
{
    if (strcmp(name, "store") == 0 || strncmp(name, "store-", 6) == 0)
        add_name(context, mem_xstrdup(name));
}

static enum err_code move_into(struct disk *disk, const char *folder, const char *name, struct err *err)
{
    char *to = mem_xformat("%s/%s", folder, name);
    enum err_code code = disk_rename(disk, name, to, err);
    free(to);
    if (code == ERR_OK)
        code = disk_sync_folder(disk, folder, err);
    if (code == ERR_OK)
        code = disk_sync_folder(disk, "", err);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* The stores go before the files that name them: a start removes a store that nothing names. */
enum err_code datadir_set_aside(struct datadir *dir, char **ret_path, struct err *err)
{
    static const char *const rest[] = {"current", "arrival", "verdict", "generations", "former", "key", IDENTITY};
    struct names found = {0};
    char aside[32];
    snprintf(aside, sizeof aside, "aside-%016" PRIx64, dir->identity.member_id);
    *ret_path = datadir_path(dir, aside);
    add_name(&found, mem_xstrdup(DATADIR_WAL));
    enum err_code code = disk_make_folder(dir->disk, aside, err);
    if (code == ERR_OK)
        code = disk_list(dir->disk, "", note_store, &found, err);
    for (size_t i = 0; i < ARRAY_COUNT(rest); i++)
        add_name(&found, mem_xstrdup(rest[i]));
    for (size_t i = 0; i < found.count; i++) {
        if (code == ERR_OK)
            code = move_into(dir->disk, aside, found.names[i], err);
        free(found.names[i]);
    }
    free(found.names);
    dir->has_identity &= code != ERR_OK;
    return code;
}
