/* Prints the consequences of a publish that its user may not expect. */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_WARNINGS_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_WARNINGS_H

#include "cluster/command/history/invocation.h"
#include "cluster/command/fleet/publish_plan.h"

/* Writes to standard error: the files that leave their hard links, and the warnings of the plan. */
void publish_warnings_print(const struct invocation *invocation, const struct publish_plan *plan);

#endif
