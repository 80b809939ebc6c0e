/* Makes the data folder of a survivor that of a new cluster of one. On doors alone, like opening.h.
 *
 *     1. DATA/former gets the old members and the new ids. From here on no member starts from the
 *        folder.
 *     2. Every entry of the log is applied, committed or not: the lost majority may have confirmed
 *        it.
 *     3. One batch gives the store the new ids and a much higher revision.
 *     4. The log is made anew, with a membership of one.
 *     5. DATA/identity gets the new ids.
 *
 * After a crash in any step the same calls go on with the same ids.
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
