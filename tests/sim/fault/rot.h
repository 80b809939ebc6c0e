/* Damage of a store that its checksums reveal: a value, or a row of a table. Unlike with silent.c,
 * clients keep using the member, and no operator helps it. An operator only runs "verify".
 *
 * Checked here
 *   - A member that "verify" reports as intact has no damage from before that command.
 *   - A start does not forget damage that the member had noted.
 *   - A read of a damaged value fails, or returns as many keys as the store has.
 *   - The applied index of a process never goes back.
 *   - In the end, no member of the core is damaged (rot_is_over).
 *
 * A damaged table counts as a damaged copy (damage.c). Any number of members may have damaged
 * values, but no two the same one.
 */
#ifndef TESTS_SIM_ROT_H
#define TESTS_SIM_ROT_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/entry.h"

struct sim_host;
struct world;

struct rot_host {
    int64_t damaged_ns;         /* when it was damaged last */
    int64_t look_ns;            /* of the next look at its store, and the next poll */
    uint64_t token;             /* of the "verify" that runs there; 0: none does */
    int64_t verify_ns;          /* since then */
    raft_index applied;         /* by its process */
    uint64_t values, stores;    /* that its process has repaired */
    int64_t aim_until_ns;       /* until then, a table is damaged once a check has passed it */
    bool has_noted, is_stalled; /* as last seen */
    bool was_alone;             /* ever: its log may say so, and it then needs its own store */
};

void rot_damage(struct world *world);
void rot_verify(struct world *world);
void rot_started(struct world *world, struct sim_host *host);
/* After each step of a host that has a node. */
void rot_after(struct world *world, struct sim_host *host);
bool rot_is_over(const struct world *world, const struct sim_host *host);

#endif
