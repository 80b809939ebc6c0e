/* The leader's view of all hosts: their records, and what they have reported to any member.
 *
 * It costs nothing until roster_view is called, and again soon after the last call.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_ROSTER_H
#define CLUSTER_FLEET_ROLLOUT_ROSTER_H

#include "cluster/fleet/standing.h"

struct reports;
struct roster;

struct roster_host {
    uint64_t number; /* rollout_host_number; 0: a member's own mount, which has --on-change */
    struct bytes id;
    const char *name, *group;
    struct bytes prefix;
    struct presence presence;
};

struct roster_view {
    const struct roster_host *hosts; /* by number */
    size_t count;
    const struct report_page *members;
    uint64_t cluster_id;
    int64_t now_ms;
};

struct roster *roster_new(struct kv *kv, struct reports *reports, void (*wake)(void *context),
                          void *context);
/* Notes that records of hosts may have changed. */
void roster_invalidate(struct roster *roster);
/* Returns the view of now_ms, which is valid until the end of the turn. Returns NULL while the
 * records are being read, or a member has neither responded lately nor fallen silent: call again
 * after ROSTER_POLL_MS. */
const struct roster_view *roster_view(struct roster *roster, int64_t now_ms);
/* Forgets the hosts. */
void roster_clear(struct roster *roster);
bool roster_is_idle(const struct roster *roster);
void roster_free(struct roster *roster); /* once the kv calls back no more */

#define ROSTER_POLL_MS 50

#endif
