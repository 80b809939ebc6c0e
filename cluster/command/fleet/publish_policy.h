/* What a policy (proto/rollout.h) changes about a publish, and "publish --steps", which is a policy
 * for one change.
 */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_POLICY_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_POLICY_H

#include "cluster/command/fleet/publish_plan.h"
#include "cluster/command/fleet/rollout_admin.h"

struct publish_policy {
    struct policy_options options; /* of the command line */
    bool is_checked;
    bool is_staged;           /* a policy covers changes of the plan */
    struct rollout_list list; /* the folders of all policies; empty with options */
};

/* An inconclusive change stays in the folder, so a pipeline that runs again after the outage finds
 * nothing to do. This lets a plan without changes write one file again, which begins a new
 * rollout. It skips a policy that one of pauses (proto/rollout_pause.h) holds. Errors: those of
 * client_call. */
enum err_code publish_policy_repeat(struct publish_plan *plan, struct bytes pauses,
                                    struct err *err) MUST_USE;
/* Call it before each attempt to apply plan. It sets is_staged and list. Errors: INVALID if
 * rolls_back, and a policy covers only some of the changes; those of rollout_check. */
enum err_code publish_policy_check(struct invocation *invocation, struct publish_policy *policy,
                                   const struct publish_plan *plan, bool rolls_back,
                                   struct err *err) MUST_USE;
/* Returns true if a policy of list has key in its folder. */
bool publish_policy_covers(const struct publish_policy *policy, struct bytes key);
/* Sends change as invocation_change does. With options, it sets their policy just before, and
 * removes it again if nothing was changed. */
enum err_code publish_policy_change(struct invocation *invocation,
                                    const struct publish_policy *policy,
                                    const struct history_change *change, kv_rev *ret_revision,
                                    struct err *err) MUST_USE;
void publish_policy_release(struct publish_policy *policy);

#endif
