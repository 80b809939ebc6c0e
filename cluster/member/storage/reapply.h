/* The applied entries that are still in memory, for a job that applies them to an older state of
 * the store (store_replay).
 *
 * Loop thread only. The job may read the result while the store is held.
 */
#ifndef CLUSTER_REAPPLY_H
#define CLUSTER_REAPPLY_H

#include "cluster/member/storage/snapshotter.h"

/* Takes a reference on each payload, and borrows the snapshotter's configurations. */
struct store_replay reapply_gather(const struct snapshotter *snapshotter);
/* Harmless on a zeroed one. */
void reapply_release(struct store_replay *replay);

#endif
