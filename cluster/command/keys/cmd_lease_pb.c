/* concordfs lease: manages leases, whose keys are deleted unless the lease is renewed in time. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/keys/rpc_command_pb.h"
#include "cluster/command/keys/session.h"
#include "cluster/command/process/signals.h"
#include "proto/base/units.h"

#define LEASE(method) "/etcdserverpb.Lease/" method

static const char help[] =
    "usage: concordfs lease [OPTION..] grant TTL\n"
    "       concordfs lease [OPTION..] revoke LEASE\n"
    "       concordfs lease [OPTION..] timetolive LEASE [--keys]\n"
    "       concordfs lease [OPTION..] list\n"
    "       concordfs lease [OPTION..] keep-alive LEASE [--once]\n"
    "\n"
    "A lease ends TTL seconds after it was granted or kept alive last, and its keys are deleted "
    "with it.\n"
    "\"concordfs put --lease LEASE\" attaches a key. LEASE is the number that grant prints.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs lease grant 60\n"
    "  concordfs lease keep-alive 694d7550a8b19102\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 no such lease.\n";

static const struct option_row options[] = {
    {"keys", 0, NULL, "also print the keys of the lease",
     OPTION_FLAG(struct rpc_command, wants_keys)},
    {"once", 0, NULL, "renew the lease once and exit", OPTION_FLAG(struct rpc_command, is_once)},
    {.group = rpc_command_rows},
    {0},
};

static int fill_grant(struct rpc_command *command)
{
    struct bytes text = bytes_of_text(command->words[0]);
    uint64_t ttl;
    if (!units_whole_time(text, 1000, &ttl))
        return cmd_usage("lease",
                         "TTL must be a number of seconds or a time such as 5m, not \"%s\"%s",
                         command->words[0], units_time_hint(text));
    Kv__LeaseGrantRequest request = KV__LEASE_GRANT_REQUEST__INIT;
    request.ttl = (int64_t)ttl;
    message_append(&request.base, &command->request);
    return CMD_OK;
}

static int print_grant(struct rpc_command *command)
{
    const Kv__LeaseGrantResponse *lease = command->response;
    printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s)\n", (uint64_t)lease->id,
           lease->ttl);
    return CMD_OK;
}

static int parse_lease(struct rpc_command *command)
{
    return cmd_parse_lease("lease", command->words[0], &command->lease);
}

static int fill_revoke(struct rpc_command *command)
{
    Kv__LeaseRevokeRequest request = KV__LEASE_REVOKE_REQUEST__INIT;
    int status = parse_lease(command);
    request.id = command->lease;
    message_append(&request.base, &command->request);
    return status;
}

static int print_revoke(struct rpc_command *command)
{
    printf("lease %016" PRIx64 " revoked\n", (uint64_t)command->lease);
    return CMD_OK;
}

static int fill_time(struct rpc_command *command)
{
    Kv__LeaseTimeToLiveRequest request = KV__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    int status = parse_lease(command);
    request.id = command->lease;
    request.keys = command->wants_keys;
    message_append(&request.base, &command->request);
    return status;
}

static void print_keys(const Kv__LeaseTimeToLiveResponse *lease)
{
    fputs(", attached keys([", stdout);
    for (size_t i = 0; i < lease->n_keys; i++) {
        fputs(i ? " " : "", stdout);
        print_name(message_bytes(lease->keys[i]));
    }
    fputs("])", stdout);
}

static int print_time(struct rpc_command *command)
{
    const Kv__LeaseTimeToLiveResponse *lease = command->response;
    if (lease->ttl == -1) {
        printf("lease %016" PRIx64 " already expired\n", (uint64_t)lease->id);
        return CMD_OK;
    }
    printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s), remaining(%" PRId64 "s)",
           (uint64_t)lease->id, lease->grantedttl, lease->ttl);
    if (command->wants_keys)
        print_keys(lease);
    putchar('\n');
    return CMD_OK;
}

static int print_list(struct rpc_command *command)
{
    const Kv__LeaseLeasesResponse *list = command->response;
    printf("found %zu leases\n", list->n_leases);
    for (size_t i = 0; i < list->n_leases; i++)
        printf("%016" PRIx64 "\n", (uint64_t)list->leases[i]->id);
    return CMD_OK;
}

/* ---- keep-alive ---- */

/* Prints the response to the last renewal, unless it was printed before. */
static void print_renewal(struct lease_session *session, enum cmd_format format)
{
    uint64_t id = (uint64_t)session->lease;
    if (!session->response.size)
        return;
    if (!session->ttl_s)
        printf("lease %016" PRIx64 " expired or revoked.\n", id);
    else if (format == CMD_PLAIN)
        printf("lease %016" PRIx64 " keepalived with TTL(%" PRId64 ")\n", id, session->ttl_s);
    else
        answer_print(&kv__lease_keep_alive_response__descriptor, buf_bytes(&session->response),
                     format);
    (void)fflush(stdout);
    buf_clear(&session->response);
}

/* Renews until the lease ends or a signal comes. A new leader extends all leases, so a lease that
 * the session counts as lost may still exist, and gets one more attempt. */
static enum err_code keep_renewing(struct lease_session *session, enum cmd_format format,
                                   struct err *err)
{
    struct remote *remote = session->remote;
    enum err_code code = ERR_OK;
    while (code == ERR_OK && session->ttl_s && !signals_end()) {
        if (!session_turn(session, -1) && session->ttl_s) {
            session_release(session);
            code = session_adopt(session, remote, session->lease, err);
        } else if (session->failure.code && !remote_is_transient(session->failure.code)) {
            *err = session->failure;
            code = err->code;
        }
        print_renewal(session, format);
    }
    return code;
}

static int keep_alive(struct rpc_command *command)
{
    struct lease_session session;
    struct err err = {0};
    signals_catch();
    remote_set_mask(command->remote, signals_mask());
    enum err_code code = session_adopt(&session, command->remote, command->lease, &err);
    print_renewal(&session, command->format);
    if (code == ERR_OK && !command->is_once)
        code = keep_renewing(&session, command->format, &err);
    else if (code == ERR_OK && !session.ttl_s)
        code = err_set(&err, ERR_NOT_FOUND, "requested lease not found");
    session_release(&session);
    return code == ERR_OK ? CMD_OK : cmd_fail("lease", code, &err);
}

static const struct rpc_command_action actions[] = {
    {"grant", "TTL", 1, 1, LEASE("LeaseGrant"), &kv__lease_grant_response__descriptor, fill_grant,
     print_grant},
    {"revoke", "LEASE", 1, 1, LEASE("LeaseRevoke"), &api__response__descriptor, fill_revoke,
     print_revoke},
    {"timetolive", "LEASE", 1, 1, LEASE("LeaseTimeToLive"),
     &kv__lease_time_to_live_response__descriptor, fill_time, print_time},
    {"list", "", 0, 0, LEASE("LeaseLeases"), &kv__lease_leases_response__descriptor, NULL,
     print_list},
    {"keep-alive", "LEASE", 1, 1, NULL, NULL, parse_lease, keep_alive},
};

COMMAND(lease, CMD_GROUP_COORDINATION, "grant|revoke|list|..",
        "manage leases, which delete their keys on expiry", help, options, RPC_COMMAND(actions));
