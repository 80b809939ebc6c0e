/* The command's part of "publish --rollback": it prepares the guard
 * (cluster/fleet/rollout/guard.h), and ends it with or without a rollback.
 */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_ROLLBACK_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_ROLLBACK_H

#include "cluster/command/fleet/host_wait.h"
#include "cluster/command/history/invocation.h"
#include "cluster/command/fleet/publish_plan.h"
#include "cluster/fleet/rollout/guard_record.h"

/* Zeroed memory has no guard. */
struct publish_rollback {
    struct buf guard; /* for the publish; empty: none */
    bool continues_guard;
    struct guard_record record; /* its revision and base are set even without a guard */

    /* private */
    struct arena arena;
};

/* Prepares the guard for plan, from a complete survey of all hosts of its folder. Release
 * self before a second call. Errors: those of client_call. */
enum err_code publish_rollback_prepare(struct publish_rollback *self,
                                       const struct publish_plan *plan, const struct survey *survey,
                                       const struct host_wait_options *options,
                                       struct err *err) MUST_USE;
/* Notes the revision that the publish has made. */
void publish_rollback_begin(struct publish_rollback *self, const struct publish_plan *plan,
                            kv_rev published);

/* Restores the folder as it was at record.base, unless the leader has done so. Excluded paths stay
 * as they are. Names the locked files that were replaced on standard error. Errors:
 *   CONFLICT   another path of the folder has changed since
 *   COMPACTED  the previous state is gone
 *   and those of invocation_change */
enum err_code publish_rollback_run(const struct publish_rollback *self,
                                   struct invocation *invocation, const struct publish_plan *plan,
                                   kv_rev *ret_revision, struct err *err) MUST_USE;
/* Ends the guard, so that no rollback follows. *ret_revision is the revision of a rollback that the
 * leader has already made, or 0. Errors: those of invocation_change. */
enum err_code publish_rollback_end(const struct publish_rollback *self,
                                   struct invocation *invocation, kv_rev *ret_revision,
                                   struct err *err) MUST_USE;
void publish_rollback_release(struct publish_rollback *self);

#endif
