#include "fs/program/client_mount.h"

#include <unistd.h>

#include "cluster/command/supervisor.h"
#include "fs/program/checker.h"
#include "fs/program/client_core.h"
#include "fs/program/covered.h"
#include "fs/program/shown_owner.h"
#include "fs/request/filesystem.h"

struct client_mount {
    struct mount mount; /* the context of all callbacks */
    struct client_core core;
    struct checker *checker; /* NULL: the receiver is not open */
    bool is_settling;        /* the report is held back */
};

static struct client_mount *self_of(struct mount *mount)
{
    return container_of(mount, struct client_mount, mount);
}

static void fail(void *context, const struct err *why)
{
    struct client_mount *self = self_of(context);
    if (!self->core.failure.code && !self->mount.is_stopping)
        self->core.failure = *why;
    mount_stop(&self->mount, false);
}

/* ---- status and socket ---- */

static void write_status_for(struct client_mount *self, uid_t uid, const struct status_writer *to)
{
    client_core_write_status(&self->core,
                             (struct client_status){.problem = mount_problem(&self->mount),
                                                    .hook = self->mount.hook,
                                                    .shows_output = uid == 0 || uid == geteuid()},
                             to);
}

/* Only root and the daemon's user can use the socket. */
static void write_status(void *context, const struct status_writer *to)
{
    write_status_for(self_of(context), 0, to);
}

static void append_status(struct mount *mount, uid_t uid, struct buf *ret)
{
    write_status_for(self_of(mount), uid, &(struct status_writer){.text = ret});
}

static enum err_code act(void *context, const struct socket_mount *request, struct buf *ret,
                         struct err *err)
{
    return request->action == SOCKET_MOUNT_ADOPT
               ? client_core_adopt(&self_of(context)->core, ret, err)
               : mount_act(context, request, ret, err);
}

static bool retry_check(struct mount *mount)
{
    struct gate *gate = self_of(mount)->core.receiver.gate;
    return gate && gate_retry(gate);
}

/* ---- reports ---- */

static void send_report(void *context)
{
    struct client_mount *self = self_of(context);
    if (self->mount.is_stopping)
        return;
    if (self->is_settling)
        event_loop_want_turn(self->mount.events); /* there may be a newer one */
    self->is_settling = false;
    client_core_send_report(&self->core, mount_problem(&self->mount));
}

/* A revision is reported when it is durable and the kernel has forgotten what it replaces. */
static void update_report(struct client_mount *self, const struct gate_state *gate)
{
    if (self->is_settling)
        return;
    enum client_news news = client_core_update_report(&self->core, gate, self->mount.hook);
    self->is_settling = news == CLIENT_NEW_REVISION && !mount_is_settled(&self->mount);
    if (self->is_settling)
        mount_settle_kernel(&self->mount, send_report, &self->mount);
    else if (news != CLIENT_NO_NEWS)
        send_report(&self->mount);
}

static void on_hook_changed(struct mount *mount)
{
    self_of(mount)->core.is_report_stale = true;
    event_loop_want_turn(mount->events);
}

/* ---- mounting ---- */

static void mount_copy(struct client_mount *self, const struct mirror_state *state)
{
    struct err err = {0};
    const char *warning =
        state->source.is_guarded ? shown_owner_warning(self->mount.options) : NULL;
    if (warning)
        daemon_announce(&self->core.daemon, warning);
    covered_warn_of_files(&self->mount);
    if (client_core_choose_prefix(&self->core, state->source.prefix, &err) != ERR_OK ||
        mount_open(&self->mount, mirror_kv(self->core.shown), &err) != ERR_OK) {
        fail(&self->mount, &err);
        return;
    }
    client_core_commit(&self->core);
    mount_serve(&self->mount, NULL, self->core.refusal.code ? self->core.refusal.text : NULL);
}

static void on_adopted(void *context)
{
    struct client_mount *self = self_of(context);
    if (self->mount.fs && !self->mount.is_stopping)
        fs_forget_versions(self->mount.fs);
}

/* ---- the loop ---- */

/* The first check precedes the mount. Later ones wait for --on-change. */
static bool prepare_check(struct client_mount *self)
{
    struct mirror_state shown, received;
    struct err err;
    mirror_state_get(self->core.shown, &shown);
    mirror_state_get(self->core.receiver.mirror, &received);
    if (self->mount.is_stopping || !received.has_copy)
        return false;
    if (shown.has_copy)
        return self->mount.is_serving && !hook_needs_standstill(self->mount.hook);
    if (client_core_choose_prefix(&self->core, received.source.prefix, &err) != ERR_OK)
        fail(&self->mount, &err);
    return !self->mount.is_stopping;
}

static int64_t turn_mirrors(struct client_mount *self)
{
    bool is_strict = self->mount.options->fs.reads == FS_READS_STRICT;
    mirror_hold(self->core.shown, !is_strict && hook_needs_standstill(self->mount.hook));
    int64_t due_ns = mirror_turn(self->core.shown);
    int64_t checker_due_ns =
        self->checker ? checker_turn(self->checker, prepare_check(self)) : due_ns;
    return checker_due_ns < due_ns ? checker_due_ns : due_ns;
}

static int64_t turn(void *context)
{
    struct client_mount *self = self_of(context);
    int64_t due_ns = turn_mirrors(self);
    if (self->mount.is_stopping)
        return due_ns;
    const struct gate_state gate = client_core_state(&self->core);
    const struct mirror_state *state = &gate.mirror;
    client_core_note_state(&self->core, &gate);
    if (state->has_copy && !self->mount.fs)
        mount_copy(self, state);
    hook_set_rollout(self->mount.hook, state->rollout, state->test);
    if (state->has_copy && !self->mount.is_stopping)
        update_report(self, &gate);
    return due_ns;
}

static void begin_check(void *context, kv_rev revision, bool is_repeat)
{
    checker_begin(self_of(context)->checker, revision, is_repeat);
}

static bool is_idle(void *context)
{
    return checker_is_idle(self_of(context)->checker);
}

static void on_stopped(struct mount *mount)
{
    client_core_stop(&self_of(mount)->core, mount->unmounts);
    checker_stop(self_of(mount)->checker);
}

/* ---- starting ---- */

static void serve(struct client_mount *self)
{
    struct client_core *core = &self->core;
    shown_owner_set_default(core->options);
    mount_catch_signals(&self->mount);
    if (core->is_first)
        covered_inherit_label(&self->mount);
    checker_clear(&core->folder);
    client_core_start(core);
    if (core->receiver.gate)
        self->checker = checker_new(&self->mount, &core->receiver);
    event_loop_run(core->events);
    mount_end(&self->mount);
}

static int run(void *context)
{
    struct client_mount *self = self_of(context);
    struct client_core *core = &self->core;
    struct err err = {0};
    enum err_code code = client_core_open(core, &err);
    self->mount.events = core->events;
    mount_restart_yield(&self->mount, code);
    if (code == ERR_OK)
        serve(self);
    else
        core->failure = err;
    if (!core->failure.code && !self->mount.fs && !core->daemon.foreground)
        err_set(&core->failure, ERR_CANCELED, "stopped before the first copy was complete");
    int status = client_core_conclude(core);
    mount_close(&self->mount);
    checker_free(self->checker);
    client_core_close(core);
    return status;
}

int client_mount_start(struct mount_arguments *arguments, const char *mountpoint,
                       const char *data_path, struct bytes invitation)
{
    static const struct mount_owner owner = {.stopped = on_stopped,
                                             .hook_changed = on_hook_changed,
                                             .status = append_status,
                                             .retry = retry_check,
                                             .always_reports = true};
    static const struct client_owner core_owner = {.turn = turn,
                                                   .is_idle = is_idle,
                                                   .fail = fail,
                                                   .check = begin_check,
                                                   .adopted = on_adopted,
                                                   .progressed = mount_progress,
                                                   .socket = {.refusal = DATADIR_CLIENT_REFUSAL,
                                                              .status = write_status,
                                                              .mount_status = mount_write_status,
                                                              .mount = act,
                                                              .stop = mount_request_stop}};
    struct client_mount self = {.mount = {.owner = &owner,
                                          .options = &arguments->options,
                                          .daemon = &self.core.daemon,
                                          .handover = arguments->handover,
                                          .mountpoint = mountpoint},
                                .core = {.owner = &core_owner,
                                         .context = &self.mount,
                                         .arguments = arguments,
                                         .directory = mountpoint,
                                         .invitation = invitation}};
    struct err err = {0};
    bool is_successor = mount_is_successor(&self.mount);
    if (!is_successor && client_core_check_rights(&arguments->options, &err) != ERR_OK)
        return cmd_usage("mount", "%s", err.text);
    client_core_init(&self.core);
    enum err_code code =
        is_successor ? ERR_OK : client_core_try_folder(&self.core, data_path, &err);
    int status = code ? supervisor_status(code, cmd_fail("mount", code, &err))
                      : mount_run(&self.mount, run, &self.mount);
    client_core_release(&self.core);
    return status;
}
