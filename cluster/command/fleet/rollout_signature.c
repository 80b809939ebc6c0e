#include "cluster/command/fleet/rollout_signature.h"

#include <stdio.h>
#include <unistd.h>

#include "cluster/command/cmd.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/output/member_table.h"
#include "cluster/command/hosts/rollout_view.h"
#include "cluster/command/output/terminal.h"
#include "cluster/platform/clock.h"

/* A reason must need no escaping, because a "publish" of an older release prints the reason of a
 * pause as it is. */
static bool is_printable(struct bytes text)
{
    struct buf escaped = {0};
    terminal_escape(text, TERMINAL_NAME, &escaped);
    bool is_same = bytes_equal(buf_bytes(&escaped), text);
    buf_release(&escaped);
    return is_same;
}

int signature_take_reason(const struct option_use *use)
{
    struct bytes reason = bytes_of_text(use->value);
    if (reason.size > ROLLOUT_REASON_MAX)
        return cmd_usage(use->command, "%s: the reason has %zu bytes; shorten it to %d", use->name,
                         reason.size, ROLLOUT_REASON_MAX);
    if (!is_printable(reason))
        return cmd_usage(use->command,
                         "%s: the reason must be one line of UTF-8, without control characters",
                         use->name);
    return option_take_text(use);
}

/* Appends the calling user and the member, as "concordfs log" shows the author of a change. */
static enum err_code read_author(struct client *client, struct buf *ret, struct err *err)
{
    const struct status_report *status;
    const struct status_member *member = NULL;
    struct arena arena = {0};
    struct note note = {.author = author_of_process(getpid(), geteuid())};
    enum err_code code = client_read_status(client, &status, err);
    if (!code)
        code = member_table_read(client, status_report_copy(status, &arena), &arena, &member, err);
    for (; member; member = member->next)
        if (member->is_self)
            note.host = member->name;
    note.author.program[0] = '\0';
    describe_author(&note, ret);
    arena_release(&arena);
    return code;
}

enum err_code signature_make(struct client *client, enum rollout_action_kind kind,
                             const char *reason, struct rollout_action *ret, struct err *err)
{
    struct buf author = {0};
    enum err_code code = read_author(client, &author, err);
    *ret = (struct rollout_action){.kind = kind, .time = clock_wall_ns(clock_system())};
    (void)snprintf(ret->author, sizeof ret->author, "%.*s", (int)author.size,
                   (const char *)author.data);
    (void)snprintf(ret->reason, sizeof ret->reason, "%s", reason ? reason : "");
    buf_release(&author);
    return code;
}

enum err_code signature_add(struct client *client, struct bytes folder,
                            const struct rollout_action *action, struct fleet_txn *txn,
                            struct err *err)
{
    struct bytes key = BYTES_LITERAL(ROLLOUT_ACTIONS_KEY);
    struct action_list old = {0};
    struct buf list = {0};
    if (action->kind == ROLLOUT_ACTION_NONE)
        return ERR_OK;
    enum err_code code = action_list_read(client, &old, err);
    if (code) {
        fleet_txn_release(txn);
        return code;
    }
    rollout_actions_add(buf_bytes(&old.stored), folder, action, &list);
    fleet_txn_require(txn, key, KV_COMPARE_MOD, KV_EQUAL, old.mod_revision);
    fleet_txn_put(txn, key, buf_bytes(&list));
    buf_release(&list);
    buf_release(&old.stored);
    return ERR_OK;
}
