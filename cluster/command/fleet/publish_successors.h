/* Follows the changes of a published folder after one revision, except those of excluded paths.
 * A change counts even if a later one has undone it. */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_SUCCESSORS_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_SUCCESSORS_H

#include "cluster/command/fleet/publish_plan.h"

struct publish_successors {
    struct publish_plan *plan;
    kv_rev known;               /* all changes up to this revision have been found */
    struct change_list changes; /* in no order */
};

/* Borrows plan. */
void publish_successors_init(struct publish_successors *successors, struct publish_plan *plan,
                             kv_rev revision);
/* Looks for new changes. If is_strict, it finds all that were committed before the call. Errors:
 * COMPACTED if changes are unknown; those of client_call. */
enum err_code publish_successors_update(struct publish_successors *self, bool is_strict,
                                        struct err *err) MUST_USE;
/* Returns the first change that was found below prefix, or 0. */
kv_rev publish_successors_find(const struct publish_successors *self, struct bytes prefix);
void publish_successors_release(struct publish_successors *successors);

#endif
