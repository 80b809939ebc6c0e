/* From a data folder to a member that is open, what is the system's of it: the folder, its lock, LevelDB, the
 * net, the socket. What happens in between is opening.c's.
 *
 * Joining comes before there is a node: the loop runs inside member_open until the answer is there.
 */
#include "cluster/serve/loop_internal_uv.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/fleet/reports.h"
#include "cluster/platform/founding.h"
#include "cluster/platform/net_address.h"
#include "cluster/platform/remains.h"
#include "cluster/net/net_tls.h"
#include "cluster/net/net_uv.h"
#include "cluster/serve/member_call.h"
#include "mvcc/home/preflight.h"
#include "proto/base/mem.h"
#include "proto/status.h"
#include "proto/base/rand.h"
#include "proto/level.h"

/* ---- a start ---- */

static uint64_t log_now_ns(void) { return (uint64_t)clock_monotonic_ns(clock_system()); }

static void opening_progress(void *context, const char *line)
{
    struct member *member = context;
    if (member->progress)
        member->progress(member->log_context, line);
}

static void opening_announce(void *context, const char *line)
{
    struct member *member = context;
    if (member->announce)
        member->announce(member->log_context, line);
}

static void opening_asked(void *context)
{
    struct member *member = context;
    event_loop_stop(member->events);
}

/* Each new member writes three segments of zeros, so tests that start hundreds ask for small ones. */
static uint64_t segment_size(const struct member_options *options)
{
    const char *small = getenv("CONCORDFS_TEST_SMALL_SEGMENTS");
    return !options->segment_size && small && *small ? SEGMENT_SIZE_SMALL : options->segment_size;
}

static enum err_code begin(struct member *member, const struct member_options *options,
                           struct err *err)
{
    return opening_begin(&member->opening, &(struct opening_options){
                                               .start = options->start,
                                               .folder = &member->folder,
                                               .clock = clock_system(),
                                               .seed = rand_system_seed(),
                                               .level = LEVEL_KNOWN,
                                               .segment_size = segment_size(options),
                                               .log_now_ns = log_now_ns,
                                               .trace = options->trace,
                                               .say = loop_say,
                                               .progress = opening_progress,
                                               .announce = opening_announce,
                                               .context = member,
                                               .asked = opening_asked,
                                           }, err);
}

static enum err_code listen_once(struct member *member, const char *address, struct err *err)
{
    struct net_listener *listener = NULL;
    enum err_code code =
        net_listen(member->tcp, address, &(struct net_acceptor){0}, &listener, err);
    net_listener_close(member->tcp, listener);
    return code;
}

/* The cluster stores the address of a member that it admits, so one that this host lacks must fail
 * first. A port in use does not: the cluster may know which member has it. A host name is left out,
 * because its warnings would appear twice. */
static enum err_code try_listen(struct member *member, const char *address, struct err *err)
{
    struct net_address parsed;
    union net_sockaddr number;
    if (net_address_parse(address, &parsed, NULL) != ERR_OK ||
        !net_address_number(&parsed, &number))
        return ERR_OK;
    char *any_port = mem_xformat("%.*s:0", (int)(strrchr(address, ':') - address), address);
    bool is_local = listen_once(member, any_port, &(struct err){0}) == ERR_OK;
    free(any_port);
    return is_local ? ERR_OK : listen_once(member, address, err);
}

static void ask(struct member *member)
{
    opening_ask(&member->opening, member->net);
    loop_want_turn(member);
    while (opening_is_asking(&member->opening))
        event_loop_run(member->events);
}

static void on_given(void *context, const struct store_token *token)
{
    const struct member *member = context;
    access_given(member->access, token);
}

static enum err_code finish(struct member *member, const struct member_options *options,
                            struct err *err)
{
    return opening_finish(&member->opening, &(struct node_options){
                                                .clock = clock_system(),
                                                .worker = event_loop_worker(member->events),
                                                .home = member->home,
                                                .given = on_given,
                                                .given_context = member,
                                                .net = member->net,
                                                .is_founder = member->key.is_founder,
                                                .timeo_ms = options->timeo_ms,
                                                .read_leases = options->read_leases,
                                                .seed = rand_system_seed(),
                                                .say = loop_say,
                                                .say_context = member,
                                                .wake = loop_want_turn,
                                                .wake_context = member,
                                            }, &member->node, err);
}

/* ---- the socket ---- */

static void socket_settle(void *context, void (*settled)(void *argument), void *argument)
{
    struct member *member = context;
    if (member->mount.all)
        member->mount.all(member->mount.context, settled, argument);
    else
        settled(argument);
}

static void socket_stop(void *context)
{
    struct member *member = context;
    if (member->asked_to_stop)
        member->asked_to_stop(member->asked_context);
    else
        member_stop(member);
}

static enum err_code socket_mount(void *context, const struct socket_mount *request,
                                  struct buf *ret, struct err *err)
{
    const struct member *member = context;
    if (!member->mount.act)
        return err_set(err, ERR_NOT_CAPABLE, "this member has no mount");
    return member->mount.act(member->mount.context, request, ret, err);
}

static void socket_mount_status(void *context, const struct status_writer *to)
{
    struct member *member = context;
    member_write_status(member, to);
    if (member->mount.status)
        member->mount.status(member->mount.context, to);
}

static void socket_member(void *context, struct socket_member_call *call)
{
    struct member *member = context;
    if (call->request.action != SOCKET_MEMBER_REPORTS) {
        member_call_begin(member->node, call);
        return;
    }
    char *rest;
    uint64_t epoch = strtoull(call->request.target, &rest, 16);
    reports_poll(member->reports, epoch, strtoull(rest, NULL, 16), &call->text);
    call->done(call, ERR_OK);
}

static void socket_member_cancel(void *context, struct socket_member_call *call)
{
    struct member *member = context;
    member_call_cancel(member->node, call);
}

static void socket_http(void *context, int fd, struct bytes first, bool is_privileged)
{
    struct member *member = context;
    if (member->clients)
        clients_take(member->clients, fd, first, is_privileged);
    else
        close(fd);
}

static struct audit_log audit_log_of(struct member *member)
{
    return (struct audit_log){
        .say = loop_say, .context = member, .host = member->folder.identity.name};
}

static enum err_code open_socket(struct member *member, struct err *err)
{
    member->socket_path = datadir_route(&member->folder, "sock");
    struct socket_options options = {
        .path = member->socket_path,
        .data_path = member->folder.path,
        .kv = node_kv(member->node),
        .audit = audit_log_of(member),
        .context = member,
        .stop = socket_stop,
        .mount = socket_mount,
        .mount_status = socket_mount_status,
        .settle = socket_settle,
        .member = socket_member,
        .member_cancel = socket_member_cancel,
        .http = socket_http,
        .budgets = member->budgets,
    };
    return socket_open(&member->socket, member_loop(member), &options, err);
}

/* ---- clients ---- */

static bool client_is_told(void *context)
{
    const struct member *member = context;
    return !member->mount.is_told || member->mount.is_told(member->mount.context);
}

static void client_settle(void *context, void (*settled)(void *argument), void *argument)
{
    struct member *member = context;
    member->mount.kernel(member->mount.context, settled, argument);
}

static void write_more_metrics(void *context, struct buf *ret)
{
    expiry_monitor_write_metrics(&((struct member *)context)->expiry_monitor, ret);
}

static void say_warning(void *context, const char *line) { loop_say(context, LOG_LEVEL_WARNING, line); }

/* A closed port is also reported to the terminal of the start, because its clients will fail. */
void member_report_client_port(struct member *member)
{
    const struct start *start = &member->opening.start;
    if (!start->listen_client[0])
        return;
    enum kv_client_access access =
        store_is_guarded(node_store(member->node)) ? KV_CLIENTS_USERS : start_client_access(start);
    const char *encryption = start->certificate[0]        ? ", encrypted"
                             : access == KV_CLIENTS_USERS ? ", where passwords are not encrypted"
                                                          : "";
    char *line = mem_xformat("listening for clients on %s%s; %s", start->listen_client, encryption,
                             status_client_access(access));
    if (access == KV_CLIENTS_NOBODY && member->announce)
        opening_announce(member, line);
    else
        loop_say(member, LOG_LEVEL_NOTICE, line);
    free(line);
}

static enum err_code open_clients(struct member *member, struct err *err)
{
    const struct start *start = &member->opening.start;
    struct clients_options options = {
        .loop = member_loop(member),
        .start = start,
        .node = member->node,
        .reports = member->reports,
        .access = member->access,
        .worker = event_loop_worker(member->events),
        .budgets = member->budgets,
        .want_flush = loop_want_flush,
        .say = say_warning,
        .audit = audit_log_of(member),
        .announce = opening_announce,
        .is_told = client_is_told,
        .settle = client_settle,
        .write_more_metrics = write_more_metrics,
        .context = member,
    };
    enum err_code code = clients_open(&member->clients, &options, err);
    if (code != ERR_OK)
        return code;
    char line[START_LIST_SIZE + 128];
    snprintf(line, sizeof line, "serving health and metrics on %s", start->listen_metrics);
    if (start->listen_metrics[0])
        loop_say(member, LOG_LEVEL_NOTICE, line);
    snprintf(line, sizeof line, "listening for hosts on %s", start->listen_hosts);
    if (start->listen_hosts[0])
        loop_say(member, LOG_LEVEL_NOTICE, line);
    return ERR_OK;
}

/* ---- peers ---- */

static void on_refused(void *context, const char *address, const char *why)
{
    struct member *member = context;
    if (member->node)
        node_say_refused(member->node, address, why);
}

/* A folder of an earlier version on a full disk has no room for a key: it serves without one, as it did before. */
static enum err_code open_key(struct member *member, bool *ret_has_key, struct err *err)
{
    const struct start *start = &member->opening.start;
    enum err_code code = own_key_open(&member->key, start, &member->folder, err);
    *ret_has_key = code == ERR_OK;
    if (code != ERR_NO_SPACE || start->kind != START_AGAIN)
        return code;
    loop_say(member, LOG_LEVEL_WARNING, "no disk space for a key, so connections to other members are not encrypted: "
                                        "free some space, and restart this member");
    return ERR_OK;
}

static enum err_code open_net(struct member *member, struct err *err)
{
    const struct start *start = &member->opening.start;
    const bool is_certified = start->peer_certificate[0] != '\0';
    bool has_key;
    enum err_code code = open_key(member, &has_key, err);
    if (code != ERR_OK || !member->opening.start.listen[0])
        return code;
    struct net_uv_options options = {.say_waiting = start_waits_for_addresses(start) ? say_warning : NULL,
                                     .say_loopback = opening_announce, .context = member};
    member->net = member->tcp = net_uv_new(member_loop(member), &options);
    if (!has_key && !is_certified)
        return ERR_OK;
    const struct tls_member own = own_key_shown(has_key ? &member->key : NULL, start);
    code = net_tls_new(&member->encrypted, &(struct net_tls_options){.below = member->tcp, .member = &own,
                                                                     .say = say_warning, .say_context = member,
                                                                     .refused = on_refused}, err);
    if (code != ERR_OK)
        return err_wrap(err, code, "--peer-cert");
    member->net = member->encrypted;
    return ERR_OK;
}

/* ---- all of it ---- */

/* The cluster exists once the identity does, even if the rest of the start fails. */
static void announce_founding(const struct member *member, const struct member_options *options)
{
    const struct start *start = &member->opening.start;
    if (!options->announce || !start_founds_cluster(start) || !member->folder.has_identity)
        return;
    const char *data = member->folder.anchor->name;
    char *line = start->kind == START_ALONE
                     ? mem_xformat("created a new cluster of one member, data in \"%s\"", data)
                     : mem_xformat("creating a new cluster of %zu members, data in \"%s\"", start->first.count, data);
    options->announce(options->log_context, line);
    free(line);
}

enum err_code open_member(struct member *member, const struct member_options *options,
                          struct err *err)
{
    const struct start *start = &member->opening.start;
    char line[MEMBER_ADDRESS_SIZE + 128];
    enum err_code code = datadir_open(&member->folder, options->data_path, err);
    if (code == ERR_OK)
        code = remains_check(&member->folder, err);
    if (code == ERR_OK)
        code = begin(member, options, err);
    if (code == ERR_OK && opening_is_first(&member->opening))
        code = datadir_clear_stores(&member->folder, err);
    if (code == ERR_OK)
        code = home_leveldb_new(member->folder.anchor->route, &member->home, err);
    if (code != ERR_OK)
        return code;
    preflight_check(member->folder.anchor->route, say_warning, member);
    code = open_net(member, err);
    if (code != ERR_OK)
        return code;
    struct access_options access = start_access(start);
    access.clock = clock_system();
    code = access_new(&member->access, &access, err);
    if (code == ERR_OK && start->kind == START_JOIN)
        code = try_listen(member, start->listen, err);
    if (code != ERR_OK)
        return code;
    ask(member);
    code = finish(member, options, err);
    announce_founding(member, options);
    if (code != ERR_OK)
        return code;
    member->reports = reports_new(member->node);
    founding_remove_marks(&member->folder);
    opening_begin_arrival(&member->opening, member->node, &member->arrival);
    snprintf(line, sizeof line, "listening for other members on %s", start->listen);
    if (member->net)
        loop_say(member, LOG_LEVEL_NOTICE, line);
    if (options->start.join && start->kind == START_AGAIN && node_membership(member->node)->count == 1)
        loop_say(member, LOG_LEVEL_WARNING, "--join has no effect: this data folder is a cluster of its own");
    if (!options->serves_clients)
        return code;
    code = open_clients(member, err);
    return code == ERR_OK ? open_socket(member, err) : code;
}
