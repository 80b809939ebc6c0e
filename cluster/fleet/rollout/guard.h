/* The leader's work for the guards of "publish --rollback", in folders without a policy.
 *
 * The publish stores its guard (guard_record.h) in the same revision. The command ends the guard
 * itself, with or without a rollback. The leader decides by the same rules, but GUARD_GRACE_MS
 * later, so it acts only if the command is gone:
 *
 *     a host fails that is not excused                it restores the base
 *     all hosts have applied it, or the time is up    it deletes the guard
 *     a path that is not excluded has changed         it deletes the guard
 *
 * A guarded publish that replaces an unconfirmed publish takes over the base of the earlier guard.
 * So if publish B follows publish A before the hosts have accepted A, a rollback of B restores the
 * state before A, and not the untried files of A.
 *
 * Invariants
 *   - A rollback needs the guard, and deletes the guard in the same revision. So a rollback happens
 *     at most once, and never after the command has reported that there was no rollback.
 *   - A rollback removes only guarded publishes, and no other change.
 *   - The leader stores no progress. A new leader watches the hosts again, for the whole timeout.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_GUARD_H
#define CLUSTER_FLEET_ROLLOUT_GUARD_H

#include "cluster/fleet/rollout/folder.h"

#define GUARD_GRACE_MS 2000

struct rollout_guards {
    const struct rollouts_options *options;
    struct list watched; /* in the order of their keys */
    struct list retired; /* until their requests have ended */
};

/* Borrows options. */
void rollout_guards_init(struct rollout_guards *guards, const struct rollouts_options *options);
/* stored has the keys below ROLLOUT_PREFIX. */
void rollout_guards_turn(struct rollout_guards *guards, const struct kv_range_result *stored,
                         struct folder_turn *turn);
/* Forgets all guards, and cancels their requests. Call it again until retired is empty. */
void rollout_guards_clear(struct rollout_guards *guards);

#endif
