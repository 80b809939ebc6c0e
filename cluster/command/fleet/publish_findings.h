/* The consequences of a publish that its user may not expect (struct publish_finding). */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_FINDINGS_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_FINDINGS_H

#include "cluster/command/history/invocation.h"
#include "cluster/command/fleet/publish_plan.h"

/* Adds at most one finding for an entry of the source, which becomes difference->after. The plan
 * must know the closed folders above it. */
void publish_findings_add_for_entry(struct publish_plan *plan, const struct source_entry *entry,
                                    const struct history_difference *difference);
/* Adds at most two for a path of plan->current that stays because it is excluded. */
void publish_findings_add_for_excluded(struct publish_plan *plan,
                                       const struct history_difference *found,
                                       bool differs_from_skipped);
/* Writes to standard error: the files that leave their hard links, and the findings of a plan that
 * is not refused. */
void publish_findings_print(const struct invocation *invocation, const struct publish_plan *plan);

#endif
