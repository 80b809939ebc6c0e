#include "cluster/command/fleet/host_local.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/client.h"
#include "cluster/command/cmd.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/platform/client_folder.h"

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

static int adopt_at_next_start(const char *folder)
{
    struct err err;
    enum err_code code = datadir_is_of_client(folder)
                             ? client_folder_request_adoption(folder, &err)
                             : err_set(&err, ERR_NO_LEADER,
                                       "no client runs on \"%s\"; for a stopped one, name its "
                                       "data folder",
                                       folder);
    if (code)
        return cmd_fail("host", code, &err);
    puts("the next start will replace the copy by the state of its source");
    return cmd_finish("host", CMD_OK);
}

int host_adopt_mount(const char *dir)
{
    char *folder = NULL;
    struct err err;
    enum err_code code = client_find(dir, &folder, &err);
    if (code)
        return cmd_fail("host", code, &err);
    bool is_stopped = !datadir_may_have_identity(folder) && !datadir_is_locked(folder) &&
                      !datadir_is_kept(folder);
    int status = is_stopped ? adopt_at_next_start(folder)
                            : ask_mount(dir, (struct socket_mount){.action = SOCKET_MOUNT_ADOPT});
    free(folder);
    return status;
}

int host_retry_mount(const char *dir, bool forces)
{
    return ask_mount(dir, (struct socket_mount){.action = SOCKET_MOUNT_RETRY, .token = forces});
}
