/* Damage of a store that its checksums reveal: a value, or a row of a table. Unlike with silent.c,
 * clients keep using the member, and no operator helps it. An operator only runs "verify".
 *
 * Checked here
 *   - A member that "verify" reports as intact has no damage from before that command.
 *   - A start does not forget damage that the member had noted.
 *   - A read of a damaged value fails, or returns as many keys as the store has.
 *   - The applied index of a process never goes back.
 *   - In the end, no member of the core is damaged (rot_is_over). The core is the set of hosts that
 *     are good and connected after the world has healed (world.core in sim_world.h).
 *
 * The damage is limited so that peers can always repair it. A member with a damaged table needs a
 * peer's whole store, so a table is damaged only if the undamaged voters remain a majority
 * (damage_may_add). Values are fetched one by one, so any number of members may have damaged
 * values, as long as no two have lost the same one.
 */
#ifndef TESTS_SIM_ROT_H
#define TESTS_SIM_ROT_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/entry.h"

struct sim_host;
struct world;

struct rot_host {
    int64_t damaged_ns;      /* when it was damaged last */
    int64_t look_ns;         /* of the next look at its store, and the next poll */
    uint64_t token;          /* of the "verify" that runs there; 0: none does */
    int64_t verify_ns;       /* since then */
    raft_index applied;      /* by its process */
    uint64_t values, stores; /* that its process has repaired */
    /* Until then, rot_after waits for a running check of the store, and damages a row that it has
     * already read. That check misses the damage, but the next "verify" must find it. */
    int64_t aim_until_ns;
    bool has_noted, is_stalled; /* as last seen */
    /* It has been the only member at some time. Its log may bring it back to that state, in which
     * it cannot fetch a store from a peer, so its tables are not damaged any more. */
    bool was_alone;
};

/* Damages some values or one row of a table on a random host, at once or during a check
 * (aim_until_ns). It does nothing if the limits above allow no damage. */
void rot_damage(struct world *world);
/* Begins "verify" on a random running host. rot_after polls it, and checks its result. */
void rot_verify(struct world *world);
/* Checks that host still knows of the damage that it had noted, and resets what is recorded about
 * its process. Call it when the host's node has started. */
void rot_started(struct world *world, struct sim_host *host);
/* Checks the applied index, counts repairs, and polls "verify". Once the world has healed, it also
 * begins "verify" on a host that is still damaged. Call it after each step of the host's node. */
void rot_after(struct world *world, struct sim_host *host);
/* Returns true if host, which must have a node, has no such damage left and needs no repair. A host
 * that silent.c has damaged may still need one. */
bool rot_is_over(const struct world *world, const struct sim_host *host);

#endif
