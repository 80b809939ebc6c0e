/* The leader's work for one record of proto/rollout.h.
 *
 *     IDLE ──changes, then quiet──▶ RUNNING ──all steps, promote, restart, or a withdrawal──▶ IDLE
 *                                     │ a failure, or abort
 *                                     ▼
 *                                  UNDOING ──restored, or not to be undone──▶ IDLE
 *
 * An inconclusive failure (steps.h) leads straight to IDLE, and leaves the folder as it is.
 *
 * Under a limit, a promoted attempt stays RUNNING for its waves. If an attempt ends unconfirmed,
 * its hosts are released in waves too (waves.h). This way back runs independently of the states
 * above. Until it ends, waiting changes get no attempt, no host is admitted, and a restored folder
 * stays UNDOING.
 *
 * Later changes normally wait for the running attempt. But if that attempt cannot prove anything
 * about its target, it restarts and includes them. This happens if it has no host, is blocked,
 * waits for a file, has only swap files, or has lost its target to a compaction.
 *
 * Invariants
 *   - Each write requires the record and the pauses to be as they were read. A write that deletes
 *     the mark (changed/FOLDER) requires the same of the mark, so no change is confirmed or taken
 *     into an attempt unseen.
 *   - During a pause, only a promotion starts an attempt, admits a host or confirms a target.
 *   - A restore requires the folder to be as it was in the target, except for keys with a lease
 *     and swap files. Without an abort, one job must have made all edits that remain. Apply also
 *     requires the state UNDOING (mvcc/store/rollout_marks.h).
 *   - Whatever the leader has only in memory is derived again from what is stored, so any leader
 *     can continue at any point.
 *   - A write that admits hosts or confirms requires that all edits were examined for a withdrawal.
 *     The exception is a stream of saves that never pauses (folder_withdrawal.c).
 *   - A rollback is confirmed without an attempt only if it equals the confirmed state.
 *   - No host is admitted to a target that replaces a confirmed file by an unfinished one.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_FOLDER_H
#define CLUSTER_FLEET_ROLLOUT_FOLDER_H

#include "cluster/fleet/rollout/rollouts.h"

#define FOLDER_QUIET_MS 1000      /* after the last change */
#define FOLDER_QUIET_MAX_MS 30000 /* after the first change, if changes do not pause */
#define FOLDER_ONCE_MS 60000      /* a policy for one change waits this long for its change */
/* How often, between two confirmations, plain saves may end an attempt by taking a part of its
 * change back. Without a limit, temporary files that come and go could restart every attempt. */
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
/* Cancels the folder's requests. Returns true if none is running; only then may folder be freed. */
bool folder_stop(struct rollout_folder *folder);
void folder_free(struct rollout_folder *folder);

#endif
