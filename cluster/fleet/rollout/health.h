/* Remembers which hosts were healthy without a change, so that it cannot pass by breaking those
 * that do not have it yet, for example by taking all connections of their database.
 *
 *   - A host is healthy once its probe has passed a test of the confirmed files. Until the change
 *     reaches its first host, only the present result counts.
 *   - If a host has succeeded with the change, and more than a tenth of the connected hosts were
 *     healthy and now fail their probe without it, those are its suspected victims. Only their
 *     result with the change can tell: it may as well be their cure.
 *   - The memory carries over to an attempt that shares a changed file with the last one and
 *     begins within HEALTH_KEPT_MS. Otherwise the victims would count as failing before. Hosts
 *     that were healthy when they got the change are forgotten; losses.h deals with them.
 *   - Attempts without edits (extent.h) are left out, since a heartbeat may precede any repeat.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_HEALTH_H
#define CLUSTER_FLEET_ROLLOUT_HEALTH_H

#include "proto/rollout.h"

#define HEALTH_WAIT_MS 5000    /* of the first admission, for the tests of all hosts */
#define HEALTH_KEPT_MS 1200000 /* longer than a repeat is delayed */

struct census;

/* Zeroed memory knows no host. */
struct health {
    struct buf hosts; /* sorted by number */
    kv_rev target;    /* of the last attempt */
    struct rollout_change change;
    bool has_reached_host;
    int64_t updated_ms;
};

/* Learns from census. Sets is_victim in its entries, and gives those ROLE_BROKEN_BY_CHANGE until
 * they are admitted. */
void health_update(struct health *health, struct census *census);
/* Returns true if the first admission must still wait for tests. */
bool health_is_awaited(const struct census *census);
/* Afterwards it is like zeroed memory. */
void health_release(struct health *health);

#endif
