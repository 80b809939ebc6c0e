/* Decides how a running rollout goes on, from the hosts' reports.
 *
 *   S1  Only connected hosts whose files the change touches are admitted: first those that have an
 *       unconfirmed state, then those with --probe, then those with --on-change, each by number.
 *       One that has vanished with a failed state is first too.
 *   S2  A step ends when each admitted host has a result, at least one has succeeded (in a step of
 *       a group, one of that group), the bake time has passed, and no probe's last pass is more
 *       than STEPS_PROBE_AGE_MS before its end. Steps that add no host are skipped, but not while
 *       hosts may be on their way to another member.
 *   S3  An admitted host has failed if one of its commands has. It also has after
 *       STEPS_PATIENCE_MS without a member, unless others are still returning, or for so long
 *       with the change and a problem. One whose problem keeps the change from it for so long no
 *       longer counts.
 *   S4  Hosts that fail on the confirmed state do not count. They are admitted only if no other
 *       host can succeed, because the change may be their repair: one at a time, and no more than
 *       the policy's failures allow.
 *   S5  The rollout fails with more failures than the policy allows, or if hosts have failed and
 *       none is left that could succeed.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_STEPS_H
#define CLUSTER_FLEET_ROLLOUT_STEPS_H

#include "cluster/fleet/rollout/extent.h"
#include "cluster/fleet/rollout/roster.h"
#include "proto/rollout.h"

#define STEPS_PATIENCE_MS 30000
#define STEPS_PROBE_AGE_MS 3000

/* What the leader remembers of one rollout. A new leader begins afresh. Monotonic ms. */
struct steps_clock {
    int64_t began_ms;    /* when it took the rollout over */
    int64_t admitted_ms; /* when it last admitted hosts, or began_ms */
    uint32_t baking;     /* 1 + the step whose bake has begun; 0: none */
    int64_t bake_began_ms;
    kv_time bake_began;
    /* Of the admitted hosts that are not connected, since there were none. */
    size_t most_away, fewest_away; /* the peak, and the minimum after it */
    int64_t returning_until_ms;    /* STANDING_RECONNECT_MS after that minimum last fell */
};

struct steps_input {
    struct bytes folder;
    struct bytes folders; /* the list of all that have a policy */
    const struct rollout_record *record;
    struct rollout_admitted admitted;
    const struct extent *extent; /* from base to target */
    const struct roster_view *roster;
    kv_time now;
};

struct steps_decision {
    enum { STEPS_CONTINUE, STEPS_CONFIRM, STEPS_FAIL } verdict;
    uint32_t step;
    struct rollout_progress progress;
    char cause[ROLLOUT_TEXT_SIZE]; /* FAIL */
    struct buf hosts;              /* CONTINUE: the new list of admitted hosts; empty: no change */
};

/* Release ret->hosts afterwards. */
void steps_decide(const struct steps_input *input, struct steps_clock *clock,
                  struct steps_decision *ret);

#endif
