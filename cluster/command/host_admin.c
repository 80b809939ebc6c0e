#include "cluster/command/host_admin.h"

#include "cluster/platform/clock.h"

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
