/* Converts a surviving member's data folder into that of a new single-member cluster. Like
 * opening.h, it does I/O only through interfaces.
 *
 *     1. The old members and the new IDs are written to DATA/former. From this point, no member
 *        starts from the folder.
 *     2. Every log entry is applied, committed or not, because the lost majority may have
 *        acknowledged it. The resulting revision is added to DATA/former.
 *     3. One batch gives the store the new IDs and a much higher revision.
 *     4. The log is recreated with a membership of one.
 *     5. The new IDs are written to DATA/identity.
 *
 * After a crash in any step, repeating the same calls resumes the recovery with the same IDs.
 */
#ifndef CLUSTER_RECOVERY_H
#define CLUSTER_RECOVERY_H

#include "cluster/start/opening.h"

struct recovery_summary {
    bool is_resumed;             /* step 1 was done before; the other fields are empty */
    kv_rev revision;             /* of the entries that are known as committed */
    kv_time time;                /* of the last entry */
    raft_term term;              /* likewise */
    raft_index index, undecided; /* the latter: entries behind revision */
    bool is_retired;             /* cluster/member/rollback/witness.h */
};

/* Describes what the folder holds, and puts its members into opening->former. It changes no more
 * than a start would. opening has begun, on a member's folder. Errors: INVALID (no store of its
 * own; alone already); those of opening_finish. */
enum err_code recovery_look(struct opening *opening, struct home *home,
                            struct recovery_summary *ret, struct err *err) MUST_USE;
/* Does the steps, after recovery_look. Errors: CORRUPT, IO, NO_SPACE. */
enum err_code recovery_run(struct opening *opening, struct home *home, struct err *err) MUST_USE;

#endif
