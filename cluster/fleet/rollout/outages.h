/* Tells whether an outage of members explains the absence of a host. Times are monotonic ms.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_OUTAGES_H
#define CLUSTER_FLEET_ROLLOUT_OUTAGES_H

#include "cluster/fleet/rollout/roster.h"

#define OUTAGE_PATIENCE_MS 120000 /* for the hosts of a member that has failed or is back */

/* The last time that a member was silent. */
struct outage {
    uint64_t member_id;
    enum { OUTAGE_NONE, OUTAGE_ONGOING, OUTAGE_OVER } state;
    int64_t began_ms;
    int64_t changed_ms; /* when it last fell silent, or when it came back */
};

/* Zeroed memory has none. */
struct outages {
    struct outage members[KV_MEMBERS_MAX]; /* in the order of the roster's sources */
};

/* Call it with each view, before the other functions. */
void outages_update(struct outages *outages, const struct roster_view *roster);
/* Returns when any member has last failed or come back, or REPORT_NEVER. */
int64_t outages_latest(const struct outages *outages, const struct roster_view *roster);
/* Returns when the member of a host that is not connected has last failed or come back. Returns
 * REPORT_NEVER if the host has left a member that was working. */
int64_t outages_explain(const struct outages *outages, const struct roster_view *roster,
                        const struct presence *presence);

#endif
