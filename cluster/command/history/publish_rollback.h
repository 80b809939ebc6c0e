/* Undoes a publish. */
#ifndef CLUSTER_COMMAND_HISTORY_PUBLISH_ROLLBACK_H
#define CLUSTER_COMMAND_HISTORY_PUBLISH_ROLLBACK_H

#include "cluster/command/history/invocation.h"
#include "cluster/command/history/publish_plan.h"

/* Restores the folder as it was before the revision published. Excluded paths stay as they are.
 * Names the locked files that it has replaced on standard error. Errors:
 *   CONFLICT   another path of the folder has changed since
 *   COMPACTED  the previous state is gone
 *   and those of invocation_change */
enum err_code publish_rollback(struct invocation *invocation, struct publish_plan *plan,
                               kv_rev published, kv_rev *ret_revision, struct err *err) MUST_USE;

#endif
