/* concordfs lease: keys that go when nobody renews them. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/ask.h"
#include "cluster/command/signals.h"

#define LEASE(method) "/etcdserverpb.Lease/" method

static const char help[] =
    "usage: concordfs lease [OPTION..] grant TTL\n"
    "       concordfs lease [OPTION..] revoke LEASE\n"
    "       concordfs lease [OPTION..] timetolive LEASE [--keys]\n"
    "       concordfs lease [OPTION..] list\n"
    "       concordfs lease [OPTION..] keep-alive LEASE [--once]\n"
    "\n"
    "A lease ends TTL seconds after it was granted or kept alive last, and its keys are deleted with it.\n"
    "\"concordfs put --lease LEASE\" attaches a key. LEASE is the number that grant prints.\n"
    "\n"
    "  --keys              also print the keys of the lease\n"
    "  --once              keep it alive once, not until it ends or Ctrl-C\n"
    "  -w, --write-out F   simple (default), json or fields\n"
    FLAGS_HELP
    "\n"
    "Examples:\n"
    "  concordfs lease grant 60\n"
    "  concordfs lease keep-alive 694d7550a8b19102\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 no such lease.\n";

static const struct option options[] = {
    {"keys", no_argument, NULL, ASK_KEYS},
    {"once", no_argument, NULL, ASK_ONCE},
    {"write-out", required_argument, NULL, 'w'},
    FLAGS,
    {0},
};

static uint64_t id_of(const struct ask *ask) { return wire_find_u64(buf_bytes(&ask->answer), 2); }
static int64_t ttl_of(const struct ask *ask) { return (int64_t)wire_find_u64(buf_bytes(&ask->answer), 3); }

static int fill_grant(struct ask *ask)
{
    long long ttl;
    if (cmd_parse_number(ask->words[0], 0, INT64_MAX, &ttl) != ERR_OK)
        return cmd_usage("lease", "TTL is a number of seconds, not \"%s\"", ask->words[0]);
    wire_put_some_u64(&ask->request, 1, (uint64_t)ttl);
    return CMD_OK;
}

static int print_grant(struct ask *ask)
{
    printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s)\n", id_of(ask), ttl_of(ask));
    return CMD_OK;
}

static int fill_id(struct ask *ask)
{
    int64_t id = 0;
    int status = cmd_parse_lease("lease", ask->words[0], &id);
    wire_put_u64(&ask->request, 1, (uint64_t)id);
    return status;
}

static int print_revoke(struct ask *ask)
{
    printf("lease %016" PRIx64 " revoked\n", wire_find_u64(buf_bytes(&ask->request), 1));
    return CMD_OK;
}

static int fill_time(struct ask *ask)
{
    int status = fill_id(ask);
    wire_put_some_u64(&ask->request, 2, ask->wants_keys);
    return status;
}

static int print_time(struct ask *ask)
{
    struct bytes answer = buf_bytes(&ask->answer);
    struct cursor cursor = cursor_of(answer);
    struct wire_field field;
    const char *between = "";
    if (ttl_of(ask) == -1) {
        printf("lease %016" PRIx64 " already expired\n", id_of(ask));
        return CMD_OK;
    }
    printf("lease %016" PRIx64 " granted with TTL(%" PRIu64 "s), remaining(%" PRId64 "s)", id_of(ask), wire_find_u64(answer, 4),
           ttl_of(ask));
    if (ask->wants_keys)
        fputs(", attached keys([", stdout);
    while (ask->wants_keys && wire_next(&cursor, &field))
        if (field.number == 5) {
            fputs(between, stdout);
            print_bytes(field.bytes);
            between = " ";
        }
    puts(ask->wants_keys ? "])" : "");
    return CMD_OK;
}

static int print_list(struct ask *ask)
{
    struct bytes answer = buf_bytes(&ask->answer);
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
static int64_t print_kept(struct ask *ask)
{
    int64_t ttl = ttl_of(ask);
    if (ask->format != CMD_PLAIN && ttl)
        answer_print(&schema_lease_keep_alive_response, buf_bytes(&ask->answer), ask->format);
    else if (ttl)
        printf("lease %016" PRIx64 " keepalived with TTL(%" PRId64 ")\n", id_of(ask), ttl);
    else
        printf("lease %016" PRIx64 " expired or revoked.\n", wire_find_u64(buf_bytes(&ask->request), 1));
    (void)fflush(stdout);
    return ttl;
}

static int keep_alive(struct ask *ask)
{
    struct err err = {0};
    signals_catch();
    remote_set_mask(ask->remote, signals_mask());
    for (;;) {
        buf_clear(&ask->answer);
        enum err_code code = ask_more(ask, LEASE("LeaseKeepAlive"), buf_bytes(&ask->request), &ask->answer, &err);
        if (code != ERR_OK)
            return cmd_fail("lease", code, &err);
        int64_t ttl = print_kept(ask);
        if (!ttl || ask->is_once)
            return CMD_OK;
        signals_wait((int)(ttl > 3 * 3600 ? 3600 * 1000 : ttl * 1000 / 3));
        if (signals_end())
            return CMD_OK;
    }
}

static const struct ask_action actions[] = {
    {"grant", "TTL", 1, 1, LEASE("LeaseGrant"), &schema_lease_grant_response, fill_grant, print_grant},
    {"revoke", "LEASE", 1, 1, LEASE("LeaseRevoke"), &schema_header_response, fill_id, print_revoke},
    {"timetolive", "LEASE", 1, 1, LEASE("LeaseTimeToLive"), &schema_lease_time_response, fill_time, print_time},
    {"list", "", 0, 0, LEASE("LeaseLeases"), &schema_leases_response, NULL, print_list},
    {"keep-alive", "LEASE", 1, 1, NULL, NULL, fill_id, keep_alive},
    {0},
};

int cmd_lease(int argc, char **argv)
{
    static const struct ask_command command = {"lease", help, options, actions};
    return ask_run(&command, argc, argv);
}
