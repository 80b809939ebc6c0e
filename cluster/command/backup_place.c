#include "cluster/command/backup_place.h"

#include <stdlib.h>
#include <sys/vfs.h>

#include "cluster/command/location.h"
#include "cluster/command/host_admin.h"
#include "proto/base/mem.h"

#define FUSE_MAGIC 0x65735546 /* older kernel headers lack it */

struct search {
    struct location location;
    struct client client;
    struct backup_place *place;
};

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

/* Prefixes are folders, so any name stands for a new file. Returns NULL for a deleted file. */
static char *path_of(const struct backup_file *file)
{
    if (file->folder)
        return mem_xformat("%s/backup", file->folder);
    char *link = mem_xformat("/proc/self/fd/%d", file->fd), *path = realpath(link, NULL);
    free(link);
    return path;
}

enum err_code backup_place_find(const struct backup_file *file, struct backup_place *ret,
                                struct err *err)
{
    struct search search = {.place = ret};
    *ret = (struct backup_place){0};
    char *path = is_stored_in_fuse(file) ? path_of(file) : NULL;
    if (!path)
        return ERR_OK;
    enum err_code code = location_of_path(path, &search.location, err);
    free(path);
    if (code == ERR_NOT_FOUND)
        return ERR_OK;
    if (!code)
        code = ask_member(&search, err);
    location_release(&search.location);
    return code ? err_wrap(err, code, "find the hosts that would receive \"%s\"", file->name)
                : code;
}
