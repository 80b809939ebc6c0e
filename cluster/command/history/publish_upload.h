/* Sends the changes of a plan as one HISTORY_PUBLISH.
 *
 * A small publish is one request. What does not fit into it is staged first, as pieces that are
 * attached to a lease. They are no files, so nobody sees them, and if this process is killed they
 * are deleted within PUBLISH_LEASE_S.
 */
#ifndef CLUSTER_COMMAND_HISTORY_PUBLISH_UPLOAD_H
#define CLUSTER_COMMAND_HISTORY_PUBLISH_UPLOAD_H

#include "cluster/command/history/publish_policy.h"
#include "cluster/command/history/publish_rollback.h"

#define PUBLISH_LEASE_S 20

/* Publishes if the source is still as it was scanned. *ret_revision is 0 if that changed nothing.
 * Errors: those of HISTORY_PUBLISH, source_tree.h and invocation_change. After CONFLICT and
 * COMPACTED, a new plan may succeed. */
enum err_code publish_upload(struct invocation *invocation, const struct publish_plan *plan,
                             const struct publish_policy *policy, struct bytes message,
                             const struct publish_rollback *rollback, kv_rev *ret_revision,
                             struct err *err) MUST_USE;

#endif
