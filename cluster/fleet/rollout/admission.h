/* Chooses the hosts that one decision of a rollout admits. steps.c says how many hosts it wants,
 * and of which kind. This file picks them in the order of admission, and delays them for tests,
 * waves and pauses. The rules are in steps.h.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_ADMISSION_H
#define CLUSTER_FLEET_ROLLOUT_ADMISSION_H

#include "cluster/fleet/rollout/census.h"

/* A set of hosts from which a step needs one success. Zeroed memory selects all hosts. */
struct pool {
    const char *group; /* NULL: any */
    bool is_of_lost;
    enum exposure exposure; /* at least */
};

bool pool_contains(struct pool pool, const struct census_entry *entry);
/* Counts the hosts of pool that have one of the roles from first to last. */
size_t pool_count(const struct census *census, enum role first, enum role last, struct pool pool);

/* A chosen host is either added, and then has ROLE_PENDING, or its place is reserved. */
struct admission {
    struct census *census;
    bool awaits_health;
    size_t wave_room; /* how many more hosts may be added */
    size_t added, reserved;
};

/* Borrows census, whose roles must be final. */
struct admission admission_begin(struct census *census);
/* Chooses up to wanted hosts that have a role up to last. Returns true if it has found all wanted
 * hosts. */
bool admission_choose(struct admission *admission, enum role last, struct pool pool, size_t wanted);
/* Chooses one host that fails on the confirmed state, and returns false if there is none. */
bool admission_choose_failing(struct admission *admission, struct pool pool);
/* Adds all hosts whose commands fail on the confirmed state. They take no place in the wave. */
void admission_add_all_failing(struct admission *admission);
/* Appends the lists of rollout_admitted as they are now. */
void admission_list(const struct admission *admission, struct buf *hosts, struct buf *wave);

#endif
