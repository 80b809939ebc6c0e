#include "cluster/command/backup/backup_place.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cluster/command/arguments/location.h"
#include "cluster/command/hosts/host_admin.h"
#include "cluster/platform/datadir.h"
#include "proto/base/mem.h"

#define FUSE_MAGIC 0x65735546 /* older kernel headers lack it */

struct search {
    struct location location;
    struct client client;
    struct backup_place *place;
};

/* Notes the group of a host, or of an unexpired invitation, whose prefix has the destination. */
static enum err_code take_record(void *context, const struct kv_item *item)
{
    struct search *search = context;
    struct bytes key = search->location.scope.key;
    struct fleet_host host;
    struct fleet_invitation invitation;
    if (bytes_starts_with(item->key, BYTES_LITERAL(FLEET_HOST_PREFIX))) {
        if (fleet_host_decode(item, &host) && bytes_starts_with(key, host.prefix))
            memcpy(search->place->group, host.group, FLEET_NAME_SIZE);
    } else if (fleet_invitation_decode(item, &invitation) &&
               invitation.expires > host_admin_now() && bytes_starts_with(key, invitation.prefix)) {
        memcpy(search->place->group, invitation.group, FLEET_NAME_SIZE);
    }
    return ERR_OK;
}

static enum err_code read_records(struct search *search, const char *prefix, struct err *err)
{
    struct buf end = {0};
    struct client_header header = {0};
    struct client_range walk = {.each = take_record, .context = search};
    kv_prefix_end(&end, bytes_of_text(prefix));
    walk.range = (struct kv_range){
        .key = bytes_of_text(prefix), .range_end = buf_bytes(&end), .serializable = true};
    enum err_code code = client_range(&search->client, &walk, &header, err);
    search->place->cluster_id = header.cluster_id;
    buf_release(&end);
    return code;
}

static enum err_code ask_member(struct search *search, struct err *err)
{
    const struct location *location = &search->location;
    enum err_code code =
        client_open(&search->client, location->whole ? location->whole : location->mountpoint, err);
    if (!code)
        code = read_records(search, FLEET_INVITATION_PREFIX, err);
    if (!code)
        code = read_records(search, FLEET_HOST_PREFIX, err);
    client_close(&search->client);
    return code;
}

static bool is_stored_in_fuse(const struct backup_file *file)
{
    struct statfs filesystem;
    bool is_stored = file->folder
                         ? statfs(file->folder, &filesystem) == 0
                         : backup_file_is_durable(file) && fstatfs(file->fd, &filesystem) == 0;
    return is_stored && filesystem.f_type == FUSE_MAGIC;
}

/* Returns a path by which to find the mount and the prefix of the destination. Prefixes are
 * folders, so any name will do for a new file. Returns NULL for a deleted file. */
static char *path_of(const struct backup_file *file)
{
    if (file->folder)
        return mem_xformat("%s/backup", file->folder);
    char *link = mem_xformat("/proc/self/fd/%d", file->fd), *path = realpath(link, NULL);
    free(link);
    return path;
}

static bool has_file(const char *folder, const char *name)
{
    char *path = mem_xformat("%s/%s", folder, name);
    bool exists = access(path, F_OK) == 0;
    free(path);
    return exists;
}

static bool is_data_folder(const char *path)
{
    return has_file(path, "lock") &&
           (has_file(path, "identity") || has_file(path, "joining") || datadir_is_of_client(path));
}

/* Returns true for a name that a data folder uses (datadir.h). It is refused even if no such file
 * exists yet, because the next start would misread the backup as that file. */
static bool is_reserved(const char *name)
{
    static const char *const patterns[] = {"lock",
                                           "identity",
                                           "key",
                                           "generations",
                                           "options",
                                           "joining",
                                           "restoring",
                                           "join-failed",
                                           "former",
                                           "aside-*",
                                           DATADIR_WAL,
                                           "store",
                                           "store-[0-9]*",
                                           "current",
                                           "arrival",
                                           "verdict",
                                           "copies",
                                           "discarded",
                                           "conflicts",
                                           DATADIR_MOUNT_NOTE,
                                           "restarted",
                                           "sock",
                                           "log",
                                           DATADIR_CLIENT_MARK,
                                           DATADIR_BACKUP_MARK};
    for (size_t i = 0; i < ARRAY_COUNT(patterns); i++)
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    return false;
}

/* Returns NULL if the destination has no path. */
static char *real_path_of(const struct backup_file *file)
{
    if (!file->folder)
        return path_of(file);
    const char *target = file->target ? file->target : "backup", *slash = strrchr(target, '/');
    char *folder = realpath(file->folder, NULL);
    char *path = folder ? mem_xformat("%s/%s", folder, slash ? slash + 1 : target) : NULL;
    free(folder);
    return path;
}

static enum err_code check_data_folders(const struct backup_file *file, struct backup_place *place,
                                        struct err *err)
{
    enum err_code code = ERR_OK;
    char *path = real_path_of(file);
    for (char *slash; !code && path && (slash = strrchr(path, '/'));) {
        *slash = '\0';
        if (!is_data_folder(path))
            continue;
        place->is_in_data_folder = true;
        if (is_reserved(slash + 1))
            code = err_set(err, ERR_DENIED,
                           "\"%s\" belongs to the data folder \"%s\"; save the backup outside it",
                           slash + 1, path);
    }
    free(path);
    return code;
}

enum err_code backup_place_find(const struct backup_file *file, struct backup_place *ret,
                                struct err *err)
{
    struct search search = {.place = ret};
    *ret = (struct backup_place){0};
    enum err_code code = check_data_folders(file, ret, err);
    char *path = !code && is_stored_in_fuse(file) ? path_of(file) : NULL;
    if (!path)
        return code;
    code = location_of_path(path, &search.location, err);
    free(path);
    if (code == ERR_NOT_FOUND)
        return ERR_OK;
    if (!code)
        code = ask_member(&search, err);
    location_release(&search.location);
    return code ? err_wrap(err, code, "find the hosts that would receive \"%s\"", file->name)
                : code;
}
