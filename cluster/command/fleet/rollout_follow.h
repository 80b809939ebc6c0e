/* Waits for a change that a policy stages: for "concordfs wait" and "concordfs publish --wait".
 *
 * The leader decides whether such a change has succeeded, so its record is followed instead of the
 * hosts' reports. Those would mislead: a host that never got an undone change has a later revision.
 * Afterwards the command waits for the hosts to get an undo or a promoted change, and for hosts
 * that no policy concerns.
 *
 * Progress goes to standard error, and results to standard output. Blocks.
 */
#ifndef CLUSTER_COMMAND_FLEET_ROLLOUT_FOLLOW_H
#define CLUSTER_COMMAND_FLEET_ROLLOUT_FOLLOW_H

#include "cluster/command/fleet/host_wait.h"

struct rollout_follow {
    const char *command;
    /* Without successors. The default timeout counts from the last progress; a bake is progress. */
    struct host_wait_options options;
    struct host_wait_successors *successors; /* of a publish; may be NULL */
    bool is_json;
    /* Is printed first: a line without its end, or the name of the JSON object in an open one. */
    struct bytes heading;
};

/* Returns false, and prints nothing, if host_wait is to be used: no policy has staged the change,
 * or the options are invalid. Otherwise sets *ret_status to the exit status. */
bool rollout_follow(struct client *client, const struct rollout_follow *follow, int *ret_status);

#endif
