#include "cluster/platform/founding.h"

#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/platform/configured.h"
#include "cluster/platform/foreign.h"
#include "cluster/platform/path.h"
#include "cluster/platform/textfile.h"
#include "proto/base/mount_table.h"

#define FSTAB "/etc/fstab"
#define RESTORING "restoring"
#define JOIN_FAILED "join-failed"

/* ---- the disk ---- */

static bool is_mounted(const char *path)
{
    struct mount_table mounts;
    bool is_found = false;
    mount_table_read(&mounts);
    for (size_t i = 0; !is_found && i < mounts.count; i++)
        is_found = strcmp(mounts.entries[i].mountpoint, path) == 0;
    mount_table_release(&mounts);
    return is_found;
}

/* Resolves only mount points that are not in the table as written, because a path through an
 * unreachable network filesystem would block. The root is not in the table of a chroot. */
static bool is_missing_disk_of(const struct mntent *line, const char *path)
{
    if (line->mnt_dir[0] != '/' || strcmp(line->mnt_type, MNTTYPE_SWAP) == 0 ||
        strcmp(line->mnt_type, MNTTYPE_IGNORE) == 0 || is_mounted(line->mnt_dir) ||
        !path_is_within(path, line->mnt_dir))
        return false;
    char *real = realpath(line->mnt_dir, NULL);
    bool is_missing = !real || (strcmp(real, "/") != 0 && !is_mounted(real));
    free(real);
    return is_missing;
}

static enum err_code check_disk(const char *path, struct err *err)
{
    FILE *table = setmntent(FSTAB, "re");
    if (!table)
        return ERR_OK;
    struct mntent line;
    char strings[4 * PATH_MAX];
    enum err_code code = ERR_OK;
    while (code == ERR_OK && getmntent_r(table, &line, strings, sizeof(strings)))
        if (is_missing_disk_of(&line, path))
            code = err_set(err, ERR_IO,
                           "\"%s\" is in " FSTAB " but not mounted, and the data folder \"%s\" is "
                           "on it: mount it first (in fstab: x-systemd.requires-mounts-for=%s)",
                           line.mnt_dir, path, line.mnt_dir);
    endmntent(table);
    return code;
}

/* Compares text only, because another mount may be frozen. */
static enum err_code check_outside_mounts(const struct mount_table *mounts, const char *path,
                                          struct err *err)
{
    char *real = path_resolve(path);
    enum err_code code = ERR_OK;
    for (size_t i = 0; real && code == ERR_OK && i < mounts->count; i++) {
        const struct mount_entry *mount = &mounts->entries[i];
        size_t size = strlen(mount->mountpoint);
        if (mount->has_our_type && strncmp(real, mount->mountpoint, size) == 0 &&
            (real[size] == '/' || real[size] == 0))
            code = err_set(err, ERR_INVALID,
                           "the data folder \"%s\" lies in the concordfs mount \"%s\": name a "
                           "folder on a local disk with --data",
                           path, mount->mountpoint);
    }
    free(real);
    return code;
}

enum err_code founding_check_disk(const char *path, struct err *err)
{
    struct mount_table mounts;
    if (!mount_table_read(&mounts))
        return ERR_OK;
    enum err_code code = check_outside_mounts(&mounts, path, err);
    mount_table_release(&mounts);
    return code == ERR_OK ? check_disk(path, err) : code;
}

enum err_code founding_check_place(const char *path, struct err *err)
{
    enum err_code code = datadir_refuse_client(path, err);
    if (code == ERR_OK && !datadir_may_have_identity(path))
        code = founding_check_disk(path, err);
    return code == ERR_OK ? foreign_check_files(path, err) : code;
}

/* ---- configured members ---- */

/* Returns a member that is configured for mountpoint, or NULL if there is none or one of them has
 * the data folder data. */
static const struct configured_member *find_other_owner(const struct configured *configured,
                                                        const char *mountpoint, const char *data)
{
    const struct configured_member *owner = NULL;
    for (size_t i = 0; i < configured->count; i++) {
        const struct configured_member *member = &configured->members[i];
        if (!member->mountpoint || !path_is_same(member->mountpoint, mountpoint))
            continue;
        if (path_is_same(member->data, data))
            return NULL;
        owner = member;
    }
    return owner;
}

static bool is_joining(const char *data, enum founding_role role)
{
    return role != FOUNDING_ALONE && !datadir_is_of_client(data);
}

/* A line of fstab without data= is listed with a member's default folder until its mount point has
 * a client of root. So it may be the line of this client, or would become it. */
static bool may_be_own_line(const struct configured_member *owner, enum founding_role role)
{
    return role == FOUNDING_CLIENT && strcmp(owner->data, DATADIR_OF_ROOT) == 0;
}

/* Returns true if the line of owner would start this client once that has joined. */
static bool would_become_own_line(const struct configured_member *owner, const char *data,
                                  enum founding_role role)
{
    return may_be_own_line(owner, role) && is_joining(data, role) && geteuid() == 0 &&
           owner->options && !hasmntopt(&(struct mntent){.mnt_opts = owner->options}, "data");
}

/* Returns true if the join should fill the folder of owner, which would otherwise found an empty
 * cluster. */
static bool awaits_join(const struct configured_member *owner, const char *data,
                        enum founding_role role)
{
    return is_joining(data, role) && !owner->has_peers && !owner->is_sync &&
           !datadir_may_have_identity(owner->data) && !datadir_is_of_client(owner->data);
}

/* Returns true if owner exists, and is not taken for the line of the client that starts. */
static bool belongs_to_other(const struct configured_member *owner, enum founding_role role)
{
    return owner && !(may_be_own_line(owner, role) && owner->has_peers);
}

enum err_code founding_check_mountpoint(const char *mountpoint, const char *data,
                                        enum founding_role role, struct err *err)
{
    struct configured configured;
    configured_read(&configured);
    const struct configured_member *owner = find_other_owner(&configured, mountpoint, data);
    enum err_code code;
    if (!belongs_to_other(owner, role)) {
        code = ERR_OK;
    } else if (would_become_own_line(owner, data, role)) {
        code = err_set(err, ERR_INVALID,
                       "the line for \"%s\" in %s starts a member in \"%s\": to make it start this "
                       "client, comment it out while you join; or choose another mount point",
                       mountpoint, owner->source, owner->data);
    } else if (awaits_join(owner, data, role)) {
        code = err_set(err, ERR_INVALID,
                       "%s gives \"%s\" the data folder \"%s\", which has no data yet: repeat this "
                       "command with that folder as --data, or choose another mount point",
                       owner->source, mountpoint, owner->data);
    } else {
        char *command = configured_start_command(owner);
        code = err_set(err, ERR_INVALID,
                       "\"%s\" belongs to the member in %s, whose data folder is \"%s\": start it "
                       "with \"%s\", or choose another mount point",
                       mountpoint, owner->source, owner->data, command);
        free(command);
    }
    configured_release(&configured);
    return code;
}

static enum err_code check_configured_alone(const char *data, struct err *err)
{
    struct configured configured;
    configured_read(&configured);
    enum err_code code = ERR_OK;
    for (size_t i = 0; code == ERR_OK && i < configured.count; i++) {
        const struct configured_member *member = &configured.members[i];
        if (!member->has_peers || !path_is_same(member->data, data))
            continue;
        char *command = configured_start_command(member);
        code = err_set(err, ERR_INVALID,
                       "%s gives \"%s\" other members, so no cluster of one is created in it: "
                       "start it with \"%s\"",
                       member->source, data, command);
        free(command);
    }
    configured_release(&configured);
    return code;
}

/* ---- restores and joins ---- */

static enum err_code set_mark(const struct datadir *folder, const char *name, struct err *err)
{
    struct disk_file *file = NULL;
    enum err_code code = disk_open(folder->disk, name, DISK_CREATE, 0, &file, NULL, err);
    disk_close(folder->disk, file);
    return code == ERR_OK || code == ERR_EXISTS ? disk_sync_folder(folder->disk, "", err) : code;
}

static bool has_file(const struct datadir *folder, const char *name)
{
    struct disk_file *file = NULL;
    struct err ignored;
    enum err_code code = disk_open(folder->disk, name, DISK_READ, 0, &file, NULL, &ignored);
    disk_close(folder->disk, file);
    return code == ERR_OK;
}

enum err_code founding_begin_restore(const struct datadir *folder, struct err *err)
{
    return set_mark(folder, RESTORING, err);
}

bool founding_has_unfinished_restore(const struct datadir *folder)
{
    return has_file(folder, RESTORING);
}

void founding_note_failed_join(const struct datadir *folder)
{
    struct err ignored;
    (void)!set_mark(folder, JOIN_FAILED, &ignored);
}

void founding_remove_marks(const struct datadir *folder)
{
    const char *marks[] = {RESTORING, JOIN_FAILED};
    struct err ignored;
    for (size_t i = 0; i < ARRAY_COUNT(marks); i++)
        if (has_file(folder, marks[i]))
            (void)!textfile_remove(folder->disk, marks[i], &ignored);
}

/* ---- former members ---- */

/* Returns true if the text file exists and does not contain part. */
static bool exists_without(const struct datadir *folder, const char *name, const char *part)
{
    struct buf text = {0};
    struct err ignored;
    enum err_code code = textfile_read(folder->disk, name, &text, &ignored);
    buf_append_u8(&text, 0);
    bool is_without = code == ERR_OK && !strstr((const char *)text.data, part);
    explicit_bzero(text.data, text.size);
    buf_release(&text);
    return is_without;
}

/* Returns true if the files show that the folder was a member's among others. A formed cluster,
 * or a key that is not a founder's, proves it.
 *
 * Stored addresses or generations do not, because a failed first start leaves them too. But such
 * a start is repeated with its --cluster or --listen, and makes no reserve before its log. */
static bool had_peers(const struct datadir *folder, const struct founding *founding)
{
    if (exists_without(folder, "generations", "\nformed no\n") ||
        exists_without(folder, "key", "\nfounder\n"))
        return true;
    bool has_listened =
        has_file(folder, "options") && !exists_without(folder, "options", "\nlisten ");
    if (founding->names_members || !(has_listened || has_file(folder, "generations")))
        return false;
    char *log = datadir_route(folder, DATADIR_WAL);
    bool has_lost_log = has_file(folder, "reserve") && access(log, F_OK) != 0;
    free(log);
    return has_lost_log || !founding->names_address;
}

enum err_code founding_check(const struct datadir *folder, const struct founding *founding,
                             struct err *err)
{
    if (founding_has_unfinished_restore(folder))
        return err_set(err, ERR_INVALID,
                       "a restore or import into \"%s\" did not finish: run \"concordfs snapshot "
                       "restore\" or \"concordfs import\" again, or empty the folder to create an "
                       "empty cluster",
                       folder->path);
    if (has_file(folder, JOIN_FAILED))
        return err_set(err, ERR_INVALID,
                       "a join into \"%s\" has failed: repeat it with a valid invitation, or empty "
                       "the folder to create a new cluster",
                       folder->path);
    if (had_peers(folder, founding))
        return err_set(
            err, ERR_INVALID,
            "\"%s\" has no file \"identity\" but was set up for other members: put its files back, "
            "repeat its first command, or join again; empty the folder to create a new cluster",
            folder->path);
    enum err_code code =
        founding->names_members ? ERR_OK : check_configured_alone(folder->path, err);
    enum founding_role role = founding->names_members ? FOUNDING_WITH_PEERS : FOUNDING_ALONE;
    if (code == ERR_OK && founding->mountpoint)
        code = founding_check_mountpoint(founding->mountpoint, folder->path, role, err);
    return code;
}
