#include "fs/program/client_core.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/command/process/supervisor.h"
#include "cluster/platform/client_folder.h"
#include "cluster/platform/founding.h"
#include "cluster/mirror/etcd_feeder.h"
#include "cluster/mirror/member_feeder.h"
#include "cluster/platform/path.h"
#include "fs/program/candidate.h"
#include "fs/program/remembered.h"
#include "proto/base/mem.h"
#include "proto/base/proc_self.h"
#include "proto/base/readable.h"

#define FETCH_POLL_MS 500
#define TRIM_DELAY_MS 2000 /* after a change */
#define TRIM_TABLE_SIZE_MIN ((size_t)512 * KIB)

static void say(void *context, enum log_level level, const char *line)
{
    daemon_say(&((struct client_core *)context)->daemon, level, line);
}

/* The command that waits for the start of a sync client also prints warnings about its files. */
static void say_for_host(void *context, enum log_level level, const char *line)
{
    const struct client_core *self = context;
    bool is_awaited = self->options->is_of_sync_client && self->daemon.ready_fd >= 0;
    if (is_awaited && level == LOG_LEVEL_WARNING)
        daemon_announce(&self->daemon, line);
    else
        say(context, level, line);
}

static void fail(const struct client_core *self, const struct err *why)
{
    self->owner->fail(self->context, why);
}

/* ---- status and socket ---- */

void client_core_write_status(const struct client_core *self, const struct status_writer *to)
{
    const struct host *host = &self->host;
    const struct gate_state state = host_gate_state(host);
    const struct client_status status = {.data_path = self->folder.path,
                                         .kv = mirror_kv(host->shown),
                                         .state = &state,
                                         .options = self->options,
                                         .problem = self->output->problem(self->output),
                                         .feeder = host->feeder,
                                         .hook = self->output->hook(self->output),
                                         .refusal = host->refusal.code ? host->refusal.text : NULL,
                                         .ignores_invitation = host_ignores_invitation(host)};
    client_status_write(to, &status);
}

enum err_code client_core_adopt(struct client_core *self, struct buf *ret, struct err *err)
{
    enum err_code code = host_adopt(&self->host, err);
    if (code)
        return code;
    buf_append_format(ret, "the copy will be replaced by the present state of its source\n");
    return ERR_OK;
}

static void on_retry(void *context)
{
    struct client_core *self = context;
    struct buf text = {0};
    struct socket_mount request = {.action = SOCKET_MOUNT_RETRY};
    if (self->owner->socket.mount(self->context, &request, &text, &(struct err){0}) == ERR_OK)
        say(self, LOG_LEVEL_NOTICE,
            "running the failed command again, as requested by \"concordfs host retry\" on a "
            "member");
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
    options.kv = mirror_kv(self->host.shown);
    options.audit = (struct audit_log){.say = say, .context = self};
    options.context = self->context;
    if (socket_open(&self->socket, event_loop_uv(self->events), &options, &err) != ERR_OK)
        say(self, LOG_LEVEL_WARNING, err.text);
    free(path);
}

/* ---- memory ---- */

static void trim_later(void *context)
{
    struct client_core *self = context;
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
    bool is_checking = host_gate_state(&self->host).is_checking;
    struct mirror_state state = host_gate_state(&self->host).mirror;
    char line[64];
    if (state.seed_bytes > self->fetched_bytes || is_checking) {
        self->fetched_bytes = state.seed_bytes;
        self->fetched_ms = fs_now_ms();
        if (self->owner->progressed)
            self->owner->progressed(self->context);
    }
    if (fs_now_ms() - self->fetched_ms > HOST_STALL_MS)
        fail_without_copy(self, ERR_NO_LEADER,
                          state.problem ? state.problem : "the source is not sending any data");
    snprintf(line, sizeof line, "fetching the first copy: %s",
             readable_size(state.seed_bytes).text);
    daemon_progress(&self->daemon, is_checking        ? "checking the first copy"
                                   : state.is_seeding ? line
                                                      : "waiting for the source");
    event_alarm_set(self->events, alarm, FETCH_POLL_MS);
}

static void keep_enrolment(const struct client_core *self)
{
    if (self->host.feeder && self->host.feeder->keep_enrolment)
        self->host.feeder->keep_enrolment(self->host.feeder);
}

/* Ends a first start whose only state was rejected. A service manager tries again, and no user sees
 * the error. So the host then stays enrolled, and its last report lets the cluster show it. */
static void fail_without_accepted_copy(struct client_core *self, const struct gate_state *gate)
{
    const struct hook_status *rejection = &gate->rejection;
    struct buf text = {0};
    struct err err;
    if (supervisor_is_present())
        keep_enrolment(self);
    report_add_rejection(&self->host);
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
    mirror_state_get(self->host.shown, &state);
    if (state.has_copy)
        host_note_outage(&self->host, why);
    else
        fail_without_copy(self, why->code, why->text);
}

static void await_first_copy(struct client_core *self, const struct gate_state *gate)
{
    const struct mirror_state *state = &gate->mirror;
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
                   "move that folder away%s",
                   self->folder.path, self->prefix, options->fs.prefix,
                   options->endpoints ? "" : " and --join with an invitation for the new prefix");
}

void client_core_commit(struct client_core *self)
{
    self->is_first = false;
    keep_enrolment(self);
    remembered_store(&self->folder, &self->daemon, self->options);
    remembered_store_view(&self->folder, &self->daemon, self->options);
}

void client_core_postpone(struct client_core *self)
{
    self->is_first = true;
    keep_enrolment(self);
}

/* ---- the loop ---- */

static int64_t turn(void *context)
{
    return host_turn(&((struct client_core *)context)->host);
}

static void check(void *context)
{
    struct client_core *self = context;
    if (host_is_idle(&self->host) && !self->socket && self->owner->is_idle(self->context))
        event_loop_stop(self->events);
}

static void end_adoption(struct client_core *self)
{
    struct err err;
    self->is_adopting = false;
    if (client_folder_end_adoption(&self->folder, &err) != ERR_OK)
        say(self, LOG_LEVEL_WARNING, err.text);
}

static void warn_of_invitation(struct client_core *self, struct bytes prefix)
{
    char *text = client_status_invitation_warning(prefix, self->folder.path);
    char *line = mem_xformat("warning: %s", text);
    self->has_warned_of_invitation = true;
    if (self->daemon.ready_fd >= 0)
        daemon_announce(&self->daemon, line);
    else
        say(self, LOG_LEVEL_WARNING, line);
    free(line);
    free(text);
}

static void observe(void *context, const struct gate_state *gate)
{
    struct client_core *self = context;
    if (self->is_adopting && gate->mirror.is_connected)
        end_adoption(self);
    if (!self->has_warned_of_invitation && host_ignores_invitation(&self->host))
        warn_of_invitation(self, gate->mirror.source.prefix);
    await_first_copy(self, gate);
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

static struct bytes get_prefix(void *context)
{
    return bytes_of_text(((struct client_core *)context)->options->fs.prefix);
}

static void store_unapplied(void *context, uint64_t unapplied)
{
    receiver_store_unapplied(&((struct client_core *)context)->receiver, unapplied);
}

static void prepare_seed(void *context)
{
    receiver_make_folder(&((struct client_core *)context)->receiver);
}

static void on_socket_closed(void *context)
{
    struct client_core *self = context;
    self->socket = NULL;
    event_loop_want_turn(self->events);
}

void client_core_stop(struct client_core *self, bool says_goodbye)
{
    event_alarm_stop(&self->fetch_alarm);
    event_alarm_stop(&self->trim_alarm);
    if (self->socket)
        socket_close(self->socket, on_socket_closed, self);
    host_stop(&self->host, says_goodbye || self->is_first);
}

/* ---- starting ---- */

static enum err_code open_folder(const struct client_core *self, const char *path,
                                 struct datadir *ret, struct err *err)
{
    const struct mount_options *options = self->options;
    return client_folder_open(ret, path, options->endpoints ? CLIENT_OF_ETCD : CLIENT_OF_CLUSTER,
                              options->is_of_sync_client ? self->directory : NULL, err);
}

static enum err_code open_feeder(struct client_core *self, struct bytes invitation,
                                 struct feeder **ret, struct err *err)
{
    const struct mount_options *options = self->options;
    const struct feeder_context context = {.loop = event_loop_uv(self->events),
                                           .mirror = host_fed_mirror(&self->host),
                                           .data_path = self->folder.anchor->route,
                                           .say = say,
                                           .unreachable = on_unreachable,
                                           .retry = on_retry,
                                           .context = self};
    struct mirror_state shown;
    mirror_state_get(self->host.shown, &shown);
    const struct member_feeder_options member = {.invitation = invitation,
                                                 .shown = &shown,
                                                 .name = self->arguments->start.name,
                                                 .mountpoint = self->directory,
                                                 .is_sync = options->is_of_sync_client,
                                                 .source = options->has_prefix ? options->fs.prefix
                                                                               : NULL,
                                                 .is_successor = self->daemon.is_successor};
    const struct etcd_feeder_options etcd = {.endpoints = options->endpoints,
                                             .prefix = options->fs.prefix,
                                             .authority = self->authority,
                                             .certificate = self->certificate,
                                             .key = self->key,
                                             .user = options->login,
                                             .password_file = self->password_file};
    return options->endpoints ? etcd_feeder_open(ret, &context, &etcd, err)
                              : member_feeder_open(ret, &context, &member, err);
}

static enum err_code open_gate(struct client_core *self, struct err *err)
{
    struct receiver *receiver = &self->receiver;
    if (!host_needs_gate(&self->host)) {
        receiver_remove(&self->folder);
        return ERR_OK;
    }
    receiver_open(receiver, &self->folder, self->options->is_of_sync_client);
    return host_open_gate(&self->host, receiver->slots, receiver_load_unapplied(receiver), err);
}

/* Opens the gate and the feeder. Only a first start fails with them: a host that has a copy goes on
 * serving it, without updates. */
static enum err_code open_source(struct client_core *self, struct feeder **ret, struct err *err)
{
    enum err_code code = open_gate(self, err);
    bool may_feed = !code;
    self->is_adopting = may_feed && client_folder_wants_adoption(&self->folder);
    if (self->is_adopting)
        mirror_adopt(host_fed_mirror(&self->host));
    if (may_feed)
        code = open_feeder(self, self->invitation, ret, err);
    if (!code || self->is_first)
        return code;
    if (may_feed && self->invitation.size) {
        err_wrap(err, code, "--join is ignored");
        daemon_announce(&self->daemon, err->text);
        code = open_feeder(self, BYTES_EMPTY, ret, err);
    }
    if (code) {
        err_wrap(err, code, "the copy is not updated until it is %s again",
                 self->options->is_of_sync_client ? "started" : "mounted");
        host_abandon_source(&self->host, err);
    }
    return ERR_OK;
}

static enum err_code complete_options(struct client_core *self, struct err *err)
{
    struct mount_options *options = self->options;
    bool names_source = self->invitation.size || options->endpoints;
    /* A mount that names its source is taken as a complete command line, and does not get the
     * remembered view. A sync client does, since without its prefix or owner it would rewrite its
     * files. */
    bool is_whole_mount =
        !options->is_of_sync_client && (self->arguments->start.join || options->endpoints);
    bool is_complete = is_whole_mount || options->forgets_commands;
    enum err_code code =
        remembered_recall(&self->folder, &self->daemon, options, names_source, err);
    if (!code)
        code = remembered_recall_view(&self->folder, &self->daemon, options, is_complete, err);
    /* With --on-change, the mount reports that a service has loaded a change, and many services
     * load only what has a later time. */
    if (options->times == MOUNT_TIMES_UNSAID)
        options->times =
            options->on_change || options->endpoints ? MOUNT_TIMES_ARRIVAL : MOUNT_TIMES_CLUSTER;
    return code;
}

/* The files of a sync client get their times from the local disk, and the keys of etcd from its
 * feeder. */
static enum mirror_arrivals choose_arrivals(const struct mount_options *options)
{
    if (options->is_of_sync_client || options->endpoints)
        return MIRROR_ARRIVALS_IGNORED;
    return options->times == MOUNT_TIMES_ARRIVAL ? MIRROR_ARRIVALS_SHOWN : MIRROR_ARRIVALS_RECORDED;
}

static enum err_code open_host(struct client_core *self, struct err *err)
{
    static const struct host_owner owner = {.wake = wake,
                                            .say = say_for_host,
                                            .prefix = get_prefix,
                                            .store_unapplied = store_unapplied,
                                            .prepare_seed = prepare_seed,
                                            .observe = observe,
                                            .adopted = on_adopted,
                                            .worked = trim_later};
    const struct mount_options *options = self->options;
    self->slots = mirror_slots_leveldb_new(self->folder.anchor->route, options->is_of_sync_client);
    return host_open(&self->host,
                     &(struct host_options){.owner = &owner,
                                            .context = self,
                                            .output = self->output,
                                            .slots = self->slots,
                                            .worker = event_loop_worker(self->events),
                                            .clock = clock_system(),
                                            .is_strict = options->fs.reads == FS_READS_STRICT,
                                            .timeo_ms = options->fs.timeo_ms,
                                            .arrivals = choose_arrivals(options),
                                            .is_sync = options->is_of_sync_client,
                                            .is_once = self->arguments->is_once,
                                            .has_render = options->render != NULL,
                                            .has_check = options->check != NULL,
                                            .has_on_change = options->on_change != NULL,
                                            .has_probe = options->probe != NULL},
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
        code = open_host(self, err);
    self->is_first = !code && !host_gate_state(&self->host).mirror.has_copy;
    if (self->is_first)
        remembered_store_first(&self->folder, &self->daemon, self->options);
    return code;
}

void client_core_start(struct client_core *self)
{
    struct feeder *feeder = NULL;
    struct err err = {0};
    self->fetch_alarm.fire = on_fetch_alarm;
    self->trim_alarm.fire = on_trim_alarm;
    self->fetched_ms = fs_now_ms();
    event_alarm_set(self->events, &self->fetch_alarm, FETCH_POLL_MS);
    open_socket(self);
    if (open_source(self, &feeder, &err) != ERR_OK)
        fail(self, &err);
    host_start(&self->host, feeder);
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
    /* After a failed first start, client_core_close tells the waiting command, once the copy has
     * been discarded. */
    if (!self->is_first)
        tell_end(self);
    return exit_status(self);
}

void client_core_close(struct client_core *self)
{
    event_loop_end_workers(self->events);
    host_close(&self->host);
    receiver_close(&self->receiver);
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
                   "without permission to mount, --check would test the old files: run as root (in "
                   "a chroot, first bind its root onto itself), or have the command read "
                   "$CONCORDFS_CANDIDATE and add --check-uses-candidate");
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
