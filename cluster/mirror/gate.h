/* The gate of --check. A host with a check has two mirrors:
 *
 *     feeder ──▶ received ──▶ gate ──▶ shown ◀── the mount
 *                    ▲
 *                    └── the check
 *
 * The gate is the feeder of shown. When received has changed, the gate holds it and requests a
 * check. It passes an accepted state on as one revision or jump, or as a seed if received lacks the
 * history for that. A restart keeps that history usable if both copies are equal.
 *
 * Invariants
 *   - shown only gets states that were accepted, or that differ from its own in nothing but
 *     times (feed_reduce_value). It never stores any other, so no crash or seed can reveal one.
 *   - received does not change from the start of a check until shown has its result.
 *   - A check begins only while the source confirms received, or on a return. Verdicts are not
 *     stored: after a restart, a state that differs from shown is checked again.
 *   - A barrier of shown passes when the source has answered it, and all that came before has a
 *     verdict. It waits for a verdict at most patience_ms, and then for none until that is there.
 *   - After a scrub has replaced received, its first accepted state is passed on as a seed.
 *   - The files that were last applied are accepted without a check, which might read what a
 *     failed reload has left behind. This holds after a trial, and whenever the commands
 *     have no success on shown. So are the files from before a trial, until a restart.
 *   - A test (host_report.h) checks the present state again, unless the host is admitted.
 *     A failed check is repeated every GATE_REPEAT_MS. Neither takes a state away from shown.
 *   - shown has its own fallback (trial.c), with accepted files. It returns to these if its trial
 *     is over, is not known to be confirmed, and the next state is rejected or has waited for
 *     the source for MIRROR_TRIAL_LATER_MS. This holds after a restart too.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_MIRROR_GATE_H
#define CLUSTER_MIRROR_GATE_H

#include "cluster/mirror/mirror.h"
#include "proto/host_report.h"

#define GATE_REPEAT_MS 30000

struct gate;

struct gate_options {
    struct mirror *received, *shown; /* borrowed; they have the same clock and wake */
    int64_t patience_ms;
    bool is_prompt;     /* a check is cheap, so it does not wait for the end of a burst */
    uint64_t unapplied; /* the last gate_state.unapplied before a restart, or 0 */
    /* Returns the prefix that is mounted. Changes outside it need no check. */
    struct bytes (*prefix)(void *context);
    /* Begins to check the kv of received. gate_decide follows, but not within this call. */
    void (*check)(void *context, kv_rev revision);
    void *context;
};

struct gate *gate_new(const struct gate_options *options);
/* Ends the stream of shown. Accepts NULL. */
void gate_free(struct gate *gate);

/* Call it after each turn of the mirrors. No check begins unless may_check is set. Returns the time
 * of the next turn that is due without a wake, in monotonic ns. */
int64_t gate_turn(struct gate *gate, bool may_check);
/* Ends the check. The state is accepted unless result is HOOK_FAILED. */
void gate_decide(struct gate *gate, const struct hook_status *result);
/* Notes the status of --on-change and --probe on shown. Until then, there are no such commands. */
void gate_note_hook(struct gate *gate, const struct hook_status *status);
/* Has a failed check repeated. Returns false if there is none. */
bool gate_retry(struct gate *gate);
/* An adoption has replaced received, so the next accepted state replaces shown too. */
void gate_adopt(struct gate *gate);

struct gate_state {
    struct mirror_state mirror;      /* the copy of shown, with the source's side of received */
    bool is_checking;                /* a state without a verdict */
    bool is_testing;                 /* mirror.test awaits its check */
    struct hook_status test_failure; /* HOOK_FAILED: the check fails on the files of shown */
    uint64_t unapplied; /* differences_sum from the last applied files to those of shown */
    struct hook_status rejection; /* as in host_report */
    uint64_t rejected_cluster_id;
};
void gate_state_get(struct gate *gate, struct gate_state *ret);

#endif
