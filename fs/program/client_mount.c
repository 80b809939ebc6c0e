#include "fs/program/client_mount.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/command/process/supervisor.h"
#include "cluster/platform/client_folder.h"
#include "fs/hook/runner.h"
#include "fs/host/host.h"
#include "fs/program/candidate.h"
#include "fs/program/client_core.h"
#include "fs/program/covered.h"
#include "fs/program/mount.h"
#include "fs/program/mountpoint.h"
#include "fs/program/receiver.h"
#include "fs/program/shown_owner.h"
#include "fs/program/successor.h"
#include "fs/request/filesystem.h"
#include "proto/base/mem.h"

/* ---- --check ---- */

/* The runs of --check in the daemon of a client mount.
 *
 * The gate (cluster/mirror/gate.h) holds each new state in the received mirror, and requests a
 * check. The checker mounts that mirror as a candidate, runs the command, closes the candidate, and
 * only then gives the result to the gate.
 *
 *     DATA/candidate/files    the mount point of a candidate (candidate.h)
 *     DATA/check.process      the running command (fs/hook/launch.h)
 *
 * Loop thread only.
 */

struct checker;

#define FILES RECEIVER_FOLDER "/files"
#define CLOSE_POLL_NS NS_PER_MS

enum stage { IDLE, RUNNING, ENDED /* its candidate is being closed */ };

struct checker {
    struct mount *mount;
    struct host *host;
    const struct datadir *folder;
    struct runner *runner; /* NULL: it is closed */
    char *files_path;      /* the path of FILES, not its route (anchor.h) */
    bool is_stopping;

    enum stage stage;
    struct candidate *candidate;
    bool is_repeat; /* the run repeats a check, so it is logged only if the outcome differs */
    struct hook_status result;
};

/* ---- a run ---- */

/* On a full disk this fails. The check reports that, and the next one tries again. */
static void make_folder(const struct checker *checker)
{
    char *files = datadir_route(checker->folder, FILES);
    (void)mkdir(files, S_IRWXU);
    free(files);
}

static int64_t timeout_ms_of(const struct mount_options *options)
{
    return options->on_change_timeout_ms ? options->on_change_timeout_ms : HOOK_TIMEOUT_DEFAULT_MS;
}

static void on_run_ended(void *context, const struct hook_status *result)
{
    struct checker *checker = context;
    char *line = result->outcome == HOOK_SUCCEEDED
                     ? mem_xformat("check accepted revision %" PRId64, result->first)
                     : mem_xformat("check rejected revision %" PRId64 " with exit status %d%s%s",
                                   result->first, result->exit_status,
                                   result->message[0] ? ": " : "", result->message);
    if (!checker->is_repeat || result->outcome != checker->result.outcome)
        mount_say(checker->mount,
                  result->outcome == HOOK_SUCCEEDED ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING, line);
    free(line);
    checker->result = *result;
    checker->stage = ENDED;
    event_loop_want_turn(checker->mount->events);
}

/* Performs host_output.check.
 * A state that cannot be checked is rejected. */
static void checker_begin(struct checker *checker, kv_rev revision, bool is_repeat)
{
    const struct mount *mount = checker->mount;
    const struct mount_options *options = mount->options;
    struct err err = {0};
    CHECK(checker->stage == IDLE);
    checker->is_repeat = is_repeat;
    checker->stage = RUNNING;
    make_folder(checker);
    if (candidate_open(&checker->candidate, mount->events, mirror_kv(checker->host->received),
                       options, checker->files_path, &err) != ERR_OK) {
        struct hook_status result = {.outcome = HOOK_FAILED,
                                     .first = revision,
                                     .exit_status = EXIT_NOT_STARTED,
                                     .command = HOOK_CHECK};
        snprintf(result.message, sizeof result.message, "%.*s", HOST_REPORT_TEXT_SIZE - 1,
                 err.text);
        on_run_ended(checker, &result);
        return;
    }
    const struct launch launch = {.command = options->check,
                                  .mountpoint = mount->mountpoint,
                                  .revision = revision,
                                  .candidate = options->check_uses_candidate ? checker->files_path
                                                                             : mount->mountpoint,
                                  .overlay_fd = candidate_fd(checker->candidate)};
    runner_start(checker->runner,
                 &(struct run){.kind = HOOK_CHECK,
                               .launch = launch,
                               .timeout_ms = timeout_ms_of(options),
                               .is_quiet = checker->is_repeat},
                 NULL);
}

/* Performs host_output.before_gate. No check begins unless may_check is set. */
static struct output_turn checker_turn(struct checker *checker, bool may_check)
{
    if (checker->stage == ENDED) {
        if (!candidate_close(checker->candidate))
            return (struct output_turn){OUTPUT_SKIPS_GATE,
                                        clock_monotonic_ns(clock_system()) + CLOSE_POLL_NS};
        checker->candidate = NULL;
        checker->stage = IDLE;
        if (!checker->is_stopping)
            gate_decide(checker->host->gate, &checker->result);
    }
    if (checker->is_stopping)
        return (struct output_turn){OUTPUT_SKIPS_GATE, INT64_MAX};
    return (struct output_turn){may_check ? OUTPUT_ALLOWS_CHECK : OUTPUT_DEFERS_CHECK, INT64_MAX};
}

/* ---- life ---- */

/* Takes away the dead candidate that a killed daemon may have left in folder. */
static void checker_clear(const struct datadir *folder)
{
    char *parent = datadir_route(folder, RECEIVER_FOLDER), *path = datadir_path(folder, FILES);
    struct err ignored;
    if (access(parent, F_OK) == 0)
        (void)!mountpoint_clear(path, &ignored);
    free(path);
    free(parent);
}

/* All are borrowed, and host has a gate. */
static struct checker *checker_new(struct mount *mount, struct host *host,
                                   const struct datadir *folder)
{
    struct checker *checker = mem_xzalloc(sizeof *checker);
    checker->mount = mount;
    checker->host = host;
    checker->folder = folder;
    checker->files_path = datadir_path(folder, FILES);
    checker->runner = runner_new(&(struct runner_options){.name = "check",
                                                          .data_path = folder->anchor->route,
                                                          .loop = event_loop_uv(mount->events),
                                                          .say = mount_say,
                                                          .say_context = mount,
                                                          .ended = on_run_ended,
                                                          .context = checker});
    return checker;
}

/* A command that was killed has no result, but its candidate must still be closed. */
static void on_runner_closed(void *context)
{
    struct checker *checker = context;
    checker->runner = NULL;
    if (checker->stage == RUNNING)
        checker->stage = ENDED;
    mirror_stop(checker->host->received);
}

/* Kills a running check, and then stops the received mirror. Turn until it is idle, and then free
 * it. These three accept NULL. */
static void checker_stop(struct checker *checker)
{
    if (!checker)
        return;
    checker->is_stopping = true;
    runner_close(checker->runner, on_runner_closed);
}

static bool checker_is_idle(const struct checker *checker)
{
    return !checker || (!checker->runner && checker->stage == IDLE);
}

static void checker_free(struct checker *checker)
{
    if (!checker)
        return;
    free(checker->files_path);
    free(checker);
}

/* ---- the mount ---- */

struct client_mount {
    struct mount mount; /* the context of all callbacks */
    struct client_core core;
    struct host_output output;
    struct checker *checker; /* NULL: there is no gate */
    bool is_first_mount;     /* of its data folder */
};

static struct client_mount *self_of(struct mount *mount)
{
    return container_of(mount, struct client_mount, mount);
}

static struct mount *mount_of(struct host_output *output)
{
    return &container_of(output, struct client_mount, output)->mount;
}

static void fail(void *context, const struct err *why)
{
    struct client_mount *self = self_of(context);
    if (!self->core.failure.code && !self->mount.is_stopping)
        self->core.failure = *why;
    mount_stop(&self->mount, false);
}

/* ---- status and socket ---- */

static void write_status(void *context, const struct status_writer *to)
{
    client_core_write_status(&self_of(context)->core, to);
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
    struct gate *gate = self_of(mount)->core.host.gate;
    return gate && gate_retry(gate);
}

/* ---- reports ---- */

static struct hook *get_hook(struct host_output *output)
{
    return mount_of(output)->hook;
}

static const char *get_problem(struct host_output *output)
{
    return mount_problem(mount_of(output));
}

static void on_settled(void *context)
{
    struct client_mount *self = self_of(context);
    if (!self->mount.is_stopping)
        report_send(&self->core.host);
}

/* A revision is reported when it is durable and the kernel has forgotten what it replaces. */
static bool settle(struct host_output *output)
{
    struct mount *mount = mount_of(output);
    if (mount_is_settled(mount))
        return false;
    mount_settle_kernel(mount, on_settled, mount);
    return true;
}

static void on_hook_changed(struct mount *mount)
{
    report_invalidate(&self_of(mount)->core.host);
}

/* ---- mounting ---- */

/* Later starts do not check, because a host must come up after a reboot. */
static enum err_code check_local_files(struct client_mount *self, struct err *err)
{
    if (!self->is_first_mount || self->mount.options->may_hide_files)
        return ERR_OK;
    enum err_code code = covered_check_published(&self->mount, self->core.host.shown, err);
    if (code)
        client_core_postpone(&self->core);
    return code;
}

static void mount_copy(struct client_mount *self, const struct mirror_state *state)
{
    struct err err = {0};
    if (client_core_choose_prefix(&self->core, state->source.prefix, &err) != ERR_OK ||
        check_local_files(self, &err) != ERR_OK) {
        fail(&self->mount, &err);
        return;
    }
    const char *warning =
        state->source.is_guarded ? shown_owner_warning(self->mount.options) : NULL;
    if (warning)
        daemon_announce(&self->core.daemon, warning);
    warning = shown_owner_loss_warning(self->mount.options, true);
    if (warning)
        daemon_announce(&self->core.daemon, warning);
    covered_warn_of_files(&self->mount,
                          "publish or move those that are still needed. If a package has "
                          "installed any of them, its updates will fail, because the mount is "
                          "read-only; use \"concordfs sync\" for such a folder");
    if (mount_open(&self->mount, mirror_kv(self->core.host.shown), &err) != ERR_OK) {
        fail(&self->mount, &err);
        return;
    }
    client_core_commit(&self->core);
    if (self->is_first_mount)
        client_folder_end_first_mount(&self->core.folder);
    mount_serve(&self->mount, NULL,
                self->core.host.refusal.code ? self->core.host.refusal.text : NULL);
}

static void on_adopted(void *context)
{
    struct client_mount *self = self_of(context);
    if (self->mount.fs && !self->mount.is_stopping)
        fs_forget_versions(self->mount.fs);
}

/* ---- the steps of a turn ---- */

/* A daemon that takes a mount over does not wait: programs are using its files already. */
static bool delays_mounting(struct client_mount *self)
{
    return !self->mount.fs && !mount_is_successor(&self->mount) &&
           (host_awaits_trial_result(&self->core.host) || host_awaits_welcome(&self->core.host));
}

/* Returns true if a check may begin. The first check precedes the mount, and so does that of a
 * return from a rollout that has ended while the host was off. Later ones wait for --on-change. */
static bool prepare_check(struct client_mount *self)
{
    struct mirror_state shown, received;
    struct err err;
    mirror_state_get(self->core.host.shown, &shown);
    mirror_state_get(self->core.host.received, &received);
    if (self->mount.is_stopping || !received.has_copy)
        return false;
    if (shown.has_copy && !delays_mounting(self))
        return self->mount.is_serving && !hook_needs_standstill(self->mount.hook);
    if (client_core_choose_prefix(&self->core, received.source.prefix, &err) != ERR_OK)
        fail(&self->mount, &err);
    return !self->mount.is_stopping;
}

static bool begin_turn(struct host_output *output)
{
    const struct mount *mount = mount_of(output);
    return mount->options->fs.reads != FS_READS_STRICT && hook_needs_standstill(mount->hook);
}

static struct output_turn before_gate(struct host_output *output)
{
    struct client_mount *self = self_of(mount_of(output));
    return checker_turn(self->checker, prepare_check(self));
}

static void begin_check(struct host_output *output, kv_rev revision, bool is_repeat)
{
    checker_begin(self_of(mount_of(output))->checker, revision, is_repeat);
}

static bool after_gate(struct host_output *output)
{
    struct client_mount *self = self_of(mount_of(output));
    if (self->mount.is_stopping)
        return false;
    host_note_source(&self->core.host);
    const struct mirror_state state = host_gate_state(&self->core.host).mirror;
    if (delays_mounting(self))
        return false;
    if (state.has_copy && !self->mount.fs)
        mount_copy(self, &state);
    hook_set_rollout(self->mount.hook, state.rollout, state.test);
    return state.has_copy && !self->mount.is_stopping;
}

/* ---- stopping ---- */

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
    self->is_first_mount = client_folder_begin_mount(&core->folder, !core->is_first);
    if (core->is_first)
        covered_inherit_label(&self->mount);
    checker_clear(&core->folder);
    client_core_start(core);
    if (core->host.gate)
        self->checker = checker_new(&self->mount, &core->host, &core->folder);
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
    successor_yield(&self->mount, code);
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
                                             .status = write_status,
                                             .retry = retry_check,
                                             .always_reports = true};
    static const struct client_owner core_owner = {.is_idle = is_idle,
                                                   .fail = fail,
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
                                         .output = &self.output,
                                         .arguments = arguments,
                                         .directory = mountpoint,
                                         .invitation = invitation},
                                .output = {.begin_turn = begin_turn,
                                           .before_gate = before_gate,
                                           .check = begin_check,
                                           .after_gate = after_gate,
                                           .hook = get_hook,
                                           .problem = get_problem,
                                           .settle = settle}};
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
