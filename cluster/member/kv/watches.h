/* Drives the watches of this member (mvcc/watch/watch.h).
 *
 * The applier passes each batch to the hub on the loop thread, before the batch's responses are
 * delivered. Lagging watches catch up incrementally. While reads are fast, the loop reads one chunk
 * for them at the end of each iteration; longer reads run on a worker, one at a time.
 */
#ifndef CLUSTER_WATCHES_H
#define CLUSTER_WATCHES_H

#include "cluster/member/kv/startup.h"
#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "mvcc/watch/watch.h"

struct watches {
    struct common *common;
    const struct startup *startup;
    struct watch_hub *hub;
    struct worker_job job;
    int64_t slow_until_ns; /* the loop reads nothing for them until then */
};

extern const struct part_ops watches_part;

void watches_open(struct watches *watches, uint64_t seed);

#endif
