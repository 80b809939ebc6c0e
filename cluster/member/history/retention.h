/* Retention policy: computes the next compaction as a pure function of the leader's state.
 *
 * History older than the "history" setting is deleted. Newer history is deleted only to free space,
 * oldest first and in steps:
 *
 *     quota:   [ live | history ....................| free ]
 *                     |<- RETENTION_SHARE_NUMERATOR/4 of the space left by live data ->|
 *
 *   - down to that share once the quota is nearly full, so that steady writers still have space
 *     while a step is in progress. Deleting files turns live data into history, and can exceed
 *     the share too. That alone deletes no history: writes must follow (retention_demand);
 *   - if a write exceeded the quota, but fits with less history (proto/quota_room.h);
 *   - if that helps disks that are nearly full (shortage.h);
 *   - when locks or a rollback have overdrawn RETENTION_OVERDRAFT bytes (mvcc/index/quota.h).
 *
 * If live data needs more space than deleting history can free, the write is rejected and the
 * history is kept. No step that deletes older history reaches into the last day.
 */
#ifndef CLUSTER_RETENTION_H
#define CLUSTER_RETENTION_H

#include <stdbool.h>

#include "mvcc/store/store.h"
#include "proto/base/limits.h"

/* The share of history, in quarters of the quota that live data leaves. */
#define RETENTION_SHARE_NUMERATOR 3
/* The quota is nearly full if less than 1/N of it is free. */
#define RETENTION_FREE_PARTS 16
/* A step that frees space deletes 1/N of the readable revisions, or more if that is needed. */
#define RETENTION_STEPS 8
/* A history of at most 1/N of the quota never counts as above its share. */
#define RETENTION_LEAST_PARTS 256
/* The overdraft is what locks and rollbacks may write beyond a full quota. A compaction starts when
 * this much is used, which leaves the rest for the locks that are taken while it runs. */
#define RETENTION_OVERDRAFT (QUOTA_OVERDRAFT_MAX / 4)
/* The most revisions of one step. Their walk takes about a second, and only then does the quota get
 * their bytes back. */
#define RETENTION_STEP_MAX 50000

/* The newest revisions that are older than a time; 0: none is known. */
struct retention_ages {
    kv_rev expired; /* than the setting allows */
    kv_rev day_old; /* than QUOTA_RECENT_S */
};

/* What was written since the history exceeded its share. All zeros at the start.
 *
 * In a nearly full quota, any writes displace history that is older than a day. The last day only
 * goes for steady writers: most of what they write turns into history, and that has used half of
 * the free quota.
 *
 * If live data has grown by a quarter of the quota within an hour, that may be a mistaken copy, which
 * must not cost the kept history (proto/quota_room.h). For another hour, all history counts as that of
 * the last day. Writers then have less space in which to prove steady, so the count begins as soon as
 * the quota is nearly full. The copy itself must not seem steady. So the count leaves out the attempts of
 * "cp -r" at refused files and its folders beyond the limit, and the level can fall again. */
struct retention_demand {
    uint64_t base_live; /* from which that growth counts, */
    int64_t base_ns;    /* and when it was observed */
    int64_t copy_ends_ns;
    kv_rev copy_revision;             /* at which it was noticed; 0: no such hour is running */
    bool is_above_share, is_counting; /* these five: at the last observation */
    uint64_t used, live, refused_files;
    uint64_t growth, superseded; /* bytes written: the net growth of live data, and the rest */
    enum { DEMAND_NONE, DEMAND_WRITES, DEMAND_STEADY } level;
};

struct retention_step {
    kv_rev revision; /* to compact at; 0: nothing is due */
    enum kv_history_reason reason;
};

static inline uint64_t retention_history_bytes(const struct store_history *history)
{
    return history->used > history->live ? history->used - history->live : 0;
}

/* Updates demand from the change of the quota since the last call. Call it in every turn. */
void retention_observe(struct retention_demand *demand, const struct store_history *history,
                       int64_t now_ns);

/* Decides the next step. for_disks: the bytes that are to be freed for disks. */
struct retention_step retention_decide(const struct store_history *history,
                                       const struct retention_demand *demand,
                                       struct retention_ages ages, uint64_t for_disks);

#endif
