/* Finds the changes of a wait that policies have staged. Blocks. */
#ifndef CLUSTER_COMMAND_FLEET_STAGED_SEARCH_H
#define CLUSTER_COMMAND_FLEET_STAGED_SEARCH_H

#include "cluster/command/fleet/host_wait.h"

/* Sets the survey of wait, and the revision and staged changes of its result, unless the cluster
 * has no policy. Warns if the wanted state is an undo. Errors: those of survey_open. */
enum err_code staged_search(struct host_wait *wait, const struct survey_options *wanted) MUST_USE;

#endif
