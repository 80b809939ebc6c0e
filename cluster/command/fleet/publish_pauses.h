/* What "rollout pause" (proto/rollout_pause.h) means for the command publish. Apply enforces a
 * pause. The command looks first only to warn, and to spare an upload that would be refused.
 *
 * pauses is the stored list, of which a credential gets the part that overlaps its prefix.
 */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_PAUSES_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_PAUSES_H

#include "cluster/command/fleet/publish_plan.h"
#include "cluster/command/history/invocation.h"

/* Errors: DENIED if plan is a credential's, and changes a paused folder. */
enum err_code publish_pauses_check(struct bytes pauses, const struct publish_plan *plan,
                                   struct err *err) MUST_USE;
/* Writes a line to standard error for each paused folder that plan changes. */
void publish_pauses_warn(const struct invocation *invocation, struct bytes pauses,
                         const struct publish_plan *plan);

#endif
