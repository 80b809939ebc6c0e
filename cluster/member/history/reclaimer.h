/* Reclaims the disk space of rows deleted by compaction, in chunks and concurrently with the
 * store's writer. Each member does this independently; mvcc/store/reclaim.c explains when and why.
 * Also runs the collector of the value files (mvcc/backend/values.h), and the merge that speeds
 * up listings (mvcc/store/slow_listings.c).
 *
 * Loop thread only, except for the job's run function.
 */
#ifndef CLUSTER_RECLAIMER_H
#define CLUSTER_RECLAIMER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

struct space;

struct reclaimer {
    struct common *common;
    const struct space *space;
    bool is_disk_short, merges_names; /* the job reads them */
    struct worker_job job;
    bool in_flight;
    enum err_code code; /* of the job */
    struct err err;
};

extern const struct part_ops reclaimer_part;

#endif
