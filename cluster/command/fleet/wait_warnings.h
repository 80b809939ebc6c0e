/* Collects the warnings of hosts (proto/host_warning.h) that concern the change of a wait, and
 * groups them into a few lines. They are kept, because the undo of a failed rollout ends them.
 *
 * Pure.
 */
#ifndef CLUSTER_COMMAND_FLEET_WAIT_WARNINGS_H
#define CLUSTER_COMMAND_FLEET_WAIT_WARNINGS_H

#include "cluster/command/hosts/survey.h"

/* Zeroed memory is empty. */
struct wait_warnings {
    struct hash_table by_host; /* private */
};

/* Adds the warnings of host that concern revision. With 0, only standing ones do. */
void wait_warnings_note(struct wait_warnings *warnings, const struct survey_host *host,
                        kv_rev revision);
/* Appends at most 17 lines for the messages of command. They are safe for a terminal and for the
 * log of a pipeline. */
void wait_warnings_format(const struct wait_warnings *warnings, const char *command,
                          struct buf *ret);
void wait_warnings_release(struct wait_warnings *warnings);

#endif
