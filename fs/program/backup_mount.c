#include "fs/program/backup_mount.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/client/bounded.h"
#include "cluster/command/daemon/init_process.h"
#include "cluster/command/output/terminal.h"
#include "cluster/member/backup/archive_kv.h"
#include "cluster/member/backup/salvage.h"
#include "cluster/platform/path.h"
#include "cluster/platform/scratch.h"
#include "cluster/serve/socket.h"
#include "config.h"
#include "fs/program/mount.h"
#include "fs/program/mountpoint.h"
#include "fs/program/shown_owner.h"
#include "proto/base/mem.h"

struct backup_mount {
    struct mount mount;
    struct daemon daemon;
    struct mount_options options;
    struct handover handover;
    char *file, *mountpoint; /* absolute */
    struct scratch_folder folder;
    struct archive_kv archive;
    struct socket *socket;
    enum { BACKUP_SERVING, BACKUP_CLOSING_SOCKET, BACKUP_STOPPED } state;
};

static struct backup_mount *self_of(struct mount *mount)
{
    return container_of(mount, struct backup_mount, mount);
}

/* ---- status and socket ---- */

static void write_status(void *context, const struct status_writer *to)
{
    struct backup_mount *self = self_of(context);
    struct kv_status status;
    kv_status_get(&self->archive.kv, &status);
    status_write_text(to, STATUS_VERSION, PACKAGE_VERSION);
    status_write_text(to, STATUS_ROLE, STATUS_ROLE_BACKUP);
    status_write_text(to, STATUS_FILE, self->file);
    status_write_text(to, STATUS_DATA, self->folder.path);
    if (status.is_guarded)
        status_write_text(to, STATUS_CLIENT_KEYS, "private");
    status_write_number(to, STATUS_REVISION, (uint64_t)status.revision);
    status_write_number(to, STATUS_COMPACTED, (uint64_t)status.compact_revision);
    status_write_number(to, STATUS_KEYS, status.key_count);
}

static enum err_code refuse_action(void *context, const struct socket_mount *request,
                                   struct buf *ret, struct err *err)
{
    (void)context, (void)request, (void)ret;
    return err_set(err, ERR_INVALID, DATADIR_BACKUP_REFUSAL);
}

static enum err_code open_socket(struct backup_mount *self, struct err *err)
{
    char *path = mem_xformat("%s/sock", self->daemon.data->route);
    struct socket_options options = {.path = path,
                                     .budgets = event_loop_budgets(self->mount.events),
                                     .kv = &self->archive.kv,
                                     .context = &self->mount,
                                     .refusal = DATADIR_BACKUP_REFUSAL,
                                     .status = write_status,
                                     .mount = refuse_action,
                                     .stop = mount_request_stop};
    enum err_code code =
        socket_open(&self->socket, event_loop_uv(self->mount.events), &options, err);
    free(path);
    return code;
}

/* ---- the daemon ---- */

static int64_t turn(void *context)
{
    archive_kv_turn(&((struct backup_mount *)context)->archive);
    return INT64_MAX;
}

/* Ends the loop when the mount has stopped, the socket is closed, and no request is left. */
static void check(void *context)
{
    struct backup_mount *self = context;
    if (self->state == BACKUP_STOPPED && archive_kv_is_idle(&self->archive))
        event_loop_stop(self->mount.events);
}

static void wake(void *context)
{
    event_loop_want_turn(((struct backup_mount *)context)->mount.events);
}

static void on_socket_closed(void *context)
{
    ((struct backup_mount *)context)->state = BACKUP_STOPPED;
    wake(context);
}

static void on_stopped(struct mount *mount)
{
    struct backup_mount *self = self_of(mount);
    self->state = BACKUP_CLOSING_SOCKET;
    if (self->socket)
        socket_close(self->socket, on_socket_closed, self);
    else
        on_socket_closed(self);
}

/* The daemon. After a failed start the loop still runs, to close what has been opened. */
static int run(void *context)
{
    struct backup_mount *self = context;
    struct mount *mount = &self->mount;
    struct err err = {0};
    umask(S_IRWXG | S_IRWXO);
    mount->events =
        event_loop_new(&(struct event_loop_owner){.turn = turn, .check = check, .context = self});
    mount_catch_signals(mount);
    enum err_code code = open_socket(self, &err);
    if (!code)
        code = mount_open(mount, &self->archive.kv, &err);
    if (code)
        mount_stop(mount, true);
    else
        mount_serve(mount, NULL, NULL);
    event_loop_run(mount->events);
    mount_end(mount);
    if (code)
        mount_say(mount, LOG_LEVEL_ERROR, err.text);
    daemon_tell(&self->daemon, code ? CMD_FAILED : CMD_OK, code ? err.text : NULL);
    mount_close(mount);
    event_loop_free(mount->events);
    return code ? CMD_FAILED : CMD_OK;
}

/* ---- starting ---- */

static enum err_code check_allowed(const char *text, struct err *err)
{
    for (const char *word = text; *word; word += strcspn(word, ","), word += strspn(word, ",")) {
        int size = (int)strcspn(word, ",=");
        if (!mount_options_is_for_backup(word, (size_t)size))
            return err_set(err, ERR_INVALID, "a backup has no mount option \"%.*s\"", size, word);
    }
    return ERR_OK;
}

/* Other users are kept out by default: a file may have become private since the backup. */
static enum err_code take_options(struct mount_options *options, const char *text, struct err *err)
{
    mount_options_init(options, geteuid(), getegid(), false);
    enum err_code code = check_allowed(text, err);
    if (!code)
        code = mount_options_parse(options, text, err);
    if (!code)
        code = shown_owner_resolve(options, err);
    shown_owner_set_default(options);
    options->restart = MOUNT_RESTART_OFF;
    options->fs.read_only = true;
    options->fs.inotify = false;
    options->fs.reads = FS_READS_LOCAL;
    options->fs.locks = FS_LOCKS_LOCAL;
    return code;
}

enum err_code backup_mount_suggest_salvage(enum err_code code, struct err *err)
{
    const struct err cause = *err;
    return err_set(err, code, "%s; \"snapshot mount --salvage\" shows what is left", cause.text);
}

static void print_doubtful(struct bytes key)
{
    fputs("not verified: ", stderr);
    terminal_write(stderr, key, TERMINAL_NAME);
    fputc('\n', stderr);
}

/* Opens what is left of a damaged backup, and prints the files that it cannot verify. */
static enum err_code salvage(const char *path, struct store **ret, struct err *err)
{
    FILE *file = fopen(path, "re");
    if (!file)
        return err_set(err, ERR_IO, "%s", strerror(errno));
    enum err_code code = salvage_open_store(file, ret, err);
    if (code)
        return err_wrap(err, code, "the backup is too damaged to be salvaged");
    size_t count = salvage_list_doubtful(*ret, print_doubtful);
    cmd_warn("snapshot",
             "the backup is damaged; files that may be wrong or missing: %zu. The others in the "
             "mount are intact; .snapshot was not checked",
             count);
    return ERR_OK;
}

static enum err_code open_backup(struct backup_mount *self, const char *path, bool salvages,
                                 struct err *err)
{
    struct archive_summary summary = {0};
    struct stat status;
    /* The backup is read in place for as long as it is mounted, so it cannot be a pipe. */
    if (strcmp(path, "-") == 0 ||
        (stat(path, &status) == 0 && !S_ISREG(status.st_mode) && !S_ISBLK(status.st_mode)))
        return err_set(err, ERR_INVALID, "not a regular file: \"%s\"", path);
    FILE *file = fopen(path, "re");
    if (!file)
        return err_set(err, ERR_IO, "%s: \"%s\"", strerror(errno), path);
    enum err_code code = archive_open_store(file, &self->archive.store, &summary, err);
    if (code == ERR_CORRUPT || code == ERR_IO)
        code = salvages ? salvage(path, &self->archive.store, err)
                        : backup_mount_suggest_salvage(code, err);
    if (code)
        return err_wrap(err, code, "mount \"%s\"", path);
    self->file = path_absolute(path);
    /* This is the seed of the inode numbers, so each mount of one backup shows the same ones. */
    self->archive.origin_id = get_le64(summary.digest);
    archive_kv_init(&self->archive);
    return ERR_OK;
}

/* Creates the scratch data folder, with the file that identifies it as that of a backup mount. */
static enum err_code open_folder(struct backup_mount *self, struct err *err)
{
    enum err_code code = scratch_open(&self->folder, scratch_place("/tmp"), err);
    if (code)
        return code;
    if (path_is_within(self->folder.path, self->mountpoint))
        return err_set(
            err, ERR_INVALID,
            "the mount would cover \"%s\"; set TMPDIR to a folder outside the mount point",
            self->folder.path);
    if (mknodat(self->folder.fd, DATADIR_BACKUP_MARK, S_IFREG | 0600, 0) == 0)
        self->daemon.data = anchor_open(self->folder.path);
    return self->daemon.data
               ? ERR_OK
               : err_set_errno(err, errno, "cannot prepare \"%s\"", self->folder.path);
}

static enum err_code prepare(struct backup_mount *self,
                             const struct backup_mount_arguments *arguments, struct err *err)
{
    enum err_code code = handover_take(&self->handover, err);
    if (!code && mount_is_successor(&self->mount))
        code = err_set(err, ERR_INVALID, "a backup cannot take over a mount");
    if (!code)
        code = bounded_check_mount(arguments->directory, err);
    if (!code)
        code = mountpoint_prepare(arguments->directory, &self->mountpoint, err);
    self->mount.mountpoint = self->mountpoint;
    if (!code)
        code = open_backup(self, arguments->file, arguments->salvages, err);
    return code ? code : open_folder(self, err);
}

static int start(struct backup_mount *self, const struct backup_mount_arguments *arguments)
{
    struct err err = {0};
    daemon_fill_standard_streams();
    enum err_code code = prepare(self, arguments, &err);
    int status = code ? cmd_fail("snapshot", code, &err) : mount_run(&self->mount, run, self);
    store_close(self->archive.store);
    anchor_close(self->daemon.data);
    if (status == CMD_OK && !self->mount.events) /* this is the parent of the daemon */
        scratch_leave(&self->folder);
    scratch_close(&self->folder);
    handover_release(&self->handover);
    free(self->file);
    free(self->mountpoint);
    return status;
}

int backup_mount_start(const struct backup_mount_arguments *arguments)
{
    static const struct mount_owner owner = {
        .stopped = on_stopped, .status = write_status, .is_backup = true};
    struct backup_mount self = {
        .mount = {.owner = &owner,
                  .options = &self.options,
                  .daemon = &self.daemon,
                  .handover = &self.handover},
        .daemon = {.command = "snapshot", .foreground = arguments->foreground, .ready_fd = -1},
        .archive = {.clock = clock_system(), .wake = wake, .context = &self}};
    struct err err = {0};
    /* As process 1 of a container, it forks, and the child serves in the foreground. */
    self.daemon.foreground |= init_process_fork("snapshot");
    enum err_code code =
        take_options(&self.options, arguments->options ? arguments->options : "", &err);
    int status = code == ERR_INVALID ? cmd_usage("snapshot", "%s", err.text)
                 : code              ? cmd_fail("snapshot", code, &err)
                                     : start(&self, arguments);
    mount_options_release(&self.options);
    return status;
}
