/* "concordfs snapshot save": downloads a backup, makes it durable under its name, and prunes older
 * ones. backup_save.h has the order of these steps. */
#include "cluster/command/backup/backup_save.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/client/remote_pb.h"
#include "cluster/command/backup/backup_place.h"
#include "cluster/command/backup/backup_series.h"
#include "cluster/command/backup/download.h"
#include "cluster/command/output/progress.h"
#include "cluster/command/output/terminal.h"
#include "cluster/member/backup/archive_backend.h"
#include "cluster/member/backup/backups.h"
#include "mvcc/home/ancestry.h"
#include "proto/base/mem.h"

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
