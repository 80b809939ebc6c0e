/* Prepares the restore that undoes a publish, for the command and for the leader. It finds the
 * excluded paths that have changed, which the restore leaves as they are. It also finds out whether
 * any other path has changed since the publish.
 *
 *     while (rollback_next_query(&rollback, &query))
 *         run it, and rollback_take(&rollback, &result);
 *     rollback_change(&rollback);
 *     rollback_reset(&rollback);
 *
 * After CONFLICT, begin again unless is_superseded: further excluded paths may have changed.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_ROLLBACK_H
#define CLUSTER_FLEET_ROLLOUT_ROLLBACK_H

#include "cluster/fleet/rollout/exclusions.h"

#define ROLLBACK_ATTEMPTS_MAX 20

struct rollback {
    /* filled in by the caller, and borrowed; all else is zeroed */
    struct exclusions_top top;
    const struct exclusions *exclusions;
    kv_rev published, base; /* the publish, and the state to restore */
    bool is_guarded;        /* the publish has stored a guard (guard.h) */

    bool is_superseded; /* a path that is not excluded has changed since the publish */

    /* private */
    enum { ROLLBACK_SINCE_PUBLISH, ROLLBACK_SINCE_BASE, ROLLBACK_READY } stage;
    kv_rev newest;
    bool has_last;
    struct bytes last;
    struct buf paths; /* of struct history_edit */
    struct buf edits;
    struct arena arena;
};

/* Returns false if no query remains. ret borrows from rollback. */
bool rollback_next_query(const struct rollback *rollback, struct history_query *ret);
void rollback_take(struct rollback *rollback, const struct history_result *result);
/* Returns the restore without a message. It borrows from rollback. */
struct history_change rollback_change(struct rollback *rollback);
/* Appends the beginning of the restore's message. */
void rollback_format_message(const struct rollback *rollback, struct buf *ret);
/* Afterwards it holds no memory, and can begin again. */
void rollback_reset(struct rollback *rollback);

#endif
