/* Stores in a host's record that it has stopped cleanly, when, and with which files, because members
 * lose their reports when they restart. The host's next admission clears that (enrolment.h).
 *
 * Invariants
 *   - A member stores at most one stop of a host in DEPARTURES_PAUSE_MS, so that a host which
 *     keeps restarting does not fill the log. The last one is stored after that pause.
 *   - A write that fails is repeated after the same pause.
 *   - No stop is stored for a host that is known to have connected again.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_DEPARTURES_H
#define CLUSTER_FLEET_DEPARTURES_H

#include "cluster/fleet/enrolment.h"
#include "cluster/fleet/host_service.h"
#include "proto/base/hash_table.h"
#include "proto/base/list.h"

#define DEPARTURES_PAUSE_MS 60000

/* Private. */
struct departures {
    const struct host_service_options *options;
    struct hash_table by_id;
    struct list due, paused;   /* oldest first */
    struct departure *writing; /* in neither list; or NULL */
    struct enrolment write;
    bool is_stopping;
};

/* Borrows options. */
void departures_init(struct departures *departures, const struct host_service_options *options);
/* Call it when the stream of a host has ended after a clean stop. hash is any hash of id. */
void departures_add(struct departures *departures, const struct member_key *id, uint64_t hash);
/* Starts the next write. Call it after each wake, and every second. */
void departures_turn(struct departures *departures);
void departures_stop(struct departures *departures);
bool departures_is_idle(const struct departures *departures);
/* It must be idle. */
void departures_release(struct departures *departures);

#endif
