/* Follows the changes of a published folder after one revision, except those of excluded paths.
 * A change counts even if a later one has undone it. */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_SUCCESSORS_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_SUCCESSORS_H

#include "cluster/command/fleet/host_wait.h"
#include "cluster/command/fleet/publish_plan.h"

struct publish_successors {
    struct host_wait_successors interface; /* update fails with COMPACTED if changes are unknown */

    /* private */
    struct publish_plan *plan;
    kv_rev known;               /* all changes up to this revision have been found */
    struct change_list changes; /* in no order */
};

/* Borrows plan. */
void publish_successors_init(struct publish_successors *successors, struct publish_plan *plan,
                             kv_rev revision);
void publish_successors_release(struct publish_successors *successors);

#endif
