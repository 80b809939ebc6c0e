#include "cluster/command/host_admin.h"

#include "cluster/command/cmd_host.h"
#include "cluster/platform/clock.h"

#define FIRST_OPTION 256

/* Begins in the order of enum host_option. */
static const struct option options[] = {
    {"prefix", required_argument, NULL, FIRST_OPTION + HOST_OPTION_PREFIX},
    {"uses", required_argument, NULL, FIRST_OPTION + HOST_OPTION_USES},
    {"ttl", required_argument, NULL, FIRST_OPTION + HOST_OPTION_TTL},
    {"group", required_argument, NULL, FIRST_OPTION + HOST_OPTION_GROUP},
    {"invitation", required_argument, NULL, FIRST_OPTION + HOST_OPTION_INVITATION},
    {"finish", no_argument, NULL, FIRST_OPTION + HOST_OPTION_FINISH},
    {"json", no_argument, NULL, FIRST_OPTION + HOST_OPTION_JSON},
    FLAGS,
    {0},
};

static int take_option(const struct host_action *action, int option, char **argv,
                       struct host_admin *admin)
{
    int own = option - FIRST_OPTION;
    if (own < 0 || own >= HOST_OPTION_COUNT)
        return flags_take(&admin->flags, option, argv);
    if (!(action->options & 1U << own))
        return cmd_usage("host", "--%s does not go with %s", options[own].name, argv[0]);
    if (admin->values[own])
        return cmd_usage("host", "--%s is given twice", options[own].name);
    admin->values[own] = optarg ? optarg : "";
    return CMD_OK;
}

int host_admin_run(const struct host_action *action, int argc, char **argv)
{
    struct host_admin admin = {0};
    int option, status = CMD_OK;
    flags_init(&admin.flags, "host");
    optind = 0;
    while (status == CMD_OK && (option = getopt_long(argc, argv, ":h", options, NULL)) != -1) {
        if (option == 'h') {
            flags_release(&admin.flags);
            return cmd_host_help();
        }
        status = take_option(action, option, argv, &admin);
    }
    if (status == CMD_OK && argc - optind > action->takes_word)
        status = cmd_usage("host", "too many arguments");
    admin.word = optind < argc ? argv[optind] : NULL;
    if (status == CMD_OK)
        status = flags_complete(&admin.flags);
    if (status == CMD_OK)
        status = action->run(&admin);
    client_close(&admin.client);
    flags_release(&admin.flags);
    return status;
}

int host_admin_finish(struct host_admin *admin, enum err_code code)
{
    return code == ERR_OK ? cmd_finish("host", CMD_OK) : cmd_fail("host", code, &admin->err);
}

enum err_code host_admin_connect(struct host_admin *admin)
{
    if (admin->flags.remote.endpoints)
        return err_set(&admin->err, ERR_NOT_CAPABLE,
                       "hosts cannot be managed over --endpoints: run the command on a member");
    return admin->client.is_open
               ? ERR_OK
               : client_open_at(&admin->client, &admin->flags.remote, &admin->err);
}

enum err_code host_admin_commit(struct host_admin *admin, struct fleet_txn *txn)
{
    struct socket_request request = {.kind = SOCKET_TXN, .txn = txn->txn};
    enum err_code code = host_admin_connect(admin);
    if (code == ERR_OK)
        code = client_call(&admin->client, &request, &admin->response, &admin->err);
    if (code == ERR_OK && !admin->response.result.txn.succeeded)
        code = err_set(&admin->err, ERR_CONFLICT, "another command has interfered: try again");
    if (code == ERR_INVALID && strstr(admin->err.text, "nothing defines"))
        code = err_set(&admin->err, ERR_NOT_CAPABLE,
                       "client mounts need a newer version of concordfs on every member");
    fleet_txn_release(txn);
    return code;
}

enum err_code host_admin_get(struct host_admin *admin, const char *key, const struct kv_item **ret)
{
    struct socket_request request = {.kind = SOCKET_RANGE, .range.key = bytes_of_text(key)};
    const struct kv_range_result *result = &admin->response.result.range;
    enum err_code code = host_admin_connect(admin);
    if (code == ERR_OK)
        code = client_call(&admin->client, &request, &admin->response, &admin->err);
    *ret = code == ERR_OK && result->count ? result->items : NULL;
    return code;
}

enum err_code host_admin_walk(struct host_admin *admin, const char *prefix,
                              enum err_code (*each)(void *context, const struct kv_item *item),
                              void *context)
{
    struct buf end = {0};
    struct client_header header;
    kv_prefix_end(&end, bytes_of_text(prefix));
    struct client_range walk = {
        .range = {.key = bytes_of_text(prefix), .range_end = buf_bytes(&end), .any_total = true},
        .each = each,
        .context = context};
    enum err_code code = host_admin_connect(admin);
    if (code == ERR_OK)
        code = client_range(&admin->client, &walk, &header, &admin->err);
    buf_release(&end);
    return code;
}

kv_time host_admin_now(void)
{
    return clock_wall_ns(clock_system());
}
