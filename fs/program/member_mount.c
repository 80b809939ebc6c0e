#include "fs/program/member_mount.h"

#include <sys/stat.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/process/supervisor.h"
#include "cluster/fleet/reports.h"
#include "cluster/platform/founding.h"
#include "cluster/serve/loop_uv.h"
#include "fs/kernel/mount_error.h"
#include "fs/program/covered.h"
#include "fs/program/mount.h"
#include "fs/program/shown_owner.h"
#include "fs/program/successor.h"

struct member_mount {
    struct mount mount;
    struct daemon daemon;
    const struct start_options *start;
    struct member *member;
    bool has_run;            /* member_run was called, which ends with a stopped member */
    struct kv_request first; /* its response means that the mount serves */
};

static struct member_mount *self_of(struct mount *mount)
{
    return container_of(mount, struct member_mount, mount);
}

static void progress(void *context, const char *line)
{
    daemon_progress(&self_of(context)->daemon, line);
    mount_progress(context);
}

static void announce(void *context, const char *line)
{
    daemon_announce(&self_of(context)->daemon, line);
}

static void on_stopped(struct mount *mount)
{
    member_stop(self_of(mount)->member);
}

static bool resigns(struct mount *mount)
{
    return member_resign(self_of(mount)->member);
}

static void write_status(struct mount *mount, const struct status_writer *to)
{
    member_write_status(self_of(mount)->member, to);
}

/* Reports the state of --on-change to the member, which passes it on like the report of a host.
 * Until the hook exists, the report says that the mount is starting. */
static void on_hook_changed(struct mount *mount)
{
    struct host_report report = {.hook.outcome = HOOK_SUCCEEDED}; /* for no revision yet */
    const char *problem =
        mount->hook ? mount_problem(mount) : "the mount is still starting; try again later";
    if (mount->hook)
        hook_status_get(mount->hook, &report.hook);
    snprintf(report.problem, sizeof report.problem, "%s", problem ? problem : "");
    reports_update_mount(member_reports(self_of(mount)->member),
                         bytes_of_text(mount->options->fs.prefix), &report);
}

static enum err_code act(void *context, const struct socket_mount *request, struct buf *ret,
                         struct err *err)
{
    if (request->action != SOCKET_MOUNT_ADOPT)
        return mount_act(context, request, ret, err);
    return err_set(err, ERR_INVALID, "this is the mount of a member, which has no copy to replace");
}

/* ---- starting ---- */

/* Begins to serve even without a quorum, unless the member is still catching up. */
static void on_first_response(struct kv_request *request, enum err_code code)
{
    struct member_mount *self = container_of(request, struct member_mount, first);
    if (code == ERR_CLOSING)
        return; /* it ends before it has served */
    if (code != ERR_OK && member_is_behind(self->member) && !self->mount.is_stopping) {
        kv_submit(member_kv(self->member), request); /* its state is still arriving */
        return;
    }
    member_report_client_port(self->member);
    mount_serve(&self->mount, code == ERR_OK ? NULL : " (without a quorum yet)",
                member_warning(self->member));
}

/* Submits the request whose response lets the mount serve. Normally it is a read barrier, which
 * waits for a quorum. There are two exceptions:
 *
 *   - A successor has a short, fixed timeout, because programs are waiting for the mount. With
 *     reads=local it waits for one election, and otherwise as long as a request does by default.
 *   - With reads=local, a member of a cluster that already has data needs no quorum to serve it,
 *     so any local read will do.
 */
static void submit_first_request(struct member_mount *self)
{
    const struct kv_status *status = fs_status(self->mount.fs);
    self->first = (struct kv_request){.kind = KV_CURRENT, .done = on_first_response};
    bool is_local = self->mount.options->fs.reads == FS_READS_LOCAL;
    if (mount_is_successor(&self->mount)) {
        self->first.timeout_ms = is_local ? FS_ELECTION_WAIT_MS : TIMEO_DEFAULT_MS;
        self->first.is_timeout_fixed = true;
    } else if (is_local && status->member_count > 1 && status->revision > 1) {
        self->first.kind = KV_RANGE;
        self->first.range =
            (struct kv_range){.key = BYTES_LITERAL("\0"), .count_only = true, .serializable = true};
    }
    kv_submit(member_kv(self->member), &self->first);
}

static enum err_code serve(struct member_mount *self, struct err *err)
{
    struct mount *mount = &self->mount;
    struct member_options options = {
        .data_path = self->daemon.data->route,
        .start = *self->start,
        .timeo_ms = mount->options->fs.timeo_ms,
        .read_leases = mount->options->fs.reads == FS_READS_LEASE,
        .serves_clients = true,
        .reported_prefix = mount->options->on_change ? mount->options->fs.prefix : NULL,
        .log = mount_say,
        .progress = progress,
        .announce = announce,
        .log_context = mount};
    enum err_code code = member_open(&self->member, &options, err);
    if (code != ERR_OK)
        return code;
    mount->events = member_events(self->member);
    if (options.reported_prefix)
        on_hook_changed(mount);
    const char *warning = shown_owner_loss_warning(mount->options, false);
    if (warning)
        daemon_announce(mount->daemon, warning);
    covered_warn_of_files(mount, "to share them, unmount, move them elsewhere, mount again, and "
                                 "copy them in");
    code = mount_open(mount, member_kv(self->member), err);
    if (code != ERR_OK)
        return code;
    mount_catch_signals(mount);
    member_set_mount(self->member, &(struct member_mount_calls){mount_settle, mount_settle_kernel,
                                                                mount_is_settled, act,
                                                                mount_write_status, mount});
    member_set_asked_to_stop(self->member, mount_request_stop, mount);
    submit_first_request(self);
    self->has_run = true;
    return member_run(self->member, err);
}

static int run(void *context)
{
    struct member_mount *self = context;
    struct err err = {0};
    umask(0);
    enum err_code code = serve(self, &err);
    successor_yield(&self->mount, code);
    mount_end(&self->mount);
    if (code != ERR_OK)
        mount_say(&self->mount, LOG_LEVEL_ERROR, err.text);
    daemon_tell(&self->daemon, daemon_exit(code), code != ERR_OK ? err.text : NULL);
    kv_request_release(&self->first);
    mount_close(&self->mount);
    if (self->member && !self->has_run)
        member_stop_now(self->member);
    if (self->member && member_close(self->member, &err) != ERR_OK && code == ERR_OK)
        mount_say(&self->mount, LOG_LEVEL_ERROR, err.text);
    return daemon_exit(code);
}

/* Reduces the start options of a successor to its peers, since the data folder has all others. */
static void keep_unstored_options(struct start_options *start)
{
    struct start_options kept = {.peer_count = start->peer_count};
    memcpy(kept.peers, start->peers, sizeof(kept.peers));
    *start = kept;
}

int member_mount_start(struct mount_arguments *arguments, const char *mountpoint,
                       const char *data_path, struct bytes joined)
{
    static const struct mount_owner owner = {.stopped = on_stopped,
                                             .hook_changed = on_hook_changed,
                                             .more_status = write_status,
                                             .resigns = resigns};
    struct member_mount self = {.mount = {.owner = &owner,
                                          .options = &arguments->options,
                                          .daemon = &self.daemon,
                                          .handover = arguments->handover,
                                          .mountpoint = mountpoint},
                                .daemon = {.command = "mount",
                                           .joined = joined,
                                           .foreground = arguments->foreground,
                                           .keeps_group = arguments->is_helper,
                                           .ready_fd = -1},
                                .start = &arguments->start};
    struct err err = {0};
    enum err_code code = ERR_OK;
    /* An ordinary user's default data folder is not the one that a line of fstab has for root. */
    const char *claimed = arguments->is_helper && geteuid() != 0 ? NULL : mountpoint;
    bool is_first = !mount_is_successor(&self.mount);
    bool has_peers = arguments->start.join || arguments->start.cluster;
    if (is_first && claimed && !arguments->options.data_path)
        code = founding_check_mountpoint(mountpoint, data_path,
                                         has_peers ? FOUNDING_WITH_PEERS : FOUNDING_ALONE, &err);
    if (!is_first)
        keep_unstored_options(&arguments->start);
    else if (code == ERR_OK)
        code = daemon_try_folder(&self.daemon, data_path, claimed, &arguments->start, &err);
    /* A cluster that a failed mount has founded would block a later join. */
    if (code == ERR_OK && is_first && !arguments->start.join &&
        !datadir_may_have_identity(data_path))
        code = mount_error_predict(mountpoint, &err);
    int status = code == ERR_OK ? mount_run(&self.mount, run, &self)
                                : supervisor_status(code, cmd_fail("mount", code, &err));
    anchor_close(self.daemon.data);
    return status;
}
