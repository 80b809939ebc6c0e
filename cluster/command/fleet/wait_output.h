/* Runs a wait, and prints its results and errors as they become known. Blocks. */
#ifndef CLUSTER_COMMAND_FLEET_WAIT_OUTPUT_H
#define CLUSTER_COMMAND_FLEET_WAIT_OUTPUT_H

#include "cluster/command/fleet/host_wait.h"

/* Places the result in the output of a publish. */
struct wait_heading {
    struct bytes text;     /* a line without its end */
    const char *json_name; /* in an open object */
};

/* heading is NULL for "concordfs wait". Returns an exit status. The caller releases wait. */
int wait_output_run(struct host_wait *wait, const struct wait_heading *heading);

#endif
