/* Sends the changes of a plan as one HISTORY_PUBLISH.
 *
 * A small publish is one request. What does not fit into it is staged first, as pieces that are
 * attached to a lease. They are no files, so nobody sees them, and if this process is killed they
 * are deleted within PUBLISH_LEASE_S.
 */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_UPLOAD_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_UPLOAD_H

#include "cluster/command/fleet/publish_policy.h"
#include "cluster/command/fleet/publish_rollback.h"

#define PUBLISH_LEASE_S 20

struct publish_size {
    uint64_t stored_bytes; /* needed until the change is applied; rather too many than too few */
    uint64_t growth;       /* of the files; rather too little */
    uint64_t change_bytes; /* that count for the setting rename_bytes; rather too few */
    const struct history_difference *largest; /* of the files that are sent; NULL: none */
};

struct publish_size publish_upload_measure(const struct publish_plan *plan);

struct upload;

/* Borrows plan, and sends nothing yet. */
struct upload *publish_upload_new(const struct publish_plan *plan);
/* Returns true if the staged data still exists, and serves the plan after that was made again. An
 * upload may itself cause the compaction that outdates its plan, and a second one would too. */
bool publish_upload_is_current(struct upload *upload);
/* Deletes the staged data that was not published. Accepts NULL. */
void publish_upload_free(struct upload *upload);

/* Publishes if the source is still as it was scanned. *ret_revision is 0 if that changed nothing.
 * Errors: those of HISTORY_PUBLISH, source_tree.h and invocation_change. After CONFLICT and
 * COMPACTED, a new plan may succeed. */
enum err_code publish_upload(struct invocation *invocation, struct upload *upload,
                             const struct publish_policy *policy, struct bytes message,
                             const struct publish_rollback *rollback, kv_rev *ret_revision,
                             struct err *err) MUST_USE;

#endif
