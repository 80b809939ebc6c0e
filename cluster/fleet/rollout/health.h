/* Remembers which hosts were healthy without a change. A change on one host can break hosts that do
 * not have it yet, for example by taking all connections of their database. Failing hosts normally
 * do not count, so without this memory such a change would pass.
 *
 *   - A host is healthy once its probe has passed a test of the confirmed files. Until the change
 *     reaches its first host, only the latest result of each host counts.
 *   - Suppose that a host has succeeded with the change, and more than a tenth of the connected
 *     hosts were healthy and now fail their probe without the change. These hosts are the
 *     *suspected victims* of the change. They are admitted next, because only their result with the
 *     change can tell whether it is at fault: it may as well be their cure.
 *   - The memory carries over to an attempt that shares a changed file with the previous attempt
 *     and begins within HEALTH_KEPT_MS. Otherwise the victims would count as failing before the
 *     change. Hosts that were healthy when they got the change are forgotten; losses.h deals with
 *     them.
 *   - Attempts without edits (extent.h) leave the memory alone. Otherwise the attempt for a
 *     heartbeat key, between a failed change and its repeat, would erase the memory.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_HEALTH_H
#define CLUSTER_FLEET_ROLLOUT_HEALTH_H

#include "proto/rollout.h"

#define HEALTH_WAIT_MS 5000    /* the first admission waits this long for the tests of all hosts */
#define HEALTH_KEPT_MS 1200000 /* longer than the longest delay of a repeat (repeats.h) */

struct census;

/* Zeroed memory knows no host. */
struct health {
    struct buf hosts; /* sorted by number */
    kv_rev target;    /* of the last attempt */
    struct rollout_change change;
    bool has_reached_host;
    int64_t updated_ms;
};

/* Updates health from census. Sets is_victim in the entries of the suspected victims, and gives
 * them ROLE_BROKEN_BY_CHANGE until they are admitted. */
void health_update(struct health *health, struct census *census);
/* Returns true if the first admission must still wait for tests. */
bool health_is_awaited(const struct census *census);
/* Afterwards it is like zeroed memory. */
void health_release(struct health *health);

#endif
