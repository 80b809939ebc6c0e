/* concordfs lease: keys that go when nobody renews them. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/rpc_command.h"
#include "cluster/command/signals.h"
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
    "\n"
    "  --keys              also print the keys of the lease\n"
    "  --once              keep it alive once, not until it ends or Ctrl-C\n"
    "  -w, --write-out F   simple (default), json or fields\n" FLAGS_HELP "\n"
    "Examples:\n"
    "  concordfs lease grant 60\n"
    "  concordfs lease keep-alive 694d7550a8b19102\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 no such lease.\n";

static const struct option options[] = {
    {"keys", no_argument, NULL, RPC_OPTION_KEYS},
    {"once", no_argument, NULL, RPC_OPTION_ONCE},
    {"write-out", required_argument, NULL, 'w'},
    FLAGS,
    {0},
};

static uint64_t id_of(const struct rpc_command *command)
{
    return wire_find_u64(buf_bytes(&command->answer), 2);
}
static int64_t ttl_of(const struct rpc_command *command)
{
    return (int64_t)wire_find_u64(buf_bytes(&command->answer), 3);
}

static int fill_grant(struct rpc_command *command)
{
    struct bytes text = bytes_of_text(command->words[0]);
    uint64_t ttl;
    if (!units_whole_time(text, 1000, &ttl))
        return cmd_usage("lease", "TTL is a number of seconds or a time such as 5m, not \"%s\"%s",
                         command->words[0], units_time_hint(text));
    wire_put_some_u64(&command->request, 1, ttl);
    return CMD_OK;
}

static int print_grant(struct rpc_command *command)
{
    printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s)\n", id_of(command),
           ttl_of(command));
    return CMD_OK;
}

static int fill_id(struct rpc_command *command)
{
    int64_t id = 0;
    int status = cmd_parse_lease("lease", command->words[0], &id);
    wire_put_u64(&command->request, 1, (uint64_t)id);
    return status;
}

static int print_revoke(struct rpc_command *command)
{
    printf("lease %016" PRIx64 " revoked\n", wire_find_u64(buf_bytes(&command->request), 1));
    return CMD_OK;
}

static int fill_time(struct rpc_command *command)
{
    int status = fill_id(command);
    wire_put_some_u64(&command->request, 2, command->wants_keys);
    return status;
}

static int print_time(struct rpc_command *command)
{
    struct bytes answer = buf_bytes(&command->answer);
    struct cursor cursor = cursor_of(answer);
    struct wire_field field;
    const char *between = "";
    if (ttl_of(command) == -1) {
        printf("lease %016" PRIx64 " already expired\n", id_of(command));
        return CMD_OK;
    }
    printf("lease %016" PRIx64 " granted with TTL(%" PRIu64 "s), remaining(%" PRId64 "s)",
           id_of(command), wire_find_u64(answer, 4), ttl_of(command));
    if (command->wants_keys)
        fputs(", attached keys([", stdout);
    while (command->wants_keys && wire_next(&cursor, &field))
        if (field.number == 5) {
            fputs(between, stdout);
            print_bytes(field.bytes);
            between = " ";
        }
    puts(command->wants_keys ? "])" : "");
    return CMD_OK;
}

static int print_list(struct rpc_command *command)
{
    struct bytes answer = buf_bytes(&command->answer);
    struct cursor cursor = cursor_of(answer);
    struct wire_field field;
    printf("found %zu leases\n", wire_count(answer, 2));
    while (wire_next(&cursor, &field))
        if (field.number == 2)
            printf("%016" PRIx64 "\n", wire_find_u64(field.bytes, 1));
    return CMD_OK;
}

/* ---- keep-alive ---- */

/* Prints one answer. Returns how long it lives now, in seconds; 0: it has ended. */
static int64_t print_kept(struct rpc_command *command)
{
    int64_t ttl = ttl_of(command);
    if (command->format != CMD_PLAIN && ttl)
        answer_print(&schema_lease_keep_alive_response, buf_bytes(&command->answer),
                     command->format);
    else if (ttl)
        printf("lease %016" PRIx64 " keepalived with TTL(%" PRId64 ")\n", id_of(command), ttl);
    else
        printf("lease %016" PRIx64 " expired or revoked.\n",
               wire_find_u64(buf_bytes(&command->request), 1));
    (void)fflush(stdout);
    return ttl;
}

static int keep_alive(struct rpc_command *command)
{
    struct err err = {0};
    signals_catch();
    remote_set_mask(command->remote, signals_mask());
    for (;;) {
        buf_clear(&command->answer);
        enum err_code code = rpc_command_more(command, LEASE("LeaseKeepAlive"),
                                              buf_bytes(&command->request), &command->answer, &err);
        if (code != ERR_OK)
            return cmd_fail("lease", code, &err);
        int64_t ttl = print_kept(command);
        if (!ttl || command->is_once)
            return CMD_OK;
        signals_wait((int)(ttl > 3 * 3600 ? 3600 * 1000 : ttl * 1000 / 3));
        if (signals_end())
            return CMD_OK;
    }
}

static const struct rpc_command_action actions[] = {
    {"grant", "TTL", 1, 1, LEASE("LeaseGrant"), &schema_lease_grant_response, fill_grant,
     print_grant},
    {"revoke", "LEASE", 1, 1, LEASE("LeaseRevoke"), &schema_header_response, fill_id, print_revoke},
    {"timetolive", "LEASE", 1, 1, LEASE("LeaseTimeToLive"), &schema_lease_time_response, fill_time,
     print_time},
    {"list", "", 0, 0, LEASE("LeaseLeases"), &schema_leases_response, NULL, print_list},
    {"keep-alive", "LEASE", 1, 1, NULL, NULL, fill_id, keep_alive},
    {0},
};

int cmd_lease(int argc, char **argv)
{
    static const struct rpc_command_spec spec = {"lease", help, options, actions};
    return rpc_command_run(&spec, argc, argv);
}
