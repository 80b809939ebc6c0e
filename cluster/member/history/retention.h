/* Retention: how far the history is shortened next, as a pure function of what a leader knows.
 *
 * History older than the setting "history" goes. Younger history goes only for want of room, the
 * oldest first, in steps:
 *
 *     quota:   [ live | history ....................| free ]
 *                     |<- RETENTION_SHARE of what live data leaves ->|
 *
 *   - above that share, so that a writer at full speed finds room while a step is under way;
 *   - below it if the quota refused a write that fits without history;
 *   - while disks are nearly full.
 *
 * What live data needs and history cannot free is never a reason: then the write is refused, and
 * the history stays.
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
#define RETENTION_DISK_LEAST (1 * MIB) /* less history does not help a full disk */
/* revisions: a walk of about a second, after which the quota has its bytes */
#define RETENTION_STEP_MAX 50000

struct retention_step {
    kv_rev revision; /* to compact at; 0: nothing is due */
    enum kv_history_reason reason;
};

/* Decides the next step. aged: the newest revision that is older than the setting allows, or 0.
 * is_disk_low: disks are nearly full. */
struct retention_step retention_decide(const struct store_history *history, kv_rev aged,
                                       bool is_disk_low);

#endif
