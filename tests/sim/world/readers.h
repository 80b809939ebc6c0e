/* Readers: processes that only read, one on each of some hosts. A client of clients.h waits for its
 * writes, so it seldom reads on a host that is cut off, which is where reads go stale.
 *
 * A reader sends linearizable reads that allow a read lease: at random times, which renews the
 * lease, after each grant, and whenever any host applies a new revision. Each response must have
 * every revision that any host had applied when the read was sent.
 */
#ifndef TESTS_SIM_READERS_H
#define TESTS_SIM_READERS_H

#include "tests/sim/world/sim_world.h"

struct readers *readers_new(struct world *world);
/* No host is up. */
void readers_free(struct readers *readers);

/* Returns when the next read is due; INT64_MAX: never. */
int64_t readers_next_ns(const struct world *world);
void readers_step(struct world *world);
/* Notes the revision of a host that has just made a step. */
void readers_after(struct world *world, const struct sim_host *host);

#endif
