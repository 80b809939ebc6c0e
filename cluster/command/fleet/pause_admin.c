/* One key lists all pauses. A command reads it, and writes it back if it is unchanged. A conflict
 * means that another command has succeeded, so the attempt is repeated at once. */
#include "cluster/command/fleet/pause_admin.h"

#include <unistd.h>

#include "cluster/command/fleet/rollout_admin.h"
#include "cluster/command/fleet/rollout_signature.h"
#include "cluster/command/history/reader.h"
#include "proto/level.h"

/* Replaces the list that was read as old, and records the action of folder. CONFLICT: either has
 * changed since. */
static enum err_code store(struct client *client, const struct pause_list *old, struct bytes list,
                           struct bytes folder, const struct rollout_action *action,
                           struct err *err)
{
    struct bytes key = BYTES_LITERAL(ROLLOUT_PAUSED_KEY);
    struct fleet_txn txn = {0};
    fleet_txn_require(&txn, key, KV_COMPARE_MOD, KV_EQUAL, old->mod_revision);
    if (list.size)
        fleet_txn_put(&txn, key, list);
    else
        fleet_txn_delete(&txn, key);
    enum err_code code = signature_add(client, folder, action, &txn, err);
    return code ? code : rollout_run_txn(client, &txn, err);
}

/* Warns with the path of the pause, verb, and "paused by ..". */
static void warn_of_pause(struct invocation *invocation, const struct rollout_pause *pause,
                          const char *verb)
{
    struct buf text = {0};
    rollout_pause_format(pause, &text);
    cmd_warn(invocation->command, "\"%s\" %s %.*s", rollout_path(invocation, pause->folder), verb,
             (int)text.size, (const char *)text.data);
    buf_release(&text);
}

static enum err_code try_begin(struct invocation *invocation, struct bytes folder,
                               const struct rollout_action *action, struct pause_list *old,
                               struct err *err)
{
    struct rollout_pause pause = {.folder = folder,
                                  .author = bytes_of_text(action->author),
                                  .reason = bytes_of_text(action->reason),
                                  .since = action->time};
    struct buf list = {0};
    enum err_code code = pause_list_read(&invocation->client, false, old, err);
    if (!code && !rollout_pauses_put(buf_bytes(&old->stored), &pause, &list))
        code = err_set(err, ERR_INVALID,
                       "a cluster has at most %d pauses; resume a folder, or pause one that "
                       "contains several",
                       ROLLOUT_PAUSES_MAX);
    if (!code)
        code = store(&invocation->client, old, buf_bytes(&list), folder, action, err);
    buf_release(&list);
    return code;
}

/* A mistyped name would protect nothing. The history counts, because the incident may have deleted
 * the folder. The top of the store or of a mount exists without any key. */
static enum err_code check_known(struct invocation *invocation, struct bytes folder,
                                 struct err *err)
{
    const struct location *location = &invocation->location;
    struct rollout_view view;
    bool is_known;
    if (!location->scope.key.size || (location->path && access(location->path, F_OK) == 0))
        return ERR_OK;
    enum err_code code =
        reader_has_existed(&invocation->client, location->scope, false, &is_known, err);
    if (!code && !is_known)
        code = rollout_view_read(&invocation->client, folder, &view, err);
    if (code || is_known || view.record.state != ROLLOUT_ENDED)
        return code;
    return err_set(err, ERR_NOT_FOUND,
                   "\"%s\" does not exist, so nothing was paused; check its name%s, or create it",
                   invocation_path(invocation),
                   invocation->data ? " (with --data, it is a key such as \"/web\")" : "");
}

enum err_code pause_begin(struct invocation *invocation, struct bytes folder,
                          const struct rollout_action *action, struct err *err)
{
    struct pause_list old = {0};
    struct rollout_pause earlier;
    enum err_code code = client_require_level(&invocation->client, LEVEL_PAUSES, "a pause", err);
    if (!code)
        code = rollout_check_folder(invocation, folder, err);
    if (!code)
        code = check_known(invocation, folder, err);
    if (!code)
        do
            code = try_begin(invocation, folder, action, &old, err);
        while (code == ERR_CONFLICT);
    if (!code && rollout_pauses_find(buf_bytes(&old.stored), folder, &earlier))
        warn_of_pause(invocation, &earlier, "gets the new reason; it was already");
    pause_list_release(&old);
    return code;
}

static enum err_code not_paused(struct invocation *invocation, struct bytes folder,
                                struct bytes list, struct err *err)
{
    struct rollout_pause other;
    if (rollout_pauses_find_overlap(list, folder, &other))
        return err_set(err, ERR_NOT_FOUND, "the pause is that of \"%s\"; name that folder",
                       rollout_path(invocation, other.folder));
    return err_set(err, ERR_NOT_FOUND, "\"%s\" is not paused", rollout_path(invocation, folder));
}

/* Sets list to the pauses that remain. */
static enum err_code try_end(struct invocation *invocation, struct bytes folder,
                             const struct rollout_action *action, struct buf *list, struct err *err)
{
    struct pause_list old = {0};
    enum err_code code = pause_list_read(&invocation->client, false, &old, err);
    if (!code && !rollout_pauses_find(buf_bytes(&old.stored), folder, NULL))
        code = not_paused(invocation, folder, buf_bytes(&old.stored), err);
    buf_clear(list);
    rollout_pauses_remove(buf_bytes(&old.stored), folder, list);
    if (!code)
        code = store(&invocation->client, &old, buf_bytes(list), folder, action, err);
    pause_list_release(&old);
    return code;
}

enum err_code pause_end(struct invocation *invocation, struct bytes folder,
                        const struct rollout_action *action, struct err *err)
{
    struct buf list = {0};
    struct rollout_pause other;
    enum err_code code;
    do
        code = try_end(invocation, folder, action, &list, err);
    while (code == ERR_CONFLICT);
    if (!code && rollout_pauses_find_overlap(buf_bytes(&list), folder, &other))
        warn_of_pause(invocation, &other, "is still");
    buf_release(&list);
    return code;
}
