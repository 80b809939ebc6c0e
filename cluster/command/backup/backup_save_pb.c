/* "concordfs snapshot save": downloads a backup, makes it durable under its name, and prunes older
 * ones. backup_save.h has the order of these steps. */
#include "cluster/command/backup/backup_save.h"

#include <errno.h>
#include <fnmatch.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cluster/client/remote.h"
#include "cluster/client/remote_pb.h"
#include "cluster/command/arguments/location.h"
#include "cluster/command/backup/backup_file.h"
#include "cluster/command/backup/backup_series.h"
#include "cluster/command/hosts/host_admin.h"
#include "cluster/command/output/progress.h"
#include "cluster/command/output/terminal.h"
#include "cluster/fleet/records.h"
#include "cluster/member/backup/archive.h"
#include "cluster/member/backup/archive_backend.h"
#include "cluster/member/backup/backups.h"
#include "cluster/net/algorithm.h"
#include "cluster/platform/clock.h"
#include "cluster/platform/datadir.h"
#include "mvcc/home/ancestry.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* ---- the download ---- */

/* Downloads a backup from an etcd API server to a file. Blocking. */

#define RESTARTS_MAX 60 /* one a second */

struct download {
    struct remote *remote;
    struct backend *rows; /* if not NULL, this local store is saved instead of downloading */
    struct backup_file *file;
    void (*progress)(uint64_t size);
    uint64_t size;
    EVP_MD_CTX *digest;
    struct buf tail; /* not hashed yet: the last bytes are the checksum, also of etcd's snapshots */
    struct err *err;
};

static enum err_code take(struct download *download, struct bytes bytes)
{
    struct buf *tail = &download->tail;
    buf_append(tail, bytes);
    if (tail->size > ARCHIVE_DIGEST_SIZE) {
        size_t hashed = tail->size - ARCHIVE_DIGEST_SIZE;
        CHECK(EVP_DigestUpdate(download->digest, tail->data, hashed));
        memmove(tail->data, tail->data + hashed, ARCHIVE_DIGEST_SIZE);
        tail->size = ARCHIVE_DIGEST_SIZE;
    }
    download->size += bytes.size;
    download->progress(download->size);
    return backup_file_write(download->file, bytes, download->err);
}

static enum err_code take_response(struct download *download, struct bytes message)
{
    struct arena arena = {0};
    const Api__SnapshotResponse *response =
        remote_unpack(&api__snapshot_response__descriptor, message, &arena, download->err);
    enum err_code code = response ? take(download, message_bytes(response->blob)) : ERR_CORRUPT;
    arena_release(&arena);
    return code;
}

static enum err_code take_all(struct download *download, struct remote_stream *stream)
{
    enum err_code code = ERR_OK;
    int64_t heard_ns = clock_monotonic_ns(clock_system());
    while (!code) {
        struct bytes message;
        if (remote_stream_take(stream, &message)) {
            code = take_response(download, message);
            heard_ns = clock_monotonic_ns(clock_system());
        } else if (stream->has_ended) {
            *download->err = stream->err;
            return stream->code;
        } else if (clock_monotonic_ns(clock_system()) - heard_ns > SOCKET_ANSWER_MAX_S * NS_PER_S) {
            code = err_set(download->err, ERR_TIMEOUT, "the server has sent nothing for %d s",
                           SOCKET_ANSWER_MAX_S);
        } else {
            remote_turn(download->remote, REMOTE_COMMAND_MS);
        }
    }
    return code;
}

static enum err_code take_rows(struct download *download)
{
    struct archive_writer *writer = archive_writer_new(download->rows);
    struct buf chunk = {0};
    enum err_code code = ERR_OK;
    for (uint64_t left = 1; !code && left; buf_clear(&chunk)) {
        code = archive_write(writer, TRANSFER_CHUNK_BYTES, &chunk, &left, download->err);
        if (!code)
            code = take(download, buf_bytes(&chunk));
    }
    buf_release(&chunk);
    archive_writer_free(writer);
    return code;
}

static enum err_code receive(struct download *download)
{
    if (download->rows)
        return take_rows(download);
    struct remote_stream stream = {0};
    uint8_t digest[ARCHIVE_DIGEST_SIZE];
    enum err_code code;
    do {
        code = remote_stream_open(download->remote, &stream, "/etcdserverpb.Maintenance/Snapshot",
                                  download->err);
        if (code)
            break;
        remote_stream_send(&stream, BYTES_EMPTY, true);
        code = take_all(download, &stream);
    } while (stream.needs_login && !download->size && !download->tail.size);
    remote_stream_close(&stream);
    CHECK(EVP_DigestFinal_ex(download->digest, digest, NULL));
    if (!code && !bytes_equal(buf_bytes(&download->tail), bytes_of(digest, sizeof digest)))
        code = err_set(download->err, ERR_CORRUPT,
                       "the backup arrived with a wrong checksum; save it again");
    return code;
}

static enum err_code save_once(struct download download)
{
    enum err_code code = algorithm_require_digest("SHA256", download.err);
    if (code)
        return code;
    download.digest = EVP_MD_CTX_new();
    CHECK(download.digest && EVP_DigestInit_ex(download.digest, EVP_sha256(), NULL));
    code = receive(&download);
    EVP_MD_CTX_free(download.digest);
    buf_release(&download.tail);
    return code;
}

/* Downloads, and starts again if the server has replaced its store meanwhile. The repair of a
 * damaged table does that, and ends all backups in progress. */
static enum err_code save_with_restarts(struct download download)
{
    for (int restarts = 0;; restarts++) {
        enum err_code code = save_once(download);
        if (!code || restarts == RESTARTS_MAX || download.err->cause != ERR_CAUSE_STORE_REPLACED ||
            !backup_file_rewind(download.file))
            return code;
        sleep(1);
    }
}

/* Loads the whole backup into a store in folder, and compacts it there. The caller closes *ret. */
static enum err_code load_present(struct download whole, const char *folder, struct backend **ret)
{
    struct archive_summary summary;
    struct backup_file file;
    FILE *stream = NULL;
    whole.file = &file;
    backup_file_init_in(&file, folder);
    enum err_code code = backup_file_create(&file, whole.err);
    if (!code)
        code = save_with_restarts(whole);
    if (!code)
        code = backup_file_read(&file, &stream, whole.err);
    char *store = mem_xformat("%s/store", folder);
    if (!code)
        code = backend_leveldb_open(
            ret, &(struct backend_leveldb_options){.folder = store, .create = true}, whole.err);
    if (!code)
        code = archive_read(stream, *ret, &summary, whole.err);
    if (stream)
        fclose(stream);
    backup_file_close(&file);
    free(store);
    return code ? code : restore_drop_history(*ret, summary.state.level, whole.err);
}

/* Saves a backup without history. The download always has the history, so it is loaded into a
 * temporary store, compacted there, and written out again. */
static enum err_code save_present(struct download download)
{
    const char *beside = download.file->folder;
    struct scratch_folder folder;
    enum err_code code =
        scratch_open(&folder, beside ? beside : scratch_place("/var/tmp"), download.err);
    if (!code)
        code = load_present(download, folder.path, &download.rows);
    if (!code)
        code = save_with_restarts(download);
    backend_close(download.rows);
    scratch_close(&folder);
    return code;
}

/* Writes a whole backup to file, and checks its checksum. progress gets the bytes so far. Without
 * history it is compacted in a temporary folder beside file, or in $TMPDIR. Errors: those of
 * remote.h; CORRUPT (wrong checksum), IO, NO_SPACE, DENIED. */
static enum err_code download_backup(struct remote *remote, struct backup_file *file,
                                     bool has_history, void (*progress)(uint64_t size),
                                     struct err *err)
{
    struct download download = {.remote = remote, .file = file, .progress = progress, .err = err};
    return has_history ? save_with_restarts(download) : save_present(download);
}

/* ---- the place of the file ---- */

/* Finds out whether the destination of a backup is in a concordfs mount, and who receives it there.
 * Blocking; needs no quorum. */

struct backup_place {
    uint64_t cluster_id;         /* of the mount; 0: it is in none */
    char group[FLEET_NAME_SIZE]; /* of a host or an invitation whose prefix has it; "": none */
    bool is_in_data_folder;
};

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

/* Errors: DENIED (it is one of a data folder's own files); those of client_open and client_call for
 * the member of that mount. */
static enum err_code backup_place_find(const struct backup_file *file, struct backup_place *ret,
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

/* ---- saving ---- */

struct saving {
    const struct backup_save *options;
    const struct remote_options *server;
    struct remote *remote;
    struct backup_file file;
    struct backup_name name;
    kv_rev confirmed;    /* the revision that a quorum confirmed before the download */
    struct store *store; /* of the new backup, once it is verified */
    bool is_inside;      /* the destination is in the cluster itself */
    struct arena arena;
    struct err err;
};

static void show_progress(uint64_t size)
{
    progress_show_bytes("saving the backup", size, 0);
}

static void warn(const struct saving *saving, const char *text, const char *reason)
{
    progress_clear();
    if (!backup_file_shares(&saving->file, STDERR_FILENO))
        cmd_warn("snapshot", "%s%s", text, reason);
}

/* Finds out whether the server has all acknowledged writes. A read that a quorum confirms shows
 * this for etcd and for members of every version. */
static void check_current(struct saving *saving)
{
    Kv__RangeRequest request =
        remote_range_request(&(struct kv_range){.key = BYTES_LITERAL("health")});
    struct err err = {0};
    const Kv__RangeResponse *response =
        remote_call(saving->remote, "/etcdserverpb.KV/Range", &request.base, REMOTE_NO_FAILOVER,
                    &kv__range_response__descriptor, &saving->arena, &err);
    if (response && response->header)
        saving->confirmed = response->header->revision;
    else
        saving->name.is_stale =
            saving->options->keep || err.code == ERR_NO_LEADER || err.code == ERR_TIMEOUT;
}

static enum err_code connect_once(struct saving *saving)
{
    return saving->remote ? ERR_OK : remote_open(&saving->remote, saving->server, &saving->err);
}

static enum err_code read_cluster_id(struct saving *saving)
{
    const Api__StatusResponse *response =
        remote_call(saving->remote, "/etcdserverpb.Maintenance/Status", NULL, REMOTE_NO_FAILOVER,
                    &api__status_response__descriptor, &saving->arena, &saving->err);
    if (!response)
        return saving->err.code;
    saving->name.cluster_id = response->header ? response->header->cluster_id : 0;
    return ERR_OK;
}

static enum err_code check_place(struct saving *saving)
{
    struct backup_place place;
    enum err_code code = backup_place_find(&saving->file, &place, &saving->err);
    if (!code && place.is_in_data_folder)
        warn(saving, "the file is inside a data folder, and would be lost with it; ",
             "keep a copy elsewhere");
    if (code || !place.cluster_id)
        return code;
    code = connect_once(saving);
    if (!code)
        code = read_cluster_id(saving);
    saving->is_inside = !code && saving->name.cluster_id == place.cluster_id;
    if (!saving->is_inside || !place.group[0])
        return code;
    return err_set(&saving->err, ERR_DENIED,
                   "the hosts of group \"%s\" would receive the backup, with all secrets of the "
                   "cluster; save it outside the mount, not at \"%s\"",
                   place.group, saving->file.name);
}

static enum err_code choose_name(struct saving *saving)
{
    enum err_code code = read_cluster_id(saving);
    saving->name.time = time(NULL);
    return code ? code : backup_series_number(saving->file.folder, &saving->name, &saving->err);
}

/* Reads the file back. */
static enum err_code verify(struct saving *saving)
{
    struct archive_summary summary;
    FILE *stream = NULL;
    progress_show(BYTES_LITERAL("checking the backup"));
    enum err_code code = backup_file_read(&saving->file, &stream, &saving->err);
    if (!code)
        code = archive_open_store(stream, &saving->store, &summary, &saving->err);
    if (code)
        return err_wrap(&saving->err, code, "the new backup was discarded, and no old one removed");
    return ERR_OK;
}

static bool is_superseded(const char *path, struct store *by)
{
    struct archive_summary summary;
    struct store *old = NULL;
    FILE *stream = fopen(path, "re");
    bool precedes = stream && archive_open_store(stream, &old, &summary, NULL) == ERR_OK &&
                    ancestry_compare(old, by) == ANCESTRY_PRECEDES;
    store_close(old);
    return precedes;
}

/* If a file already has the name of the new backup, keeps it under another name. That is not needed
 * if it is empty, or an earlier state of the new backup. */
static enum err_code protect_target(struct saving *saving)
{
    const struct backup_file *file = &saving->file;
    struct stat status;
    char *kept = NULL;
    if (!file->folder ||
        (lstat(file->target, &status) == 0 ? status.st_size == 0 : errno == ENOENT))
        return ERR_OK;
    enum err_code code = verify(saving);
    bool is_opaque = code == ERR_INVALID || code == ERR_OUTDATED; /* of etcd, or a later version */
    if (!is_opaque && (code || is_superseded(file->target, saving->store)))
        return code;
    code = backup_file_keep_old(file, &kept, &saving->err);
    if (!code)
        warn(saving,
             is_opaque ? "snapshots of etcd or of a later version cannot be compared; to replace "
                         "one, save under another name and rename it. The old file is kept as "
                       : "the old file is not known to be an earlier backup of this cluster, and "
                         "is kept as ",
             kept);
    free(kept);
    return code;
}

static enum err_code set_target_in_series(struct saving *saving)
{
    enum err_code code = verify(saving);
    if (code)
        return code;
    /* The download may have come from another endpoint than the confirmed read. */
    saving->name.is_stale |= store_revision(saving->store) < saving->confirmed;
    char *name = backup_name_format(&saving->name);
    saving->file.target = mem_xformat("%s/%s", saving->file.folder, name);
    free(name);
    return ERR_OK;
}

static enum err_code store_backup(struct saving *saving)
{
    const struct backup_save *options = saving->options;
    check_current(saving);
    enum err_code code = options->keep ? choose_name(saving) : ERR_OK;
    if (!code)
        code = download_backup(saving->remote, &saving->file, options->has_history, show_progress,
                               &saving->err);
    if (!code)
        code = backup_file_sync(&saving->file, &saving->err);
    if (!code)
        code = options->keep ? set_target_in_series(saving) : protect_target(saving);
    return code ? code : backup_file_commit(&saving->file, &saving->err);
}

/* NOT_CAPABLE: the server is etcd. */
static void record(struct saving *saving)
{
    struct buf response = {0};
    struct err err = {0};
    enum err_code code = remote_ask(saving->remote, BACKUP_SAVED_PATH, BYTES_EMPTY,
                                    REMOTE_NO_FAILOVER, &response, &err);
    if (code && code != ERR_NOT_CAPABLE)
        warn(saving, "the backup is good, but the cluster may not have recorded it: ", err.text);
    buf_release(&response);
}

static void print_removed(const char *path)
{
    terminal_print_line(stdout, "Removed %s", path);
}

static void print_damaged(const char *path, const char *reason)
{
    cmd_warn("snapshot", "\"%s\" does not count as a backup: %s", path, reason);
}

static enum err_code finish(struct saving *saving)
{
    const struct backup_save *options = saving->options;
    const struct backup_file *file = &saving->file;
    if (saving->is_inside)
        warn(saving, "the file is inside the cluster, and would be lost with it; ",
             "it does not count as a backup");
    else if (!saving->name.is_stale && backup_file_is_durable(file))
        record(saving);
    if (!backup_file_shares(file, STDOUT_FILENO))
        terminal_print_line(stdout, "Snapshot saved at %s",
                            options->keep ? file->target : options->path);
    if (!options->keep)
        return ERR_OK;
    if (saving->name.number == 1)
        warn(saving, "the folder has no earlier backup of this cluster; ",
             "if it should, check that its disk is mounted");
    const struct backup_series_report report = {print_removed, print_damaged};
    return backup_series_prune(file->folder, &saving->name, saving->store, options->keep, &report,
                               &saving->err);
}

/* Returns the exit status for a backup that was saved. */
static int report_staleness(const struct saving *saving)
{
    if (saving->name.is_stale && !backup_file_shares(&saving->file, STDERR_FILENO))
        fputs("concordfs snapshot: the backup was saved, but may be stale: no quorum has confirmed "
              "that the member is current. If other members run, save one from them too\n",
              stderr);
    return saving->name.is_stale ? CMD_FAILED : CMD_OK;
}

static int save(struct saving *saving, struct flags *flags, struct command_line *line)
{
    if (isatty(saving->file.fd))
        return cmd_usage("snapshot", "%s is a terminal; name a file, or use a pipe",
                         strcmp(saving->file.name, "-") ? saving->file.name : "standard output");
    int status = flags_complete(flags, line);
    if (status != CMD_OK)
        return status;
    enum err_code code = check_place(saving);
    if (!code)
        code = backup_file_create(&saving->file, &saving->err);
    if (!code)
        code = connect_once(saving);
    if (!code)
        code = store_backup(saving);
    progress_clear();
    if (!code)
        code = finish(saving);
    return code ? cmd_fail_reading("snapshot", code, &saving->err) : report_staleness(saving);
}

int backup_save_run(const struct backup_save *options, struct flags *flags,
                    struct command_line *line)
{
    struct saving saving = {
        .options = options, .server = &flags->remote, .name.has_history = options->has_history};
    enum err_code code = ERR_OK;
    if (options->keep)
        backup_file_init_in(&saving.file, options->path);
    else
        code = backup_file_open(&saving.file, options->path, &saving.err);
    int status =
        code ? cmd_fail_reading("snapshot", code, &saving.err) : save(&saving, flags, line);
    store_close(saving.store);
    remote_close(saving.remote);
    backup_file_close(&saving.file);
    arena_release(&saving.arena);
    return status;
}
