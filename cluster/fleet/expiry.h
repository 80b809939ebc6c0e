/* Keeps the records of hosts that are connected to this member fresh, and deletes hosts that have
 * been absent for FLEET_ABSENCE_MAX_NS, and invitations, revocations and publishing credentials
 * that ended so long ago. It remembers the deleted hosts for a while (lockout.h).
 *
 * Each member that feeds hosts runs a sweep every hour. Its writes are guarded by comparisons. A
 * sweep deletes by the time of the sweep before, so that hosts have an hour to renew their records
 * after a long outage or a step of the clocks.
 *
 * Absence counts from the last write of a host's record. A backup does not know who was connected
 * after it was made, so the first sweep after a restore writes each record again, unchanged.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_EXPIRY_H
#define CLUSTER_FLEET_EXPIRY_H

#include "cluster/fleet/fleet_txn.h"
#include "cluster/fleet/records.h"

#define EXPIRY_INTERVAL_MS (INT64_C(3600) * 1000)

struct fleet_expiry {
    /* filled in by the caller; all else is zeroed */
    struct kv *kv;
    bool (*is_connected)(struct fleet_expiry *expiry, const struct member_key *id);
    void (*finished)(struct fleet_expiry *expiry);

    /* private */
    struct kv_request request;
    struct fleet_txn txn;
    struct buf next; /* the key at which the sweep continues; empty: it is at its end */
    kv_time now, cluster_time, previous_time;
    bool is_stopping;
};

/* Begins a sweep, unless one runs. now is this host's wall clock. The cluster's clock must
 * agree, so that one wrong clock deletes nothing. */
void expiry_sweep(struct fleet_expiry *expiry, kv_time now, const struct kv_status *status);
void expiry_stop(struct fleet_expiry *expiry);
/* It holds no memory then. */
bool expiry_is_idle(const struct fleet_expiry *expiry);

/* Returns the time from which a host counts as absent in a cluster at revision. Its record was last
 * changed at the revision written, at written_time. */
kv_time expiry_absent_since(kv_rev written, kv_time written_time, kv_rev revision, kv_time now);

#endif
