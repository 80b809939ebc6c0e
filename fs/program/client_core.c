#include "fs/program/client_core.h"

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
#include "cluster/platform/path.h"
#include "config.h"
#include "fs/program/candidate.h"
#include "fs/program/remembered.h"
#include "proto/base/mem.h"
#include "proto/base/proc_self.h"

#define FETCH_POLL_MS 500
#define TRIM_DELAY_MS 2000 /* after a change */
#define TRIM_TABLE_SIZE_MIN ((size_t)512 * KIB)

static void say(void *context, enum log_level level, const char *line)
{
    daemon_say(&((struct client_core *)context)->daemon, level, line);
}

static void fail(const struct client_core *self, const struct err *why)
{
    self->owner->fail(self->context, why);
}

static struct mirror *fed_mirror(const struct client_core *self)
{
    return self->receiver.gate ? self->receiver.mirror : self->shown;
}

struct gate_state client_core_state(const struct client_core *self)
{
    struct gate_state state = {0};
    if (self->receiver.gate)
        gate_state_get(self->receiver.gate, &state);
    else
        mirror_state_get(self->shown, &state.mirror);
    return state;
}

/* ---- status and socket ---- */

void client_core_write_status(const struct client_core *self, struct client_status status,
                              const struct status_writer *to)
{
    struct gate_state state = client_core_state(self);
    status.data_path = self->folder.path;
    status.kv = mirror_kv(self->shown);
    status.state = &state;
    status.options = self->options;
    status.feeder = self->feeder;
    status.refusal = self->refusal.code ? self->refusal.text : NULL;
    client_status_write(to, &status);
}

enum err_code client_core_adopt(struct client_core *self, struct buf *ret, struct err *err)
{
    if (!self->feeder)
        return err_set(err, ERR_INVALID, "the client has no source; see \"concordfs status\"");
    mirror_adopt(fed_mirror(self));
    self->feeder->reconnect(self->feeder);
    say(self, LOG_LEVEL_NOTICE, "the next copy is accepted, whatever its revision");
    buf_append_format(ret, "the copy will be replaced by the present state of its source\n");
    return ERR_OK;
}

static void on_retry(void *context)
{
    struct client_core *self = context;
    struct buf text = {0};
    struct socket_mount request = {.action = SOCKET_MOUNT_RETRY};
    if (self->owner->socket.mount(self->context, &request, &text, &(struct err){0}) == ERR_OK)
        say(self, LOG_LEVEL_NOTICE, "\"host retry\" on a member repeats the failed command");
    buf_release(&text);
}

/* A full disk must not prevent the start, so it can do without a socket. */
static void open_socket(struct client_core *self)
{
    char *path = datadir_route(&self->folder, "sock");
    struct err err;
    struct socket_options options = self->owner->socket;
    options.path = path;
    options.budgets = event_loop_budgets(self->events);
    options.kv = mirror_kv(self->shown);
    options.context = self->context;
    if (socket_open(&self->socket, event_loop_uv(self->events), &options, &err) != ERR_OK)
        say(self, LOG_LEVEL_WARNING, err.text);
    free(path);
}

/* ---- reports ---- */

static void pass_report(const struct client_core *self)
{
    if (self->feeder && self->feeder->report)
        self->feeder->report(self->feeder, &self->sent);
}

void client_core_send_report(struct client_core *self, const char *problem)
{
    struct host_report report = self->report;
    if (problem)
        snprintf(report.problem, sizeof report.problem, "%s", problem);
    report.has_stopped = self->sent.has_stopped;
    self->sent = report;
    if (self->feeder && mirror_note_report(fed_mirror(self), &report))
        self->feeder->reconnect(self->feeder);
    pass_report(self);
}

void client_core_say_goodbye(struct client_core *self)
{
    self->sent.has_stopped = true;
    pass_report(self);
}

static bool is_same_rejection(const struct hook_status *left, const struct hook_status *right)
{
    return left->outcome == right->outcome && left->first == right->first &&
           left->last == right->last && left->is_running == right->is_running &&
           strcmp(left->message, right->message) == 0;
}

enum client_news client_core_update_report(struct client_core *self, const struct gate_state *gate,
                                           struct hook *hook)
{
    const struct mirror_state *state = &gate->mirror;
    struct host_report *report = &self->report;
    const char *problem = state->problem ? state->problem : "";
    bool is_new_revision =
        report->revision != state->durable || report->cluster_id != state->source.cluster_id;
    bool has_test_news = (state->test && state->test != report->tested) ||
                         !is_same_rejection(&self->test_failure, &gate->test_failure);
    if (!is_new_revision && !has_test_news && report->through == state->durable_through &&
        !self->is_report_stale && report->oldest_stored == state->oldest_stored &&
        is_same_rejection(&report->rejection, &gate->rejection) &&
        strncmp(report->problem, problem, sizeof report->problem - 1) == 0)
        return CLIENT_NO_NEWS;
    *report = (struct host_report){.cluster_id = state->source.cluster_id,
                                   .revision = state->durable,
                                   .through = state->durable_through,
                                   .oldest_stored = state->oldest_stored,
                                   .version = PACKAGE_VERSION,
                                   .has_probe = self->options->probe != NULL,
                                   .is_one_shot = self->arguments->is_once,
                                   .tested = report->tested,
                                   .rejection = gate->rejection,
                                   .rejected_cluster_id = gate->rejected_cluster_id};
    snprintf(report->problem, sizeof report->problem, "%.*s", HOST_REPORT_TEXT_SIZE - 1, problem);
    self->is_report_stale = false;
    hook_status_get(hook, &report->hook);
    if (self->receiver.gate && hook)
        gate_note_hook(self->receiver.gate, &report->hook);
    self->test_failure = gate->test_failure;
    self_test_report(gate, hook_is_testing(hook), report);
    if (is_new_revision)
        client_core_trim_later(self);
    return is_new_revision ? CLIENT_NEW_REVISION : CLIENT_NEW_STATUS;
}

void client_core_trim_later(struct client_core *self)
{
    event_alarm_set(self->events, &self->trim_alarm, TRIM_DELAY_MS);
}

/* Returns the memory of the start, of a seed or of a large revision to the system. */
static void on_trim_alarm(struct event_alarm *alarm)
{
    const struct client_core *self = container_of(alarm, struct client_core, trim_alarm);
    if (self->options->is_of_sync_client) /* it reads all of LevelDB's tables, but only once */
        proc_self_page_out(".ldb", TRIM_TABLE_SIZE_MIN);
#ifdef __GLIBC__
    malloc_trim(0);
#endif
}

/* ---- the first copy ---- */

static void fail_without_copy(struct client_core *self, enum err_code code, const char *why)
{
    struct err err;
    err_set(&err, code, "there is no local copy yet, and none can be fetched: %s", why);
    fail(self, &err);
}

static void on_fetch_alarm(struct event_alarm *alarm)
{
    struct client_core *self = container_of(alarm, struct client_core, fetch_alarm);
    bool is_checking = client_core_state(self).is_checking;
    struct mirror_state state = client_core_state(self).mirror;
    char line[64];
    if (state.seed_bytes > self->fetched_bytes || is_checking) {
        self->fetched_bytes = state.seed_bytes;
        self->fetched_ms = fs_now_ms();
        if (self->owner->progressed)
            self->owner->progressed(self->context);
    }
    if (fs_now_ms() - self->fetched_ms > CLIENT_STALL_MS)
        fail_without_copy(self, ERR_NO_LEADER,
                          state.problem ? state.problem : "the source sends nothing");
    snprintf(line, sizeof line, "fetching the first copy: %" PRIu64 " KiB", state.seed_bytes / KIB);
    daemon_progress(&self->daemon, is_checking        ? "checking the first copy"
                                   : state.is_seeding ? line
                                                      : "waiting for the source");
    event_alarm_set(self->events, alarm, FETCH_POLL_MS);
}

static void keep_enrolment(const struct client_core *self)
{
    if (self->feeder && self->feeder->keep_enrolment)
        self->feeder->keep_enrolment(self->feeder);
}

/* A service manager tries again, and no user sees the error. So the cluster has to show it. */
static void fail_without_accepted_copy(struct client_core *self, const struct gate_state *gate)
{
    const struct hook_status *rejection = &gate->rejection;
    struct buf text = {0};
    struct err err;
    if (supervisor_is_present())
        keep_enrolment(self);
    self->sent.rejection = *rejection;
    self->sent.rejected_cluster_id = gate->rejected_cluster_id;
    hook_failure_format(rejection, &text);
    err_set(&err, ERR_CONFLICT, "there is no accepted copy yet, and revision %" PRId64 " %s%.*s",
            rejection->first, rejection->command == HOOK_VET ? "" : "was ", (int)text.size,
            (const char *)text.data);
    buf_release(&text);
    fail(self, &err);
}

static void on_unreachable(void *context, const struct err *why)
{
    struct client_core *self = context;
    struct mirror_state state;
    mirror_state_get(self->shown, &state);
    if (!state.has_copy) {
        fail_without_copy(self, why->code, why->text);
        return;
    }
    self->outage = *why;
    event_loop_want_turn(self->events);
    if (why->code != ERR_DENIED && why->code != ERR_CONFLICT && why->code != ERR_OUTDATED)
        return;
    if (why->code != self->refusal.code) {
        char *line = mem_xformat("the copy is not updated until an operator acts: %s", why->text);
        say(context, LOG_LEVEL_ERROR, line);
        free(line);
    }
    self->refusal = *why;
}

void client_core_note_state(struct client_core *self, const struct gate_state *gate)
{
    const struct mirror_state *state = &gate->mirror;
    if (state->is_connected)
        self->refusal.code = self->outage.code = ERR_OK;
    if (state->has_copy)
        event_alarm_stop(&self->fetch_alarm);
    else if (state->fault)
        fail_without_copy(self, state->fault->code, state->fault->text);
    else if (gate->rejection.outcome == HOOK_FAILED)
        fail_without_accepted_copy(self, gate);
}

/* -o prefix= may select a folder of the copy. */
enum err_code client_core_choose_prefix(struct client_core *self, struct bytes copied,
                                        struct err *err)
{
    struct mount_options *options = self->options;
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

void client_core_commit(struct client_core *self)
{
    self->is_first = false;
    keep_enrolment(self);
    remembered_store(&self->folder, &self->daemon, self->options);
    remembered_store_view(&self->folder, &self->daemon, self->options);
}

/* ---- the loop ---- */

static int64_t turn(void *context)
{
    struct client_core *self = context;
    return self->owner->turn(self->context);
}

static void check(void *context)
{
    struct client_core *self = context;
    const struct mirror *received = self->receiver.mirror;
    if (self->has_stopped && !self->closing_count && mirror_is_idle(self->shown) &&
        self->owner->is_idle(self->context) && (!received || mirror_is_idle(received)))
        event_loop_stop(self->events);
}

static void on_adopted(void *context)
{
    struct client_core *self = context;
    if (self->owner->adopted)
        self->owner->adopted(self->context);
}

static void wake(void *context)
{
    event_loop_want_turn(((struct client_core *)context)->events);
}

static void on_closed(void *context)
{
    struct client_core *self = context;
    self->closing_count--;
    event_loop_want_turn(self->events);
}

void client_core_stop(struct client_core *self, bool says_goodbye)
{
    struct feeder *feeder = self->feeder;
    self->sent.has_stopped = says_goodbye || self->is_first;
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
    mirror_stop(self->shown);
}

/* ---- starting ---- */

static enum err_code open_folder(const struct client_core *self, const char *path,
                                 struct datadir *ret, struct err *err)
{
    const struct mount_options *options = self->options;
    return client_folder_open(ret, path, options->endpoints ? CLIENT_OF_ETCD : CLIENT_OF_CLUSTER,
                              options->is_of_sync_client ? self->directory : NULL, err);
}

static enum err_code open_feeder(struct client_core *self, struct bytes invitation, struct err *err)
{
    const struct mount_options *options = self->options;
    const struct feeder_context context = {.loop = event_loop_uv(self->events),
                                           .mirror = fed_mirror(self),
                                           .data_path = self->folder.anchor->route,
                                           .say = say,
                                           .unreachable = on_unreachable,
                                           .retry = on_retry,
                                           .context = self};
    const struct member_feeder_options member = {.invitation = invitation,
                                                 .name = self->arguments->start.name,
                                                 .mountpoint = self->directory};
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

static enum err_code open_receiver(struct client_core *self, struct err *err)
{
    self->receiver = (struct receiver){.options = self->options,
                                       .daemon = &self->daemon,
                                       .folder = &self->folder,
                                       .events = self->events,
                                       .check = self->owner->check,
                                       .context = self->context};
    if (self->options->check || self->options->is_of_sync_client)
        return receiver_open(&self->receiver, self->shown, err);
    receiver_remove(&self->folder);
    return ERR_OK;
}

/* Applies C1. */
static enum err_code open_source(struct client_core *self, struct err *err)
{
    enum err_code code = open_receiver(self, err);
    bool may_feed = !code;
    if (may_feed)
        code = open_feeder(self, self->invitation, err);
    if (!code || self->is_first)
        return code;
    if (may_feed && self->invitation.size) {
        err_wrap(err, code, "--join is ignored");
        daemon_announce(&self->daemon, err->text);
        code = open_feeder(self, BYTES_EMPTY, err);
    }
    if (code) {
        err_wrap(err, code, "the copy is not updated until it is %s again",
                 self->options->is_of_sync_client ? "started" : "mounted");
        mirror_disconnect(fed_mirror(self), err->text);
        self->refusal = self->outage = *err;
    }
    return ERR_OK;
}

static enum err_code complete_options(struct client_core *self, struct err *err)
{
    struct mount_options *options = self->options;
    bool names_source = self->invitation.size || options->endpoints;
    /* A sync client that lost its prefix or owner would rewrite its files. */
    bool is_whole_mount =
        !options->is_of_sync_client && (self->arguments->start.join || options->endpoints);
    bool is_complete = is_whole_mount || options->forgets_commands;
    enum err_code code =
        remembered_recall(&self->folder, &self->daemon, options, names_source, err);
    if (!code)
        code = remembered_recall_view(&self->folder, &self->daemon, options, is_complete, err);
    return code;
}

static enum err_code open_mirror(struct client_core *self, struct err *err)
{
    const struct fs_options *fs = &self->options->fs;
    self->slots =
        mirror_slots_leveldb_new(self->folder.anchor->route, self->options->is_of_sync_client);
    return mirror_open(&self->shown,
                       &(struct mirror_options){.slots = self->slots,
                                                .worker = event_loop_worker(self->events),
                                                .clock = clock_system(),
                                                .is_strict = fs->reads == FS_READS_STRICT,
                                                .avoids_gaps = fs->reads != FS_READS_STRICT,
                                                .saves_at_once = self->options->is_of_sync_client,
                                                .timeo_ms = fs->timeo_ms,
                                                .wake = wake,
                                                .say = say,
                                                .adopted = on_adopted,
                                                .context = self},
                       err);
}

enum err_code client_core_open(struct client_core *self, struct err *err)
{
#ifdef __GLIBC__
    mallopt(M_ARENA_MAX, 1); /* its other threads allocate too little to need heaps of their own */
#endif
    umask(S_IRWXG | S_IRWXO);
    self->events =
        event_loop_new(&(struct event_loop_owner){.turn = turn, .check = check, .context = self});
    enum err_code code = open_folder(self, self->daemon.data->route, &self->folder, err);
    if (!code)
        code = complete_options(self, err);
    if (!code)
        code = open_mirror(self, err);
    self->is_first = !code && !client_core_state(self).mirror.has_copy;
    if (self->is_first)
        remembered_store_first(&self->folder, &self->daemon, self->options);
    return code;
}

void client_core_start(struct client_core *self)
{
    struct event_loop *events = self->events;
    struct err err = {0};
    self->fetch_alarm.fire = on_fetch_alarm;
    self->trim_alarm.fire = on_trim_alarm;
    self->fetched_ms = fs_now_ms();
    event_alarm_set(events, &self->fetch_alarm, FETCH_POLL_MS);
    open_socket(self);
    if (open_source(self, &err) != ERR_OK)
        fail(self, &err);
    self->sent = (struct host_report){
        .version = PACKAGE_VERSION, .takes_tests = true, .is_one_shot = self->arguments->is_once};
    pass_report(self);
    event_loop_want_turn(events);
}

/* ---- ending ---- */

/* The next start is then a first one too: it enrols, and fetches the newest state. */
static void discard_copy(struct client_core *self)
{
    struct err err;
    for (unsigned slot = 0; slot < MIRROR_SLOT_COUNT; slot++)
        if (self->slots->erase(self->slots, slot, &err) != ERR_OK)
            say(self, LOG_LEVEL_WARNING, err.text);
    receiver_remove(&self->folder);
}

static int exit_status(const struct client_core *self)
{
    return self->failure.code ? supervisor_status(self->failure.code, CMD_FAILED) : CMD_OK;
}

static void tell_end(struct client_core *self)
{
    daemon_tell(&self->daemon, exit_status(self), self->failure.code ? self->failure.text : NULL);
}

int client_core_conclude(struct client_core *self)
{
    if (self->failure.code)
        say(self, LOG_LEVEL_ERROR, self->failure.text);
    if (!self->is_first)
        tell_end(self);
    return exit_status(self);
}

void client_core_close(struct client_core *self)
{
    event_loop_end_workers(self->events);
    receiver_close(&self->receiver);
    mirror_close(self->shown);
    if (self->is_first) {
        discard_copy(self);
        tell_end(self);
    }
    event_loop_free(self->events);
    mirror_slots_leveldb_free(self->slots);
    datadir_close(&self->folder);
}

/* ---- before the fork ---- */

enum err_code client_core_check_rights(const struct mount_options *options, struct err *err)
{
    if (!options->check || options->check_uses_candidate || candidate_may_detach())
        return ERR_OK;
    return err_set(err, ERR_INVALID,
                   "without the right to mount, --check would test the old files: run as "
                   "root (in a chroot, first bind its root onto itself), or have the command "
                   "read $CONCORDFS_CANDIDATE and add --check-uses-candidate");
}

enum err_code client_core_try_folder(struct client_core *self, const char *path, struct err *err)
{
    struct datadir folder = {.lock_fd = -1};
    enum err_code code = datadir_is_of_client(path) ? ERR_OK : founding_check_disk(path, err);
    if (!code)
        code = open_folder(self, path, &folder, err);
    self->daemon.data = datadir_unlock(&folder);
    return code;
}

static char *make_absolute(const struct client_core *self, const char *path)
{
    const struct handover *handover = self->arguments->handover;
    return handover ? handover_absolute(handover, path) : path_absolute(path);
}

void client_core_init(struct client_core *self)
{
    const struct mount_arguments *arguments = self->arguments;
    struct mount_options *options = self->options = &self->arguments->options;
    self->daemon = (struct daemon){.command = options->is_of_sync_client ? "sync" : "mount",
                                   .foreground = arguments->foreground,
                                   .keeps_group = arguments->is_helper,
                                   .ready_fd = -1};
    self->authority = make_absolute(self, options->authority);
    self->certificate = make_absolute(self, arguments->start.certificate);
    self->key = make_absolute(self, arguments->start.key);
    self->password_file = make_absolute(self, options->password_file);
    options->fs.read_only = true;
    options->fs.locks = FS_LOCKS_LOCAL;
    if (!options->has_reads)
        options->fs.reads = FS_READS_LOCAL;
    if (options->fs.reads == FS_READS_LEASE) /* only members hold leases */
        options->fs.reads = FS_READS_STRICT;
}

void client_core_release(struct client_core *self)
{
    anchor_close(self->daemon.data);
    free(self->authority);
    free(self->certificate);
    free(self->key);
    free(self->password_file);
    free(self->prefix);
}
