/* Policies as people type and read them. Pure. */
#ifndef CLUSTER_COMMAND_FLEET_POLICY_TEXT_H
#define CLUSTER_COMMAND_FLEET_POLICY_TEXT_H

#include "cluster/fleet/roster_view.h"
#include "proto/rollout.h"

/* Replaces the steps of policy by those of text, such as "canary, 5, 10%". Commas and blanks
 * separate them. A last step of 100% is added if it is missing, and may be written "all".
 * INVALID: policy is unchanged. */
enum err_code policy_parse_steps(struct bytes text, struct rollout_policy *policy,
                                 struct err *err) MUST_USE;

/* Appends "canary", "5" or "10%". */
void policy_format_step(const struct rollout_step *step, struct buf *ret);
/* Appends "1,10%,100%". */
void policy_format_steps(const struct rollout_policy *policy, struct buf *ret);
/* Appends "steps 1,10%,100%, bake 2m, max failures 0", and ", max parallel 2" if it has a limit. */
void policy_format(const struct rollout_policy *policy, struct buf *ret);

/* Returns how many hosts may fail once all connected hosts of folder have a change. */
size_t policy_allowed_failures(const struct rollout_policy *policy, struct bytes folder,
                               const struct roster_view *hosts);
/* For a policy with max_failures_percent, appends that number in a sentence without a line end. */
void policy_format_allowed_failures(const struct rollout_policy *policy, struct bytes folder,
                                    const struct roster_view *hosts, struct buf *ret);

/* Returns how many waves a change needs to reach all connected hosts of folder. */
size_t policy_count_waves(const struct rollout_policy *policy, struct bytes folder,
                          const struct roster_view *hosts);

#endif
