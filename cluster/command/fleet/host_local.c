#include "cluster/command/fleet/host_local.h"

#include "cluster/client/client.h"
#include "cluster/command/cmd.h"
#include "cluster/command/cmd_print.h"

static int ask_mount(const char *dir, struct socket_mount mount)
{
    struct client client = {0};
    struct socket_request request = {.kind = SOCKET_MOUNT, .mount = mount};
    struct socket_response response;
    struct err err = {0};
    enum err_code code = client_open(&client, dir, &err);
    if (code == ERR_OK)
        code = client_call(&client, &request, &response, &err);
    if (code == ERR_OK)
        print_bytes(response.status);
    client_close(&client);
    return code == ERR_OK ? cmd_finish("host", CMD_OK) : cmd_fail("host", code, &err);
}

int host_adopt_mount(const char *dir)
{
    return ask_mount(dir, (struct socket_mount){.action = SOCKET_MOUNT_ADOPT});
}

int host_retry_mount(const char *dir, bool forces)
{
    return ask_mount(dir, (struct socket_mount){.action = SOCKET_MOUNT_RETRY, .token = forces});
}
