/* Retention policy: computes the next compaction as a pure function of the leader's state.
 *
 * History older than the "history" setting is deleted. Newer history is deleted only to free space,
 * oldest first and in steps:
 *
 *     quota:   [ live | history ....................| free ]
 *                     |<- RETENTION_SHARE_NUMERATOR/4 of the space left by live data ->|
 *
 *   - above that share, so that a writer at full speed still has space while a step is in progress;
 *   - below that share, if a write exceeded the quota but would fit without the history;
 *   - if that helps disks that are nearly full (shortage.h);
 *   - when locks or a rollback have overdrawn RETENTION_OVERDRAFT bytes (mvcc/index/quota.h).
 *
 * If live data needs more space than deleting history can free, the write is rejected and the
 * history is kept.
 */
#ifndef CLUSTER_RETENTION_H
#define CLUSTER_RETENTION_H

#include <stdbool.h>

#include "mvcc/store/store.h"
#include "proto/base/limits.h"

#define RETENTION_SHARE_NUMERATOR 3 /* of 4 parts: history has this share of the room */
/* a step is this part of the readable revisions, or more if more is needed */
#define RETENTION_STEPS 8
/* history below this part of the quota goes only for a refused write */
#define RETENTION_LEAST_PARTS 256
/* the rest of the overdraft is for the locks that are taken during the compaction */
#define RETENTION_OVERDRAFT (QUOTA_OVERDRAFT_MAX / 4)
/* revisions: a walk of about a second, after which the quota has its bytes */
#define RETENTION_STEP_MAX 50000

struct retention_step {
    kv_rev revision; /* to compact at; 0: nothing is due */
    enum kv_history_reason reason;
};

static inline uint64_t retention_history_bytes(const struct store_history *history)
{
    return history->used > history->live ? history->used - history->live : 0;
}

/* Decides the next step. aged: the newest revision that is older than the setting allows, or 0.
 * for_disks: the bytes that are to be freed for disks. */
struct retention_step retention_decide(const struct store_history *history, kv_rev aged,
                                       uint64_t for_disks);

#endif
