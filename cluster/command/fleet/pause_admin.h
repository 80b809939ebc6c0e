/* Pauses and resumes the folder of an invocation (proto/rollout_pause.h). Warnings go to standard
 * error. Blocks.
 */
#ifndef CLUSTER_COMMAND_FLEET_PAUSE_ADMIN_H
#define CLUSTER_COMMAND_FLEET_PAUSE_ADMIN_H

#include "cluster/command/history/invocation.h"
#include "proto/rollout.h"

/* Pauses folder with the author and reason of action. It replaces an earlier pause of the same folder.
 * Errors:
 *   NOT_CAPABLE  the cluster is below LEVEL_PAUSES
 *   NOT_FOUND    folder has no policy, does not exist, and is not in the history
 *   INVALID      folder is a file; the list of pauses is full */
enum err_code pause_begin(struct invocation *invocation, struct bytes folder,
                          const struct rollout_action *action, struct err *err) MUST_USE;
/* Ends the pause of exactly this folder. NOT_FOUND: it has none. */
enum err_code pause_end(struct invocation *invocation, struct bytes folder,
                        const struct rollout_action *action, struct err *err) MUST_USE;

#endif
