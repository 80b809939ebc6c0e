/* The leader's work for one record of proto/rollout.h.
 *
 *     IDLE ──changes, then quiet──▶ RUNNING ──all steps, promote, restart, or a withdrawal──▶ IDLE
 *                                     │ a failure, or abort
 *                                     ▼
 *                                  UNDOING ──restored, or not to be undone──▶ IDLE
 *
 * An inconclusive failure (steps.h) leads straight to IDLE, and leaves the folder as it is.
 *
 * Under a limit, a promoted attempt stays RUNNING for its waves. The hosts of one that ends
 * unconfirmed are released in waves too (waves.h). That way back runs beside the states. Until it
 * ends, waiting changes get no attempt, no host is admitted, and a restored folder stays UNDOING.
 *
 * A rollout that cannot tell anything about its target takes the changes that wait, too: if it has
 * no host, is blocked, waits for a file, has only swap files, or has lost its target to a
 * compaction.
 *
 * Invariants
 *   - Each write requires the record and the pauses to be as they were read. One that deletes the
 *     mark of changes requires that too, so no change is confirmed or taken unseen.
 *   - During a pause, only a promotion starts an attempt, admits a host or confirms a target.
 *   - A restore requires the folder to be as it was in the target, except for keys with a lease
 *     and swap files. Without an abort, one job must have made all edits that remain. Apply also
 *     requires the state UNDOING (mvcc/store/rollout_marks.h).
 *   - All else is derived again from what is stored, so any leader can continue at any point.
 *   - A write that admits hosts or confirms requires that all edits were examined for a
 *     withdrawal, unless they never pause.
 *   - A rollback is confirmed without an attempt only if it equals the confirmed state.
 *   - No host is admitted to a target that replaces a confirmed file by an unfinished one.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_FOLDER_H
#define CLUSTER_FLEET_ROLLOUT_FOLDER_H

#include "cluster/fleet/rollout/rollouts.h"

#define FOLDER_QUIET_MS 1000      /* after the last change */
#define FOLDER_QUIET_MAX_MS 30000 /* after the first one, if they do not pause */
#define FOLDER_ONCE_MS 60000      /* that a policy for one change waits for it */
/* Partial ones by plain saves between two confirmations, or temporary files would starve every
 * change. */
#define FOLDER_WITHDRAWALS_MAX 2

struct rollout_folder;

/* What is stored, as of revision. Items are NULL if their keys do not exist. */
struct folder_stored {
    kv_rev revision;
    const struct kv_item *record, *changed, *edits, *admitted, *folders, *pauses;
};

struct folder_turn {
    const struct kv_status *status;
    struct roster *roster;
    int64_t now_ms;
    /* results */
    bool is_busy;     /* the next turn is due after ROSTER_POLL_MS */
    bool has_written; /* what is stored may have changed */
};

/* Borrows options, and copies name. */
struct rollout_folder *folder_new(const struct rollouts_options *options, struct bytes name,
                                  int64_t now_ms);
struct bytes folder_prefix(const struct rollout_folder *folder);
void folder_turn(struct rollout_folder *folder, const struct folder_stored *stored,
                 struct folder_turn *turn);
/* Cancels its requests. Returns true if none is running; only then it may be freed. */
bool folder_stop(struct rollout_folder *folder);
void folder_free(struct rollout_folder *folder);

#endif
