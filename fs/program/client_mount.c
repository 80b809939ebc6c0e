#include "fs/program/client_mount.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/command/supervisor.h"
#include "cluster/platform/client_folder.h"
#include "cluster/platform/founding.h"
#include "cluster/mirror/etcd_feeder.h"
#include "cluster/mirror/member_feeder.h"
#include "cluster/mirror/self_test.h"
#include "cluster/serve/socket.h"
#include "config.h"
#include "fs/program/candidate.h"
#include "fs/program/checker.h"
#include "fs/program/client_status.h"
#include "fs/program/covered.h"
#include "fs/program/mount.h"
#include "fs/program/remembered.h"
#include "fs/program/shown_owner.h"
#include "fs/request/filesystem.h"
#include "proto/base/mem.h"

#define FETCH_POLL_MS 500
#define FETCH_STALL_MS 120000 /* without more of the first copy */
#define TRIM_DELAY_MS 2000    /* after a change */

struct client_mount {
    struct mount mount;
    struct daemon daemon;
    const struct mount_arguments *arguments;
    struct bytes invitation;
    char *authority, *certificate, *key, *password_file; /* absolute; may be NULL */
    char *prefix;                                        /* of the copy, when it was mounted */

    struct datadir folder;
    struct mirror_slots *slots;
    struct mirror *mirror;   /* that is mounted */
    struct checker *checker; /* NULL: there is no --check, or it could not be opened */
    struct feeder *feeder;   /* NULL: it could not be opened, or is closed */
    struct socket *socket;
    unsigned closing_count; /* of these two */
    bool has_stopped;       /* the filesystem; the mirror follows */
    bool is_first;          /* the folder had no copy, and nothing has been served yet */
    struct err failure;     /* with which the daemon ends */
    struct err refusal;     /* of the source, which an operator must resolve */

    struct event_alarm fetch_alarm, trim_alarm;
    uint64_t fetched_bytes;
    int64_t fetched_ms;

    struct host_report report;       /* the last one; it is held back while is_settling */
    struct host_report sent;         /* to the feeder */
    struct hook_status test_failure; /* of the gate, at the last report */
    bool is_settling, hook_has_changed;
};

static struct client_mount *self_of(struct mount *mount)
{
    return container_of(mount, struct client_mount, mount);
}

static void fail(struct client_mount *self, const struct err *why)
{
    if (!self->failure.code && !self->mount.is_stopping)
        self->failure = *why;
    mount_stop(&self->mount, false);
}

static struct mirror *fed_mirror(const struct client_mount *self)
{
    return self->checker ? checker_mirror(self->checker) : self->mirror;
}

static struct gate_state state_of(const struct client_mount *self)
{
    struct gate_state state = {0};
    if (self->checker)
        gate_state_get(checker_gate(self->checker), &state);
    else
        mirror_state_get(self->mirror, &state.mirror);
    return state;
}

/* ---- status and socket ---- */

static void write_status_for(struct client_mount *self, uid_t uid, const struct status_writer *to)
{
    struct gate_state state = state_of(self);
    client_status_write(
        to, &(struct client_status){.data_path = self->folder.path,
                                    .kv = mirror_kv(self->mirror),
                                    .state = &state,
                                    .options = self->mount.options,
                                    .mount_problem = mount_problem(&self->mount),
                                    .feeder = self->feeder,
                                    .hook = self->mount.hook,
                                    .shows_output = uid == 0 || uid == geteuid(),
                                    .refusal = self->refusal.code ? self->refusal.text : NULL});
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
    struct client_mount *self = self_of(context);
    if (request->action != SOCKET_MOUNT_ADOPT)
        return mount_act(context, request, ret, err);
    if (!self->feeder)
        return err_set(err, ERR_INVALID, "the mount has no source; see \"concordfs status\"");
    mirror_adopt(fed_mirror(self));
    self->feeder->reconnect(self->feeder);
    mount_say(context, LOG_LEVEL_NOTICE, "the next copy is accepted, whatever its revision");
    buf_append_format(ret, "the copy will be replaced by the present state of its source\n");
    return ERR_OK;
}

static void on_retry(void *context)
{
    struct buf text = {0};
    struct socket_mount request = {.action = SOCKET_MOUNT_RETRY};
    if (act(context, &request, &text, &(struct err){0}) == ERR_OK)
        mount_say(context, LOG_LEVEL_NOTICE,
                  "\"host retry\" on a member repeats the failed command");
    buf_release(&text);
}

static bool retry_check(struct mount *mount)
{
    struct checker *checker = self_of(mount)->checker;
    return checker && gate_retry(checker_gate(checker));
}

/* A full disk must not prevent the mount, so it can do without a socket. */
static void open_socket(struct client_mount *self)
{
    char *path = datadir_route(&self->folder, "sock");
    struct err err;
    struct socket_options options = {.path = path,
                                     .budgets = event_loop_budgets(self->mount.events),
                                     .kv = mirror_kv(self->mirror),
                                     .context = &self->mount,
                                     .refusal = DATADIR_CLIENT_REFUSAL,
                                     .status = write_status,
                                     .mount_status = mount_write_status,
                                     .mount = act,
                                     .stop = mount_request_stop};
    if (socket_open(&self->socket, event_loop_uv(self->mount.events), &options, &err) != ERR_OK)
        mount_say(&self->mount, LOG_LEVEL_WARNING, err.text);
    free(path);
}

/* ---- reports ---- */

static void pass_report(const struct client_mount *self)
{
    if (self->feeder && self->feeder->report)
        self->feeder->report(self->feeder, &self->sent);
}

static void send_report(void *context)
{
    struct client_mount *self = context;
    if (self->mount.is_stopping)
        return;
    if (self->is_settling)
        event_loop_want_turn(self->mount.events); /* there may be a newer one */
    self->is_settling = false;
    struct host_report report = self->report;
    const char *problem = mount_problem(&self->mount);
    if (problem)
        snprintf(report.problem, sizeof report.problem, "%s", problem);
    self->sent = report;
    if (self->feeder && mirror_note_report(fed_mirror(self), &report))
        self->feeder->reconnect(self->feeder);
    pass_report(self);
}

static bool is_same_rejection(const struct hook_status *left, const struct hook_status *right)
{
    return left->outcome == right->outcome && left->first == right->first &&
           left->last == right->last && left->is_running == right->is_running &&
           strcmp(left->message, right->message) == 0;
}

/* A revision is reported when it is durable and the kernel has forgotten what it replaces. */
static void update_report(struct client_mount *self, const struct gate_state *gate)
{
    const struct mirror_state *state = &gate->mirror;
    struct host_report *report = &self->report;
    const char *problem = state->problem ? state->problem : "";
    bool is_new_revision =
        report->revision != state->durable || report->cluster_id != state->source.cluster_id;
    bool has_test_news = (state->test && state->test != report->tested) ||
                         !is_same_rejection(&self->test_failure, &gate->test_failure);
    if (self->is_settling ||
        (!is_new_revision && !has_test_news && report->through == state->durable_through &&
         !self->hook_has_changed && report->oldest_stored == state->oldest_stored &&
         is_same_rejection(&report->rejection, &gate->rejection) &&
         strncmp(report->problem, problem, sizeof report->problem - 1) == 0))
        return;
    *report = (struct host_report){.cluster_id = state->source.cluster_id,
                                   .revision = state->durable,
                                   .through = state->durable_through,
                                   .oldest_stored = state->oldest_stored,
                                   .version = PACKAGE_VERSION,
                                   .has_probe = self->mount.options->probe != NULL,
                                   .tested = report->tested,
                                   .rejection = gate->rejection,
                                   .rejected_cluster_id = gate->rejected_cluster_id};
    snprintf(report->problem, sizeof report->problem, "%.*s", HOST_REPORT_TEXT_SIZE - 1, problem);
    self->hook_has_changed = false;
    hook_status_get(self->mount.hook, &report->hook);
    if (self->checker && self->mount.hook)
        gate_note_hook(checker_gate(self->checker), &report->hook);
    self->test_failure = gate->test_failure;
    self_test_report(gate, hook_is_testing(self->mount.hook), report);
    if (is_new_revision)
        event_alarm_set(self->mount.events, &self->trim_alarm, TRIM_DELAY_MS);
    self->is_settling = is_new_revision && !mount_is_settled(&self->mount);
    if (self->is_settling)
        mount_settle_kernel(&self->mount, send_report, self);
    else
        send_report(self);
}

static void on_hook_changed(struct mount *mount)
{
    self_of(mount)->hook_has_changed = true;
    event_loop_want_turn(mount->events);
}

/* Returns the memory of the start, of a seed or of a large revision to the system. */
static void on_trim_alarm(struct event_alarm *alarm)
{
    (void)alarm;
#ifdef __GLIBC__
    malloc_trim(0);
#endif
}

/* ---- the first copy ---- */

static void fail_without_copy(struct client_mount *self, enum err_code code, const char *why)
{
    struct err err;
    err_set(&err, code, "there is no local copy yet, and none can be fetched: %s", why);
    fail(self, &err);
}

static void on_fetch_alarm(struct event_alarm *alarm)
{
    struct client_mount *self = container_of(alarm, struct client_mount, fetch_alarm);
    bool is_checking = state_of(self).is_checking;
    struct mirror_state state = state_of(self).mirror;
    char line[64];
    if (state.seed_bytes > self->fetched_bytes || is_checking) {
        self->fetched_bytes = state.seed_bytes;
        self->fetched_ms = fs_now_ms();
        mount_progress(&self->mount);
    }
    if (fs_now_ms() - self->fetched_ms > FETCH_STALL_MS)
        fail_without_copy(self, ERR_NO_LEADER,
                          state.problem ? state.problem : "the source sends nothing");
    snprintf(line, sizeof line, "fetching the first copy: %" PRIu64 " KiB", state.seed_bytes / KIB);
    daemon_progress(&self->daemon, is_checking        ? "checking the first copy"
                                   : state.is_seeding ? line
                                                      : "waiting for the source");
    event_alarm_set(self->mount.events, alarm, FETCH_POLL_MS);
}

static void keep_enrolment(const struct client_mount *self)
{
    if (self->feeder && self->feeder->keep_enrolment)
        self->feeder->keep_enrolment(self->feeder);
}

/* A service manager tries again, and no user sees the error. So the cluster has to show it. */
static void fail_without_accepted_copy(struct client_mount *self, const struct gate_state *gate)
{
    const struct hook_status *rejection = &gate->rejection;
    struct buf text = {0};
    struct err err;
    if (supervisor_is_present())
        keep_enrolment(self);
    self->sent.rejection = *rejection;
    self->sent.rejected_cluster_id = gate->rejected_cluster_id;
    hook_failure_format(rejection, &text);
    err_set(&err, ERR_CONFLICT, "there is no accepted copy yet, and revision %" PRId64 " was %.*s",
            rejection->first, (int)text.size, (const char *)text.data);
    buf_release(&text);
    fail(self, &err);
}

static void on_unreachable(void *context, const struct err *why)
{
    struct client_mount *self = self_of(context);
    struct mirror_state state;
    mirror_state_get(self->mirror, &state);
    if (!state.has_copy) {
        fail_without_copy(self, why->code, why->text);
        return;
    }
    if (why->code != ERR_DENIED && why->code != ERR_CONFLICT && why->code != ERR_OUTDATED)
        return;
    if (why->code != self->refusal.code) {
        char *line = mem_xformat("the copy is not updated until an operator acts: %s", why->text);
        mount_say(context, LOG_LEVEL_ERROR, line);
        free(line);
    }
    self->refusal = *why;
}

/* ---- mounting ---- */

/* -o prefix= may select a folder of the copy. */
static enum err_code choose_prefix(struct client_mount *self, struct bytes copied, struct err *err)
{
    struct mount_options *options = self->mount.options;
    if (self->prefix)
        return ERR_OK;
    self->prefix = bytes_to_text(copied);
    if (!options->has_prefix && !options->endpoints)
        options->fs.prefix = self->prefix;
    struct bytes wanted = bytes_of_text(options->fs.prefix);
    if (options->endpoints ? bytes_equal(wanted, copied) : bytes_starts_with(wanted, copied))
        return ERR_OK;
    return err_set(err, ERR_INVALID,
                   "the copy in \"%s\" has the prefix \"%s\", not \"%s\": correct -o prefix=, or "
                   "remove that folder",
                   self->folder.path, self->prefix, options->fs.prefix);
}

static void mount_copy(struct client_mount *self, const struct mirror_state *state)
{
    struct err err = {0};
    const char *warning =
        state->source.is_guarded ? shown_owner_warning(self->mount.options) : NULL;
    event_alarm_stop(&self->fetch_alarm);
    if (warning)
        daemon_announce(&self->daemon, warning);
    covered_warn_of_files(&self->mount);
    if (choose_prefix(self, state->source.prefix, &err) != ERR_OK ||
        mount_open(&self->mount, mirror_kv(self->mirror), &err) != ERR_OK) {
        fail(self, &err);
        return;
    }
    self->is_first = false;
    keep_enrolment(self);
    remembered_store(&self->folder, &self->daemon, self->mount.options);
    remembered_store_view(&self->folder, &self->daemon, self->mount.options);
    mount_serve(&self->mount, NULL, self->refusal.code ? self->refusal.text : NULL);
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
    mirror_state_get(self->mirror, &shown);
    mirror_state_get(fed_mirror(self), &received);
    if (self->mount.is_stopping || !received.has_copy)
        return false;
    if (shown.has_copy)
        return self->mount.is_serving && !hook_needs_standstill(self->mount.hook);
    if (choose_prefix(self, received.source.prefix, &err) != ERR_OK)
        fail(self, &err);
    return !self->mount.is_stopping;
}

static int64_t turn_mirrors(struct client_mount *self)
{
    bool is_strict = self->mount.options->fs.reads == FS_READS_STRICT;
    mirror_hold(self->mirror, !is_strict && hook_needs_standstill(self->mount.hook));
    int64_t due_ns = mirror_turn(self->mirror);
    int64_t checker_due_ns =
        self->checker ? checker_turn(self->checker, prepare_check(self)) : due_ns;
    return checker_due_ns < due_ns ? checker_due_ns : due_ns;
}

static int64_t turn(void *context)
{
    struct client_mount *self = context;
    int64_t due_ns = turn_mirrors(self);
    if (self->mount.is_stopping)
        return due_ns;
    const struct gate_state gate = state_of(self);
    const struct mirror_state *state = &gate.mirror;
    if (state->is_connected)
        self->refusal.code = ERR_OK;
    if (!state->has_copy && state->fault)
        fail_without_copy(self, state->fault->code, state->fault->text);
    else if (!state->has_copy && gate.rejection.outcome == HOOK_FAILED)
        fail_without_accepted_copy(self, &gate);
    else if (state->has_copy && !self->mount.fs)
        mount_copy(self, state);
    hook_set_rollout(self->mount.hook, state->rollout, state->test);
    if (state->has_copy && !self->mount.is_stopping)
        update_report(self, &gate);
    return due_ns;
}

static void check(void *context)
{
    struct client_mount *self = context;
    if (self->has_stopped && !self->closing_count && mirror_is_idle(self->mirror) &&
        checker_is_idle(self->checker))
        event_loop_stop(self->mount.events);
}

static void wake(void *context)
{
    event_loop_want_turn(((struct mount *)context)->events);
}

static void on_closed(void *context)
{
    struct client_mount *self = context;
    self->closing_count--;
    event_loop_want_turn(self->mount.events);
}

static void on_stopped(struct mount *mount)
{
    struct client_mount *self = self_of(mount);
    struct feeder *feeder = self->feeder;
    self->sent.has_stopped = mount->unmounts || self->is_first;
    pass_report(self);
    self->has_stopped = true;
    self->feeder = NULL;
    self->closing_count = (unsigned)(feeder != NULL) + (self->socket != NULL);
    event_alarm_stop(&self->fetch_alarm);
    event_alarm_stop(&self->trim_alarm);
    if (feeder)
        feeder->close(feeder, on_closed, self);
    if (self->socket)
        socket_close(self->socket, on_closed, self);
    checker_stop(self->checker);
    mirror_stop(self->mirror);
}

/* ---- starting ---- */

static enum client_source source_of(const struct mount_options *options)
{
    return options->endpoints ? CLIENT_OF_ETCD : CLIENT_OF_CLUSTER;
}

static enum err_code open_feeder(struct client_mount *self, struct bytes invitation,
                                 struct err *err)
{
    const struct mount_options *options = self->mount.options;
    const struct feeder_context context = {.loop = event_loop_uv(self->mount.events),
                                           .mirror = fed_mirror(self),
                                           .data_path = self->folder.anchor->route,
                                           .say = mount_say,
                                           .unreachable = on_unreachable,
                                           .retry = on_retry,
                                           .context = &self->mount};
    const struct member_feeder_options member = {.invitation = invitation,
                                                 .name = self->arguments->start.name,
                                                 .mountpoint = self->mount.mountpoint};
    const struct etcd_feeder_options etcd = {.endpoints = options->endpoints,
                                             .prefix = options->fs.prefix,
                                             .authority = self->authority,
                                             .certificate = self->certificate,
                                             .key = self->key,
                                             .user = options->login,
                                             .password_file = self->password_file};
    return options->endpoints ? etcd_feeder_open(&self->feeder, &context, &etcd, err)
                              : member_feeder_open(&self->feeder, &context, &member, err);
}

static enum err_code open_checker(struct client_mount *self, struct err *err)
{
    if (self->mount.options->check)
        return checker_open(&self->checker, &self->mount, &self->folder, self->mirror, err);
    checker_remove(&self->folder);
    return ERR_OK;
}

/* A copy is mounted even without a feeder. */
static enum err_code open_source(struct client_mount *self, struct err *err)
{
    struct mirror_state state;
    mirror_state_get(self->mirror, &state);
    self->is_first = !state.has_copy;
    if (self->is_first) {
        remembered_store_first(&self->folder, &self->daemon, self->mount.options);
        covered_inherit_label(&self->mount);
    }
    enum err_code code = open_checker(self, err);
    bool may_feed = !code;
    if (may_feed)
        code = open_feeder(self, self->invitation, err);
    if (!code || !state.has_copy)
        return code;
    if (may_feed && self->invitation.size) {
        err_wrap(err, code, "--join is ignored");
        daemon_announce(&self->daemon, err->text);
        code = open_feeder(self, BYTES_EMPTY, err);
    }
    if (code) {
        err_wrap(err, code, "the copy is not updated until it is mounted again");
        mirror_disconnect(fed_mirror(self), err->text);
        self->refusal = *err;
    }
    return ERR_OK;
}

static enum err_code complete_options(struct client_mount *self, struct err *err)
{
    struct mount_options *options = self->mount.options;
    bool names_source = self->invitation.size || options->endpoints;
    bool is_complete =
        self->arguments->start.join || options->endpoints || options->forgets_commands;
    enum err_code code =
        remembered_recall(&self->folder, &self->daemon, options, names_source, err);
    if (!code)
        code = remembered_recall_view(&self->folder, &self->daemon, options, is_complete, err);
    shown_owner_set_default(options);
    return code;
}

static enum err_code open_mirror(struct client_mount *self, struct err *err)
{
    const struct fs_options *fs = &self->mount.options->fs;
    enum err_code code = client_folder_open(&self->folder, self->daemon.data->route,
                                            source_of(self->mount.options), err);
    if (!code)
        code = complete_options(self, err);
    if (code)
        return code;
    self->slots = mirror_slots_leveldb_new(self->folder.anchor->route);
    return mirror_open(&self->mirror,
                       &(struct mirror_options){.slots = self->slots,
                                                .worker = event_loop_worker(self->mount.events),
                                                .clock = clock_system(),
                                                .is_strict = fs->reads == FS_READS_STRICT,
                                                .avoids_gaps = fs->reads != FS_READS_STRICT,
                                                .timeo_ms = fs->timeo_ms,
                                                .wake = wake,
                                                .say = mount_say,
                                                .adopted = on_adopted,
                                                .context = &self->mount},
                       err);
}

static void serve(struct client_mount *self)
{
    struct event_loop *events = self->mount.events;
    struct err err = {0};
    self->fetch_alarm.fire = on_fetch_alarm;
    self->trim_alarm.fire = on_trim_alarm;
    self->fetched_ms = fs_now_ms();
    event_alarm_set(events, &self->fetch_alarm, FETCH_POLL_MS);
    mount_catch_signals(&self->mount);
    open_socket(self);
    if (open_source(self, &err) != ERR_OK)
        fail(self, &err);
    self->sent = (struct host_report){.version = PACKAGE_VERSION, .takes_tests = true};
    pass_report(self);
    event_loop_want_turn(events);
    event_loop_run(events);
    mount_end(&self->mount);
}

/* The next start is then a first one too: it enrols, and fetches the newest state, before it
 * mounts. */
static void discard_copy(struct client_mount *self)
{
    struct err err;
    for (unsigned slot = 0; slot < MIRROR_SLOT_COUNT; slot++)
        if (self->slots->erase(self->slots, slot, &err) != ERR_OK)
            mount_say(&self->mount, LOG_LEVEL_WARNING, err.text);
    checker_remove(&self->folder);
}

static int run(void *context)
{
    struct client_mount *self = context;
    struct err *failure = &self->failure;
#ifdef __GLIBC__
    mallopt(M_ARENA_MAX, 1); /* its other threads allocate too little to need heaps of their own */
#endif
    umask(S_IRWXG | S_IRWXO);
    self->mount.events =
        event_loop_new(&(struct event_loop_owner){.turn = turn, .check = check, .context = self});
    struct err err = {0};
    enum err_code code = open_mirror(self, &err);
    mount_restart_yield(&self->mount, code);
    if (code == ERR_OK)
        serve(self);
    else
        *failure = err;
    if (!failure->code && !self->mount.fs && !self->daemon.foreground)
        err_set(failure, ERR_CANCELED, "stopped before the first copy was complete");
    if (failure->code)
        mount_say(&self->mount, LOG_LEVEL_ERROR, failure->text);
    int status = failure->code ? supervisor_status(failure->code, CMD_FAILED) : CMD_OK;
    if (!self->is_first)
        daemon_tell(&self->daemon, status, failure->code ? failure->text : NULL);
    mount_close(&self->mount);
    event_loop_end_workers(self->mount.events);
    checker_close(self->checker);
    mirror_close(self->mirror);
    if (self->is_first) {
        discard_copy(self);
        daemon_tell(&self->daemon, status, failure->code ? failure->text : NULL);
    }
    event_loop_free(self->mount.events);
    mirror_slots_leveldb_free(self->slots);
    datadir_close(&self->folder);
    return status;
}

/* Refuses while the user still listens, and keeps the folder that was checked. */
static enum err_code try_folder(struct client_mount *self, const char *path, struct err *err)
{
    struct datadir folder = {.lock_fd = -1};
    enum err_code code = datadir_is_of_client(path) ? ERR_OK : founding_check_disk(path, err);
    if (!code)
        code = client_folder_open(&folder, path, source_of(self->mount.options), err);
    self->daemon.data = datadir_unlock(&folder);
    return code;
}

int client_mount_start(struct mount_arguments *arguments, const char *mountpoint,
                       const char *data_path, struct bytes invitation)
{
    static const struct mount_owner owner = {.stopped = on_stopped,
                                             .hook_changed = on_hook_changed,
                                             .status = append_status,
                                             .retry = retry_check,
                                             .always_reports = true};
    struct mount_options *options = &arguments->options;
    struct handover *handover = arguments->handover;
    if (options->check && !options->check_uses_candidate && handover->role == HANDOVER_FIRST &&
        !candidate_may_detach())
        return cmd_usage("mount",
                         "without the right to mount, --check would test the old files: run as "
                         "root (in a chroot, first bind its root onto itself), or have the command "
                         "read $CONCORDFS_CANDIDATE and add --check-uses-candidate");
    struct client_mount self = {
        .mount = {.owner = &owner,
                  .options = options,
                  .daemon = &self.daemon,
                  .handover = handover,
                  .mountpoint = mountpoint},
        .daemon = {.command = "mount",
                   .foreground = arguments->foreground,
                   .keeps_group = arguments->is_helper,
                   .ready_fd = -1},
        .arguments = arguments,
        .invitation = invitation,
        .authority = handover_absolute(handover, options->authority),
        .certificate = handover_absolute(handover, arguments->start.certificate),
        .key = handover_absolute(handover, arguments->start.key),
        .password_file = handover_absolute(handover, options->password_file)};
    struct err err = {0};
    options->fs.read_only = true;
    options->fs.locks = FS_LOCKS_LOCAL;
    if (!options->has_reads)
        options->fs.reads = FS_READS_LOCAL;
    if (options->fs.reads == FS_READS_LEASE) /* only members hold leases */
        options->fs.reads = FS_READS_STRICT;
    enum err_code code =
        mount_is_successor(&self.mount) ? ERR_OK : try_folder(&self, data_path, &err);
    int status = code ? supervisor_status(code, cmd_fail("mount", code, &err))
                      : mount_run(&self.mount, run, &self);
    anchor_close(self.daemon.data);
    free(self.authority);
    free(self.certificate);
    free(self.key);
    free(self.password_file);
    free(self.prefix);
    return status;
}
