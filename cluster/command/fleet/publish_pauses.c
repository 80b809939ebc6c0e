#include "cluster/command/fleet/publish_pauses.h"

#include "cluster/command/cmd.h"
#include "proto/rollout_pause.h"

/* Reads the next pause whose folder plan changes. */
static bool next_affected(struct cursor *pauses, const struct publish_plan *plan,
                          struct rollout_pause *ret)
{
    while (rollout_pauses_next(pauses, ret))
        for (size_t i = 0; i < plan->changes.count; i++)
            if (rollout_pause_covers(ret, plan->changes.items[i].difference.key))
                return true;
    return false;
}

enum err_code publish_pauses_check(struct bytes pauses, const struct publish_plan *plan,
                                   struct err *err)
{
    struct cursor list = cursor_of(pauses);
    struct rollout_pause pause;
    if (plan->client->publisher && next_affected(&list, plan, &pause))
        return rollout_pause_refuse(&pause, err);
    return ERR_OK;
}

void publish_pauses_warn(const struct invocation *invocation, struct bytes pauses,
                         const struct publish_plan *plan)
{
    struct rollout_pause pause;
    struct buf text = {0};
    for (struct cursor list = cursor_of(pauses); next_affected(&list, plan, &pause);) {
        buf_assign(&text, BYTES_LITERAL("\""));
        location_append_path(&invocation->location, history_scope_of_directory(pause.folder).key,
                             &text);
        buf_append(&text, BYTES_LITERAL("\" is "));
        rollout_pause_format(&pause, &text);
        cmd_warn("publish", "%s%.*s", plan->client->publisher ? "a publish would be refused: " : "",
                 (int)text.size, (const char *)text.data);
    }
    buf_release(&text);
}
