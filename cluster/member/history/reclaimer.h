/* Frees the disk space of what compactions have deleted, piece by piece, beside the store's writer.
 * Each member does so by itself; mvcc/store/reclaim.c says when and why.
 *
 * Loop thread, except the run of the job.
 */
#ifndef CLUSTER_RECLAIMER_H
#define CLUSTER_RECLAIMER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

struct reclaimer {
    struct common *common;
    struct worker_job job;
    bool in_flight;
};

extern const struct part_ops reclaimer_part;

#endif
