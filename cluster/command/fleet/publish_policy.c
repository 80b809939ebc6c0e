#include "cluster/command/fleet/publish_policy.h"

#include "cluster/command/output/terminal.h"
#include "proto/rollout_pause.h"

bool publish_policy_covers(const struct publish_policy *policy, struct bytes key)
{
    const struct rollout_list *list = &policy->list;
    for (size_t i = 0; i < list->count; i++) {
        struct history_scope scope = history_scope_of_directory(list->folders[i]);
        if (history_scope_contains(&scope, key))
            return true;
    }
    return false;
}

static enum err_code check_coverage(struct invocation *invocation, struct publish_policy *policy,
                                    const struct change_list *changes, bool rolls_back,
                                    struct err *err)
{
    size_t covered = 0;
    publish_policy_release(policy);
    enum err_code code = rollout_list_read(&invocation->client, &policy->list, err);
    for (size_t i = 0; i < changes->count; i++)
        covered += publish_policy_covers(policy, changes->items[i].difference.key);
    policy->is_staged = covered > 0;
    if (!code && rolls_back && covered && covered < changes->count)
        return err_set(err, ERR_INVALID,
                       "a policy below \"%s\" covers only a part of the change, so --rollback "
                       "cannot undo it as a whole; publish the parts separately, or use --wait",
                       invocation_path(invocation));
    return code;
}

static enum err_code repeat_if_inconclusive(struct publish_plan *plan, struct bytes folder,
                                            struct err *err)
{
    struct rollout_view view;
    enum err_code code = rollout_view_read(plan->client, folder, &view, err);
    if (code || rollout_view_phase(&view) != ROLLOUT_PHASE_FAILED)
        return code;
    const struct rollout_result *failure = rollout_unconfirmed_failure(&view.record);
    if (!failure || !failure->is_inconclusive)
        return ERR_OK;
    return publish_plan_make_anyway(plan, folder, err);
}

enum err_code publish_policy_repeat(struct publish_plan *plan, struct bytes pauses, struct err *err)
{
    struct rollout_list list = {0};
    struct buf folder = {0};
    rollout_folder_of_scope(&plan->location->scope, &folder);
    enum err_code code = rollout_list_read(plan->client, &list, err);
    for (size_t i = 0; !code && !plan->changes.count && i < list.count; i++)
        if (rollout_overlaps(list.folders[i], buf_bytes(&folder)) &&
            !rollout_pauses_find_overlap(pauses, list.folders[i], NULL))
            code = repeat_if_inconclusive(plan, list.folders[i], err);
    rollout_list_release(&list);
    buf_release(&folder);
    return code;
}

enum err_code publish_policy_check(struct invocation *invocation, struct publish_policy *policy,
                                   const struct publish_plan *plan, bool rolls_back,
                                   struct err *err)
{
    if (!policy_options_are_given(&policy->options))
        return check_coverage(invocation, policy, &plan->changes, rolls_back, err);
    struct buf folder = {0};
    rollout_folder_of_scope(&invocation->location.scope, &folder);
    policy->options.given.is_once = policy->is_staged = true;
    enum err_code code = policy->is_checked
                             ? ERR_OK
                             : rollout_check(invocation, buf_bytes(&folder), &policy->options, err);
    policy->is_checked = true;
    buf_release(&folder);
    return code;
}

/* Removes the policy of --steps after a publish that has changed nothing. This promotes the changes
 * of others that it has held back meanwhile, which would have reached all hosts without it. */
static void remove_policy(struct invocation *invocation, struct bytes folder)
{
    struct rollout_order order = {.request = ROLLOUT_REQUEST_UNSET, .may_promote = true};
    struct err err = {0};
    enum err_code code = rollout_submit(invocation, folder, &order, &err);
    if (code && code != ERR_NOT_FOUND)
        terminal_print_line(stderr,
                            "concordfs publish: the policy of --steps stays for up to a minute: %s",
                            err.text);
}

enum err_code publish_policy_change(struct invocation *invocation,
                                    const struct publish_policy *policy,
                                    const struct history_change *change, kv_rev *ret_revision,
                                    struct err *err)
{
    struct socket_response response;
    struct rollout_view view;
    struct buf folder = {0};
    enum err_code code = ERR_OK;
    rollout_folder_of_scope(&change->scope, &folder);
    if (policy->options.given.is_once)
        code = rollout_set(invocation, buf_bytes(&folder), &policy->options, &view, err);
    /* A policy with a base was left by an earlier publish, and is not ours to remove: that would
     * promote its untested change. */
    bool has_own_policy = policy->options.given.is_once && !code && !view.record.base;
    if (!code)
        code = invocation_change(invocation, change, &response, err);
    if (!code)
        *ret_revision = response.result.txn.succeeded ? response.revision : 0;
    /* After TIMEOUT the change may have been made, and must stay staged. */
    if (has_own_policy && code != ERR_TIMEOUT && (code || !*ret_revision))
        remove_policy(invocation, buf_bytes(&folder));
    buf_release(&folder);
    return code;
}

void publish_policy_release(struct publish_policy *policy)
{
    rollout_list_release(&policy->list);
    policy->list = (struct rollout_list){0};
}
