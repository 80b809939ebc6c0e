#include "cluster/serve/loop_internal_uv.h"

#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "cluster/fleet/mount_record.h"
#include "cluster/fleet/pause_status.h"
#include "cluster/fleet/reports.h"
#include "cluster/fleet/rollout/rollouts.h"
#include "cluster/net/net_tls.h"
#include "cluster/net/net_uv.h"
#include "proto/base/mem.h"

#define OPEN_FILES_WANTED 65536 /* enough for all clients and the reserves */
#define RECORD_PAUSE_MAX_MS 1000

/* ---- small things ---- */

void loop_say(void *context, enum log_level level, const char *line)
{
    struct member *member = context;
    if (member->log)
        member->log(member->log_context, level, line);
    else
        log_write(level, false, line);
}

void loop_want_turn(void *context)
{
    event_loop_want_turn(((struct member *)context)->events);
}
void loop_want_flush(void *context)
{
    event_loop_want_flush(((struct member *)context)->events);
}

static int64_t next_wake_ns(const struct member *member)
{
    if (!member->node)      /* a failed try to join makes the next one due, but does not wake the loop */
        return opening_is_asking(&member->opening) ? clock_monotonic_ns(clock_system()) + PEER_BACKOFF_MIN_MS * NS_PER_MS
                                                   : INT64_MAX;
    int64_t node = node_next_wake_ns(member->node);
    int64_t arrival = arrival_next_wake_ns(&member->arrival);
    return node < arrival ? node : arrival;
}

static void on_socket_closed(void *context)
{
    struct member *member = context;
    member->socket = NULL;
    member->socket_closed = true;
    node_stop(member->node);
    loop_want_turn(member);
}

static void close_socket(void *context)
{
    struct member *member = context;
    member->clients = NULL;
    if (member->socket)
        socket_close(member->socket, on_socket_closed, member);
    else
        on_socket_closed(member);
}

static void begin_stop(struct member *member)
{
    if (member->stopping || !member->node)
        return;
    member->stopping = true;
    event_alarm_stop(&member->record_alarm);
    event_alarm_stop(&member->rollouts_alarm);
    if (member->rollouts)
        rollouts_stop(member->rollouts);
    expiry_monitor_stop(&member->expiry_monitor);
    private_keys_stop(&member->private_keys);
    arrival_stop(&member->arrival);
    if (member->clients)
        clients_close(member->clients, close_socket);
    else
        close_socket(member);
}

/* The node's turn, or before there is one, that of the request to join. */
static int64_t turn(void *context)
{
    struct member *member = context;
    if (!member->node) {
        opening_turn(&member->opening);
        return next_wake_ns(member);
    }
    if (node_turn(member->node))
        loop_want_turn(member);
    arrival_turn(&member->arrival);
    return next_wake_ns(member);
}

static void flush_clients(void *context)
{
    struct member *member = context;
    if (member->clients)
        clients_flush(member->clients);
}

static void check(void *context)
{
    struct member *member = context;
    if (!member->node)
        return;
    if (node_fault(member->node, NULL) != ERR_OK)
        begin_stop(member);
    if (member->socket_closed && node_is_stopped(member->node) && arrival_is_idle(&member->arrival))
        event_loop_stop(member->events);
}

/* ---- opening ---- */

/* The usual soft limit of 1,024 exists for programs that use select(2). */
static void raise_open_files_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= OPEN_FILES_WANTED)
        return;
    limit.rlim_cur = limit.rlim_max < OPEN_FILES_WANTED ? limit.rlim_max : OPEN_FILES_WANTED;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
}

static void on_record_alarm(struct event_alarm *alarm)
{
    struct member *member = container_of(alarm, struct member, record_alarm);
    if (mount_record_store(member->mount_record))
        return;
    if (member->record_pause_ms < RECORD_PAUSE_MAX_MS)
        member->record_pause_ms += member->record_pause_ms / 4 + 10;
    event_alarm_set(member->events, alarm, member->record_pause_ms);
}

static void on_rollouts_alarm(struct event_alarm *alarm)
{
    struct member *member = container_of(alarm, struct member, rollouts_alarm);
    event_alarm_set(member->events, alarm, rollouts_turn(member->rollouts));
}

static void wake_rollouts(void *context)
{
    struct member *member = context;
    if (!member->stopping)
        event_alarm_set(member->events, &member->rollouts_alarm, 0);
}

static const struct report_table *survey_reports(void *context, struct report_page *ret_members)
{
    return reports_survey(((struct member *)context)->reports, ret_members);
}

static void on_view(void *context, const struct roster_view *view)
{
    reports_count_disconnected(((struct member *)context)->reports, view);
}

static void request_view(void *context)
{
    rollouts_request_view(((struct member *)context)->rollouts, on_view);
}

static void start_rollouts(struct member *member)
{
    member->rollouts = rollouts_new(&(struct rollouts_options){.kv = node_kv(member->node),
                                                               .clock = clock_system(),
                                                               .survey = survey_reports,
                                                               .wake = wake_rollouts,
                                                               .log = loop_say,
                                                               .context = member});
    reports_set_rollouts(member->reports, rollouts_keys(member->rollouts), request_view, member);
    member->rollouts_alarm.fire = on_rollouts_alarm;
    wake_rollouts(member);
}

static struct member *member_new(const struct member_options *options)
{
    struct member *member = mem_xzalloc(sizeof *member);
    member->folder.lock_fd = -1;
    member->trace = options->trace;
    member->log = options->log;
    member->log_context = options->log_context;
    member->progress = options->progress;
    member->announce = options->announce;
    member->events = event_loop_new(&(struct event_loop_owner){turn, flush_clients, check, member});
    member->budgets = event_loop_budgets(member->events);
    return member;
}

static void on_net_closed(void *context)
{
    struct member *member = context;
    member->net_closed = true;
    event_loop_stop(member->events);
}

/* What was said last is still sent, within NET_LINGER_MAX_MS. */
static void close_net(struct member *member)
{
    if (!member->tcp)
        return;
    net_uv_close(member->tcp, on_net_closed, member);
    while (!member->net_closed)
        uv_run(member_loop(member), UV_RUN_ONCE);
    net_tls_free(member->encrypted);
    member->net = member->tcp = member->encrypted = NULL;
}

static void member_free(struct member *member)
{
    member->node = NULL;
    close_net(member);
    arrival_release(&member->arrival);
    event_alarm_stop(&member->record_alarm);
    event_alarm_stop(&member->rollouts_alarm);
    event_loop_free(member->events);
    rollouts_free(member->rollouts);
    mount_record_free(member->mount_record);
    reports_free(member->reports);
    access_free(member->access);
    home_leveldb_free(member->home);
    datadir_close(&member->folder);
    free(member->socket_path);
    free(member);
}

enum err_code member_open(struct member **ret, const struct member_options *options,
                          struct err *err)
{
    raise_open_files_limit();
    struct member *member = member_new(options);
    enum err_code code = open_member(member, options, err);
    if (code != ERR_OK) {
        if (member->node) {
            member_stop_now(member);
            event_loop_end_workers(member->events);
            node_abandon(member->node);
        }
        member_free(member);
        return code;
    }
    member->private_keys = (struct private_keys){.say = loop_say, .context = member};
    if (member->clients)
        private_keys_start(&member->private_keys, member->node, &member->opening.start);
    member->mount_record = mount_record_new(node_kv(member->node), options->reported_prefix);
    member->record_alarm.fire = on_record_alarm;
    event_alarm_set(member->events, &member->record_alarm, 0);
    start_rollouts(member);
    expiry_monitor_start(&member->expiry_monitor, member->events, node_kv(member->node),
                         member->encrypted, member->clients ? clients_tls(member->clients) : NULL);
    loop_want_turn(member);
    *ret = member;
    return ERR_OK;
}

struct kv *member_kv(struct member *member)
{
    return node_kv(member->node);
}
struct reports *member_reports(struct member *member)
{
    return member->reports;
}
struct uv_loop_s *member_loop(struct member *member)
{
    return event_loop_uv(member->events);
}
struct event_loop *member_events(struct member *member)
{
    return member->events;
}

bool member_is_behind(const struct member *member)
{
    return arrival_is_behind(&member->arrival);
}

const char *member_warning(struct member *member)
{
    return arrival_warning(&member->arrival);
}

static void write_missing_address(struct member *member, const struct status_writer *to)
{
    const char *host = member->tcp ? net_uv_missing_host(member->tcp) : NULL;
    if (host)
        status_write_format(to, STATUS_NO_ADDRESS, "this host does not have the address \"%s\", so other members cannot connect: "
                            "bring it back, or restart this member with its new address in --listen", host);
}

static void write_certificate_warning(const struct member *member, const struct status_writer *to)
{
    const struct tls_validity files = net_tls_validity(member->encrypted);
    if (files.reload_error) {
        status_write_format(to, STATUS_CERTIFICATE,
                            "the previous certificate is still used, and the next start will "
                            "fail unless you correct the new files: %s",
                            files.reload_error);
    } else if (files.flaw) {
        status_write_format(to, STATUS_CERTIFICATE,
                            "members with --peer-ca may refuse this one, because %s", files.flaw);
    } else if (files.certificate_path && !files.authority_path) {
        status_write_text(to, STATUS_CERTIFICATE,
                          "this member has \"--peer-ca none\", so it requires no certificate from "
                          "the others: finish adding or removing the certificates, as in "
                          "certificates.md");
    }
}

static void write_pauses(struct member *member, const struct status_writer *to)
{
    const struct kv_request *copy =
        member->rollouts ? range_follower_copy(rollouts_keys(member->rollouts)) : NULL;
    if (copy)
        pause_status_write(&copy->result.range, to->uid == 0 || to->uid == geteuid(), to);
}

void member_write_status(struct member *member, const struct status_writer *to)
{
    write_missing_address(member, to);
    write_certificate_warning(member, to);
    expiry_monitor_write_status(&member->expiry_monitor, to);
    write_pauses(member, to);
}

void member_stop_now(struct member *member)
{
    begin_stop(member);
    loop_want_turn(member);
    event_loop_run(member->events);
}

/* ---- running ---- */

enum err_code member_run(struct member *member, struct err *err)
{
    event_loop_run(member->events);
    return node_fault(member->node, err);
}

bool member_resign(struct member *member)
{
    struct kv_status status;
    const struct kv_member_status *best = NULL;
    kv_status_get(node_kv(member->node), &status);
    for (size_t i = 0; status.leader_id == status.member_id && i < status.member_count; i++) {
        const struct kv_member_status *other = &status.members[i];
        bool is_heard =
            other->last_contact_ns > 0 && other->last_contact_ns < ELECTION_DEFAULT_MS * NS_PER_MS;
        if (other->is_voter && !other->is_self && !other->is_low && is_heard &&
            (!best || other->match_index > best->match_index))
            best = other;
    }
    if (best && !member->has_resigned)
        node_transfer_leader(member->node, best->id);
    member->has_resigned |= best != NULL;
    return best != NULL;
}

static void stop_posted(void *context)
{
    begin_stop(context);
}

void member_stop(struct member *member)
{
    event_loop_post(member->events, stop_posted, member);
}

enum err_code member_close(struct member *member, struct err *err)
{
    event_loop_end_workers(member->events);
    bool promised_nothing = node_was_met_before(member->node);
    enum err_code code = node_close(member->node, err);
    if (promised_nothing)
        opening_undo(&member->opening);
    member_free(member);
    return code;
}

void member_set_mount(struct member *member, const struct member_mount_calls *mount)
{
    member->mount = *mount;
}

void member_set_asked_to_stop(struct member *member, void (*asked)(void *context), void *context)
{
    member->asked_to_stop = asked;
    member->asked_context = context;
}
