/* The first phase of a slow run: slow links and disks are the only lasting fault, and the cluster
 * must make progress (check/check_progress.h). Clients send small requests all the time.
 *
 *   1. A file is copied while the slowness begins. The disks become fast and slow again.
 *   2. A follower restarts during a copy.
 *   3. All members restart.
 *   4. The leader dies during a copy.
 *   5. The slowness ends, and the leader dies.
 *   6. The leader's disk hangs.
 */
#ifndef TESTS_SIM_SLOW_RUN_H
#define TESTS_SIM_SLOW_RUN_H

#include "tests/sim/world/sim_world.h"

/* Runs these steps on a new world. Unless that fails, all hosts are up and fast afterwards. */
void slow_run(struct world *world);

#endif
