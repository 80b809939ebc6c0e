#include "fs/program/standby.h"

#include <poll.h>
#include <stdlib.h>

#include "cluster/client/client.h"
#include "cluster/client/patience.h"
#include "cluster/platform/client_folder.h"
#include "cluster/platform/path.h"
#include "cluster/platform/running_syncs.h"
#include "fs/program/remembered.h"
#include "proto/base/mem.h"

#define POLL_MS 250
#define ONCE_TIMEOUT_MS 30000 /* the time that Kubernetes gives a pod to stop */
#define IN_USE "\"%s\" is in use by a sync client in another container"

/* Returns true if a sync client of the same DIR has locked the data folder, but is not among the
 * processes that this one can see, and so runs in another container. */
static bool is_held_elsewhere(const struct sync_target *target)
{
    struct running_syncs running;
    if (!datadir_is_locked(target->data_path))
        return false;
    char *synced = client_folder_synced(target->data_path);
    bool is_same_task = synced && strcmp(synced, target->directory) == 0, is_visible = false;
    free(synced);
    running_syncs_read(&running);
    for (size_t i = 0; i < running.count; i++)
        is_visible |= path_is_same(running.clients[i].data_path, target->data_path);
    running_syncs_release(&running);
    return is_same_task && !is_visible;
}

/* Returns why the holder does not do the work of --once, or NULL. */
static const char *find_obstacle(const struct mount_options *options,
                                 const struct sync_target *target)
{
    struct client client = {0};
    const struct status_report *status;
    struct err err;
    char *id = sync_target_directory_id(target);
    const char *obstacle = NULL;
    if (!remembered_has_options(target->data_path, options) || sync_target_changes_paths(target))
        obstacle = "has other options";
    else if (client_open(&client, target->data_path, &err) != ERR_OK ||
             client_read_status(&client, &status, &err) != ERR_OK)
        obstacle = "cannot be reached";
    else if (!status_report_has_text(status, STATUS_DIRECTORY_ID, id))
        obstacle = "may write to another volume";
    else if (!status_report_number(status, STATUS_UP_TO_DATE))
        obstacle = "has not installed the newest files";
    client_close(&client);
    free(id);
    return obstacle;
}

enum err_code standby_wait(const struct mount_arguments *arguments,
                           const struct sync_target *target, bool *ret_is_done, struct err *err)
{
    int64_t until_ms = deadline_after_ms(ONCE_TIMEOUT_MS);
    const char *logged = NULL;
    *ret_is_done = false;
    while (is_held_elsewhere(target)) {
        const char *obstacle =
            arguments->is_once ? find_obstacle(&arguments->options, target) : "still runs";
        if (!obstacle) {
            log_write(LOG_LEVEL_NOTICE, false,
                      "a sync client in another container has installed the newest files");
            *ret_is_done = true;
            break;
        }
        if (arguments->is_once && !deadline_left_ms(until_ms))
            return err_set(err, ERR_BUSY,
                           IN_USE ", which %s: stop it first, or give each its own --data",
                           target->data_path, obstacle);
        if (obstacle != logged) {
            char *line = mem_xformat("waiting: " IN_USE ", which %s", target->data_path, obstacle);
            log_write(LOG_LEVEL_NOTICE, false, line);
            free(line);
        }
        logged = obstacle;
        (void)poll(NULL, 0, POLL_MS);
    }
    return ERR_OK;
}
