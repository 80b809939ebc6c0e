/* Decides whether a change has succeeded on the hosts: for "wait", "publish" and the leader's
 * guards. Without a policy, the verdict comes from the reports of the hosts. Under a policy the
 * leader has decided (steps.h), and the verdict comes from the rollout's record. Reports would
 * mislead there: a host that skips a failed change and gets only its undo reports a later revision,
 * and so seems to have applied the change.
 *
 * Invariants
 *   - Each host of the view is unconcerned, ignored, or counted under exactly one standing.
 *   - If a later change has replaced a host's files, the host counts as applied only if its success
 *     was seen before that later change.
 *   - Given the same view, the command and the leader find the same failures among the hosts of a
 *     guard.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_VERDICT_H
#define CLUSTER_FLEET_ROLLOUT_VERDICT_H

#include "cluster/fleet/rollout/guard_record.h"
#include "cluster/fleet/rollout_overview.h"
#include "cluster/fleet/roster_view.h"

enum verdict_outcome {
    VERDICT_LATE, /* none of the following: hosts are late or absent */
    VERDICT_APPLIED,
    VERDICT_FAILED,
    VERDICT_EXCUSED,    /* hosts have failed, but the state before the publish is no better */
    VERDICT_SUPERSEDED, /* no host has failed, but the files of some have changed again */
    VERDICT_NO_HOSTS,   /* no host is concerned, or all hosts are ignored */
};

/* ---- by the reports of hosts ---- */

enum verdict_rules {
    VERDICT_RULES_WAIT,  /* the verdict is decided when every host has a result */
    VERDICT_RULES_GUARD, /* or at the first failure that the guard does not excuse */
    /* As VERDICT_RULES_GUARD, for the leader: only the stored guard tells which hosts are
     * concerned, and which were absent. */
    VERDICT_RULES_STORED_GUARD,
};

/* What the hosts of one prefix must have. */
struct judged_prefix {
    struct wanted_change wanted;
    /* When the wanted change was made; 0: absence is measured from judged_change.begun_ms. */
    kv_time time;
    /* A later change that supersedes the wanted one, or 0. The caller must look for it after
     * reading the reports, so that it finds any later change that a report reflects. */
    kv_rev successor;
};

struct judged_change {
    struct bytes folder; /* STORED_GUARD uses only this field, the other rules only the rest */
    const struct judged_prefix *const *prefixes; /* for each host of the view */
    const struct rollout_overview *rollouts;
    /* Ignores hosts that were offline before the change. Under a policy, such hosts are ignored in
     * any case. */
    bool ignores_absent;
    int64_t begun_ms;
    kv_time now; /* the time of the view by the wall clock */
};

struct verdict_host {
    enum standing standing;
    enum {
        VERDICT_HOST_UNCONCERNED,
        VERDICT_HOST_IGNORED, /* it was offline before the change, or has left */
        VERDICT_HOST_EXCUSED, /* it has failed, which causes no rollback */
        VERDICT_HOST_COUNTED,
    } reason;
    kv_rev successor;
};

struct verdict_counts {
    size_t concerned; /* the sum of by_standing */
    size_t by_standing[STANDING_COUNT];
    size_t ignored;
};

/* A round is one call of verdict_judge. Use the same verdict for all rounds of a change. Zeroed
 * memory is a verdict before the first round. */
struct verdict {
    enum verdict_outcome outcome;
    bool is_decided;
    bool awaits_bake; /* a host is held by a rollout that is baking */
    struct verdict_counts counts;
    kv_rev superseded_by;              /* the first successor of a host that counts, or 0 */
    const struct roster_host *culprit; /* FAILED: the first host that is not excused */
    struct verdict_host *hosts;        /* for each host of the view */

    /* What earlier rounds have shown. */
    struct guard_record *guard; /* the caller sets it, unless the rules are WAIT; borrowed */
    struct buf confirmed;       /* sorted numbers of hosts that have applied exactly the change */
};

void verdict_judge(struct verdict *verdict, const struct roster_view *view,
                   const struct judged_change *change, enum verdict_rules rules);
/* Returns true if the next round may confirm a host, and so must know all successors. */
bool verdict_needs_successors(const struct verdict *verdict, const struct roster_view *view,
                              const struct judged_change *change);
void verdict_release(struct verdict *verdict);

/* ---- by the record of a policy ---- */

/* The change of one folder. */
struct staged_change {
    struct rollout_view view;
    kv_rev revision;
    enum {
        STAGED_NEVER, /* hosts get it at once: it is an undo, or was made without a policy */
        STAGED_PENDING,
        STAGED_UNTESTED, /* unconfirmed, but all connected hosts have the right output */
        STAGED_DECIDED,
        /* The record no longer has the result of the change, and a failure is among the dropped
         * results. */
        STAGED_FORGOTTEN,
    } state;
    struct rollout_result result; /* DECIDED; UNTESTED: without an outcome */
};

static inline bool staged_change_has_result(const struct staged_change *change)
{
    return change->state == STAGED_DECIDED || change->state == STAGED_UNTESTED;
}

static inline bool staged_change_has_outcome(const struct staged_change *change,
                                             enum rollout_outcome outcome)
{
    return change->state == STAGED_DECIDED && change->result.outcome == outcome;
}

/* Returns the folder's last change, or 0 if all is confirmed. */
kv_rev verdict_last_unconfirmed(const struct rollout_view *view);
/* Sets the state and result of change from its view and revision. */
void verdict_judge_staged(struct staged_change *change);
/* Returns FAILED, LATE or APPLIED for changes that have been judged. */
enum verdict_outcome verdict_of_staged(const struct staged_change *changes, size_t count);

#endif
