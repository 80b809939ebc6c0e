#include "cluster/command/backup_save.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/client/remote_pb.h"
#include "cluster/command/backup_series.h"
#include "cluster/command/download.h"
#include "cluster/command/terminal.h"
#include "cluster/member/backup/archive_backend.h"
#include "cluster/member/backup/backups.h"
#include "proto/base/mem.h"

struct saving {
    const struct backup_save *options;
    struct remote *remote;
    struct backup_file file;
    struct backup_name name;
    kv_rev confirmed, revision; /* by a quorum before the download; of the verified backup */
    struct arena arena;
    struct err err;
};

static void show_progress(uint64_t size)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "%" PRIu64 " MiB\r", size / MIB);
}

static void warn(const struct saving *saving, const char *text, const char *reason)
{
    if (!backup_file_shares(&saving->file, STDERR_FILENO))
        terminal_print_line(stderr, "concordfs snapshot: warning: %s%s", text, reason);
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

static enum err_code choose_name(struct saving *saving)
{
    const Api__StatusResponse *response =
        remote_call(saving->remote, "/etcdserverpb.Maintenance/Status", NULL, REMOTE_NO_FAILOVER,
                    &api__status_response__descriptor, &saving->arena, &saving->err);
    if (!response)
        return saving->err.code;
    saving->name.cluster_id = response->header ? response->header->cluster_id : 0;
    saving->name.time = time(NULL);
    return backup_series_number(saving->file.folder, &saving->name, &saving->err);
}

/* Reads the file back, and sets its target. */
static enum err_code verify(struct saving *saving)
{
    struct archive_summary summary;
    struct store *store = NULL;
    FILE *stream = NULL;
    enum err_code code = backup_file_read(&saving->file, &stream, &saving->err);
    if (!code)
        code = archive_open_store(stream, &store, &summary, &saving->err);
    store_close(store);
    if (code)
        return err_wrap(&saving->err, code, "the new backup was discarded, and no old one removed");
    saving->revision = summary.state.revision;
    saving->name.is_stale |= saving->revision < saving->confirmed; /* from another endpoint */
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
    if (!code && options->keep)
        code = verify(saving);
    return code ? code : backup_file_commit(&saving->file, &saving->err);
}

/* NOT_CAPABLE: the server is etcd, or some member runs an earlier version. */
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
    terminal_print_line(
        stderr, "concordfs snapshot: warning: \"%s\" does not count as a backup: %s", path, reason);
}

static enum err_code finish(struct saving *saving)
{
    const struct backup_save *options = saving->options;
    const struct backup_file *file = &saving->file;
    if (saving->name.is_stale)
        warn(saving,
             "no quorum has confirmed that the member is current, so the backup may be stale; ",
             "if other members run, save one from them too");
    else if (backup_file_is_durable(file))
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
    return backup_series_prune(file->folder, &saving->name, saving->revision, options->keep,
                               &report, &saving->err);
}

static int save(struct saving *saving, struct flags *flags, struct command_line *line)
{
    if (isatty(saving->file.fd))
        return cmd_usage("snapshot", "%s is a terminal; name a file, or use a pipe",
                         strcmp(saving->file.name, "-") ? saving->file.name : "standard output");
    int status = flags_complete(flags, line);
    if (status != CMD_OK)
        return status;
    enum err_code code = remote_open(&saving->remote, &flags->remote, &saving->err);
    if (!code)
        code = store_backup(saving);
    if (!code)
        code = finish(saving);
    return code ? cmd_fail_reading("snapshot", code, &saving->err) : CMD_OK;
}

int backup_save_run(const struct backup_save *options, struct flags *flags,
                    struct command_line *line)
{
    struct saving saving = {.options = options, .name.has_history = options->has_history};
    enum err_code code = options->keep
                             ? backup_file_create(&saving.file, options->path, &saving.err)
                             : backup_file_open(&saving.file, options->path, &saving.err);
    int status =
        code ? cmd_fail_reading("snapshot", code, &saving.err) : save(&saving, flags, line);
    remote_close(saving.remote);
    backup_file_close(&saving.file);
    arena_release(&saving.arena);
    return status;
}
