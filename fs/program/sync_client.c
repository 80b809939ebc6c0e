#include "fs/program/sync_client.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/supervisor.h"
#include "cluster/platform/client_folder.h"
#include "cluster/platform/running_syncs.h"
#include "fs/program/client_core.h"
#include "fs/program/one_shot.h"
#include "fs/request/filesystem.h"
#include "proto/base/mem.h"

/* For the return at a stop. Kubernetes kills after 30 s, and systemd after 90 s. */
#define LEAVE_TIMEOUT_MS 15000
/* For the source's response before that. */
#define REFRESH_TIMEOUT_MS 2000
/* Wrappers such as timeout(1) deliver one request as two signals. */
#define DUPLICATE_SIGNAL_MS 500

/* The order matters. REFRESHING: a stop waits for a barrier, because files on trial may have been
 * confirmed since the source's last message, and must then stay. */
enum stage { FETCHING, INSTALLING_FIRST, INSTALLING, READY, REFRESHING, LEAVING, STOPPING };

struct sync_client {
    struct client_core core;
    struct sync_target *target;
    enum stage stage;
    struct engine *engine; /* NULL: the prefix is not known yet, or it is stopping */
    bool was_busy;         /* the engine, in the last turn */
    bool is_closing_engine;
    struct event_alarm leave_alarm;
    int64_t leaving_since_ms;
    uint64_t barrier;     /* REFRESHING */
    struct one_shot shot; /* for --once */
};

static void say(void *context, enum log_level level, const char *line)
{
    daemon_say(&((struct sync_client *)context)->core.daemon, level, line);
}

static struct hook *hook_of(const struct sync_client *self)
{
    return self->engine ? engine_hook(self->engine) : NULL;
}

static struct engine_state engine_state_of(const struct sync_client *self)
{
    struct engine_state state = {0};
    if (self->engine)
        engine_state_get(self->engine, &state);
    return state;
}

/* ---- stopping ---- */

/* It takes effect in the next turn, because the feeder and the socket may be calling. why may be
 * NULL. */
static void stop(void *context, const struct err *why)
{
    struct sync_client *self = context;
    if (why && self->stage != STOPPING)
        self->core.failure = *why;
    self->stage = STOPPING;
    event_loop_want_turn(self->core.events);
}

static void finish_leaving(struct sync_client *self);

static void abandon_return(struct sync_client *self)
{
    say(self, LOG_LEVEL_WARNING,
        "stopping before the confirmed files are applied; the service may need a reload");
    finish_leaving(self);
}

static void on_leave_alarm(struct event_alarm *alarm)
{
    abandon_return(container_of(alarm, struct sync_client, leave_alarm));
}

static void begin_leaving(struct sync_client *self)
{
    stop(self, NULL);
    if (!self->engine || !engine_leave(self->engine))
        return;
    self->stage = LEAVING;
    self->leave_alarm.fire = on_leave_alarm;
    event_alarm_set(self->core.events, &self->leave_alarm, LEAVE_TIMEOUT_MS);
    client_core_say_goodbye(&self->core);
}

static void on_refresh_alarm(struct event_alarm *alarm)
{
    struct sync_client *self = container_of(alarm, struct sync_client, leave_alarm);
    if (self->stage == REFRESHING)
        begin_leaving(self);
}

static bool awaits_refresh(const struct sync_client *self)
{
    struct mirror_state shown;
    mirror_state_get(self->core.shown, &shown);
    return shown.is_on_trial && shown.is_connected && shown.barrier < self->barrier;
}

static void request_stop(void *context)
{
    struct sync_client *self = context;
    struct err err;
    bool is_awaited =
        self->core.arguments->is_once || (self->stage < READY && !self->core.daemon.foreground);
    if (self->stage >= REFRESHING)
        return;
    err_set(&err, ERR_CANCELED, "stopped before the files were applied");
    stop(self, is_awaited ? &err : NULL);
    self->leaving_since_ms = fs_now_ms();
    self->barrier = self->engine ? mirror_request_barrier(self->core.shown) : 0;
    if (!awaits_refresh(self)) {
        begin_leaving(self);
        return;
    }
    self->stage = REFRESHING;
    self->leave_alarm.fire = on_refresh_alarm;
    event_alarm_set(self->core.events, &self->leave_alarm, REFRESH_TIMEOUT_MS);
}

static void on_signal(void *context, int number)
{
    struct sync_client *self = context;
    say(self, LOG_LEVEL_INFO, number == SIGINT ? "stopping on SIGINT" : "stopping on SIGTERM");
    if (self->stage == LEAVING && fs_now_ms() - self->leaving_since_ms > DUPLICATE_SIGNAL_MS)
        abandon_return(self);
    else
        request_stop(self);
}

static void on_engine_closed(void *context)
{
    struct sync_client *self = context;
    self->is_closing_engine = false;
    event_loop_want_turn(self->core.events);
}

static void close_parts(struct sync_client *self)
{
    struct engine *engine = self->engine;
    self->engine = NULL;
    event_alarm_stop(&self->leave_alarm);
    self->is_closing_engine = engine != NULL;
    if (engine)
        engine_close(engine, on_engine_closed, self);
    if (self->core.receiver.mirror)
        mirror_stop(self->core.receiver.mirror);
    client_core_stop(&self->core, true);
}

static bool is_idle(void *context)
{
    return !((struct sync_client *)context)->is_closing_engine;
}

/* ---- the socket ---- */

static void write_status(void *context, const struct status_writer *to)
{
    const struct sync_client *self = context;
    const struct engine_state state = engine_state_of(self);
    client_core_write_status(
        &self->core,
        (struct client_status){.problem = state.problem ? state.problem->text : NULL,
                               .hook = hook_of(self),
                               .shows_output = true},
        to);
    client_status_write_sync(to, self->target, &state);
}

static enum err_code retry(struct sync_client *self, bool forces, struct err *err)
{
    if (!self->engine || self->stage == LEAVING)
        return err_set(err, ERR_INVALID, "the sync client is starting or stopping");
    bool has_retried = gate_retry(self->core.receiver.gate);
    has_retried |= engine_retry(self->engine);
    has_retried |= hook_retry(hook_of(self), NULL) == ERR_OK;
    event_loop_want_turn(self->core.events);
    if (!forces)
        return has_retried
                   ? ERR_OK
                   : err_set(err, ERR_INVALID, "nothing has failed; --force repeats all steps");
    engine_refresh(self->engine);
    return self->core.options->on_change ? hook_force(hook_of(self), err) : ERR_OK;
}

static enum err_code act(void *context, const struct socket_mount *request, struct buf *ret,
                         struct err *err)
{
    struct sync_client *self = context;
    if (request->action == SOCKET_MOUNT_ADOPT)
        return client_core_adopt(&self->core, ret, err);
    if (request->action != SOCKET_MOUNT_RETRY)
        return err_set(err, ERR_INVALID, "a sync client cannot do that");
    enum err_code code = retry(self, request->token != 0, err);
    if (!code)
        buf_append_format(ret, "trying again; \"concordfs status\" has the result\n");
    return code;
}

/* ---- the engine ---- */

static void on_engine_changed(void *context)
{
    struct sync_client *self = context;
    self->core.is_report_stale = true;
    event_loop_want_turn(self->core.events);
}

static void begin_check(void *context, kv_rev revision, bool is_repeat)
{
    engine_check(((struct sync_client *)context)->engine, revision, is_repeat);
}

static void on_decided(void *context, const struct hook_status *result)
{
    gate_decide(((struct sync_client *)context)->core.receiver.gate, result);
}

/* Opens it once a mirror has a copy, which tells the prefix. */
static void open_engine(struct sync_client *self)
{
    struct client_core *core = &self->core;
    const struct mount_options *options = core->options;
    struct mirror_state copy;
    struct err err;
    mirror_state_get(core->shown, &copy);
    if (!copy.has_copy)
        mirror_state_get(core->receiver.mirror, &copy);
    if (!copy.has_copy)
        return;
    if (client_core_choose_prefix(core, copy.source.prefix, &err) != ERR_OK) {
        stop(self, &err);
        return;
    }
    self->engine =
        engine_open(&(struct engine_options){.received = mirror_kv(core->receiver.mirror),
                                             .shown = mirror_kv(core->shown),
                                             .layout = fs_options_layout(&options->fs),
                                             .directory = core->directory,
                                             .data_path = core->folder.path,
                                             .data_route = core->folder.anchor->route,
                                             .scope = &self->target->scope,
                                             .render = options->render,
                                             .check = options->check,
                                             .on_change = options->on_change,
                                             .probe = options->probe,
                                             .check_uses_candidate = options->check_uses_candidate,
                                             .deletes_strays = core->arguments->deletes_strays,
                                             .is_once = core->arguments->is_once,
                                             .timeout_ms = options->on_change_timeout_ms,
                                             .grace_ms = options->probe_grace_ms,
                                             .loop = event_loop_uv(core->events),
                                             .wake = on_engine_changed,
                                             .decided = on_decided,
                                             .say = say,
                                             .context = self});
}

static void turn_engine(struct sync_client *self)
{
    struct client_core *core = &self->core;
    const struct gate_state gate = client_core_state(core);
    const struct mirror_state shown = gate.mirror;
    struct mirror_state own; /* without the side of received */
    mirror_state_get(core->shown, &own);
    bool awaits_source = core->feeder && !own.is_connected && !core->outage.code;
    bool is_wanted = own.is_connected && gate.rejection.outcome != HOOK_FAILED;
    bool lacks_space = shown.fault && shown.fault->code == ERR_NO_SPACE;
    struct feeder_identity identity = {0};
    if (self->stage == FETCHING && shown.has_copy) {
        self->stage = core->is_first ? INSTALLING_FIRST : INSTALLING;
        client_core_commit(core);
    }
    if (core->feeder)
        core->feeder->identify(core->feeder, &identity);
    const char *name = core->arguments->start.name; /* which the feeder of etcd does not know */
    engine_turn(self->engine,
                &(struct engine_input){.has_copy = shown.has_copy,
                                       .has_unsaved_change = shown.has_unsaved_change,
                                       .is_broken = shown.is_broken,
                                       .change_count = shown.change_count,
                                       .adopted = shown.source.adopted,
                                       .durable = {shown.source.cluster_id, shown.durable,
                                                   shown.durable_through, shown.source.returned_to},
                                       .fallback = shown.fallback,
                                       .scrubbed = shown.scrubbed,
                                       .oldest_stored = shown.oldest_stored,
                                       .is_on_trial = own.is_on_trial,
                                       .is_wanted = is_wanted,
                                       .lacks_space = lacks_space,
                                       .awaits_source = awaits_source,
                                       .name = name ? name : identity.name,
                                       .group = identity.group});
    hook_set_rollout(hook_of(self), shown.rollout, shown.test);
}

/* ---- the loop ---- */

/* A revision is reported when its files are installed. */
static void report(struct sync_client *self, const struct engine_state *state)
{
    struct gate_state gate = client_core_state(&self->core);
    gate.mirror.source.cluster_id = state->installed.cluster_id;
    gate.mirror.source.returned_to = state->installed.returned_to;
    gate.mirror.durable = state->installed.revision;
    gate.mirror.durable_through = state->installed.through;
    gate.mirror.oldest_stored = state->oldest_stored;
    if (state->overflowed && gate.rejection.outcome != HOOK_FAILED) {
        gate.rejected_cluster_id = state->installed.cluster_id;
        gate.rejection = (struct hook_status){.outcome = HOOK_FAILED,
                                              .command = HOOK_VET,
                                              .exit_status = 1,
                                              .first = state->overflowed,
                                              .last = state->overflowed,
                                              .message = "the disk became full during the rollout"};
    }
    if (client_core_update_report(&self->core, &gate, hook_of(self)) == CLIENT_NO_NEWS)
        return;
    self->core.report.output_changed = state->output_changed;
    client_core_send_report(&self->core, state->problem ? state->problem->text : NULL);
}

static void warn_of_absent_files(const struct sync_client *self)
{
    const struct engine_state state = engine_state_of(self);
    char *warning = client_status_sync_warning(&state);
    if (!warning)
        return;
    char *line = mem_xformat("warning: %s", warning);
    daemon_announce(&self->core.daemon, line);
    free(line);
    free(warning);
}

static void become_ready(struct sync_client *self, const struct err *problem)
{
    struct client_core *core = &self->core;
    const struct err *warning = problem ? problem : &core->refusal;
    if (problem && self->stage == INSTALLING_FIRST) {
        stop(self, problem);
        return;
    }
    char *line = mem_xformat("syncing \"%s\", data in \"%s\"", core->directory, core->folder.path);
    say(self, LOG_LEVEL_INFO, line);
    free(line);
    warn_of_absent_files(self);
    self->stage = READY;
    supervisor_ready(getpid());
    daemon_tell(&core->daemon, CMD_OK, warning->code ? warning->text : NULL);
    running_syncs_enter(core->daemon.data); /* daemon_tell has left it */
}

static void follow_engine(struct sync_client *self)
{
    const struct engine_state state = engine_state_of(self);
    struct err failure = {0};
    if (!state.installed.revision && !state.problem)
        return;
    report(self, &state);
    if (self->core.arguments->is_once &&
        one_shot_is_over(&self->shot, &state, hook_of(self), &failure)) {
        warn_of_absent_files(self);
        stop(self, &failure);
    } else if (!self->core.arguments->is_once && self->stage < READY) {
        become_ready(self, state.problem);
    }
}

/* The last report names the files that stay, unless that would hide an earlier failure. */
static void finish_leaving(struct sync_client *self)
{
    const struct engine_state state = engine_state_of(self);
    if (state.is_withheld && self->core.report.hook.outcome != HOOK_FAILED)
        report(self, &state);
    stop(self, NULL);
}

static int64_t earlier(int64_t left_ns, int64_t right_ns)
{
    return left_ns < right_ns ? left_ns : right_ns;
}

static int64_t turn_files(struct sync_client *self)
{
    int64_t due_ns = INT64_MAX;
    turn_engine(self);
    if (self->stage == REFRESHING && !awaits_refresh(self))
        begin_leaving(self);
    if (self->stage == STOPPING)
        return due_ns;
    if (self->stage == LEAVING) {
        if (engine_has_left(self->engine))
            finish_leaving(self);
        return due_ns;
    }
    if (self->core.arguments->is_once && self->stage != FETCHING)
        due_ns = one_shot_turn(&self->shot, &self->core, self->engine);
    bool is_busy = !engine_may_check(self->engine);
    if (is_busy || self->was_busy)
        client_core_trim_later(&self->core);
    self->was_busy = is_busy;
    bool may_check = !is_busy && !self->shot.has_verdict;
    due_ns = earlier(due_ns, receiver_turn_gate(&self->core.receiver, may_check));
    if (self->stage != FETCHING && self->stage != REFRESHING)
        follow_engine(self);
    return due_ns;
}

static int64_t turn(void *context)
{
    struct sync_client *self = context;
    struct client_core *core = &self->core;
    if (self->stage == STOPPING && !core->has_stopped)
        close_parts(self);
    mirror_hold(core->shown, self->engine && engine_needs_standstill(self->engine));
    int64_t due_ns = mirror_turn(core->shown);
    if (!core->receiver.mirror)
        return due_ns;
    due_ns = earlier(due_ns, receiver_turn_mirror(&core->receiver));
    const struct gate_state gate = client_core_state(core);
    if (self->stage != STOPPING)
        client_core_note_state(core, &gate);
    if (self->stage == FETCHING && !self->engine)
        open_engine(self);
    return self->stage != STOPPING && self->engine ? earlier(due_ns, turn_files(self)) : due_ns;
}

/* ---- starting ---- */

static void serve(struct sync_client *self)
{
    struct client_core *core = &self->core;
    event_loop_on_signal(core->events, SIGTERM, on_signal, self);
    event_loop_on_signal(core->events, SIGINT, on_signal, self);
    running_syncs_enter(core->daemon.data);
    client_core_start(core);
    if (!core->receiver.mirror)
        stop(self, &core->refusal);
    event_loop_run(core->events);
}

static int run(void *context)
{
    struct sync_client *self = context;
    struct client_core *core = &self->core;
    struct err err = {0};
    enum err_code code = client_core_open(core, &err);
    if (!code)
        code = client_core_check_rights(core->options, &err); /* of a remembered --check */
    if (!code)
        code = sync_target_prepare(self->target, &core->folder, &core->daemon, &err);
    if (code)
        core->failure = err;
    else
        serve(self);
    int status = client_core_conclude(core);
    client_core_close(core);
    return status;
}

int sync_client_start(struct mount_arguments *arguments, struct sync_target *target,
                      struct bytes invitation)
{
    static const struct client_owner owner = {.turn = turn,
                                              .is_idle = is_idle,
                                              .fail = stop,
                                              .check = begin_check,
                                              .socket = {.refusal = CLIENT_FOLDER_SYNC_REFUSAL,
                                                         .may_lack_proc = true,
                                                         .status = write_status,
                                                         .mount = act,
                                                         .stop = request_stop}};
    struct sync_client self = {.core = {.owner = &owner,
                                        .context = &self,
                                        .arguments = arguments,
                                        .directory = target->directory,
                                        .invitation = invitation},
                               .target = target};
    struct err err = {0};
    client_core_init(&self.core);
    enum err_code code = client_core_try_folder(&self.core, target->data_path, &err);
    int status = code ? supervisor_status(code, cmd_fail("sync", code, &err))
                      : daemon_run(&self.core.daemon, run, &self);
    client_core_release(&self.core);
    return status;
}
