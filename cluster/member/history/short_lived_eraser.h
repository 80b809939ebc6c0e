/* The retainer's first choice when writes need quota: it erases a large copy that was removed at
 * once (mvcc/history/short_lived.h), so that the older history stays. It requests no scrub.
 *
 *     due --> search --(found)--> HISTORY_ERASE --> applied
 *                    --(none)---> the retainer compacts
 *
 * Nothing is stored: a new leader searches from the floor again. Loop thread only, except for the
 * job's run function.
 */
#ifndef CLUSTER_SHORT_LIVED_ERASER_H
#define CLUSTER_SHORT_LIVED_ERASER_H

#include "cluster/member/part/common.h"
#include "cluster/write/propose.h"
#include "mvcc/history/short_lived.h"

/* Zeroed memory with the first two is ready. */
struct short_lived_eraser {
    struct common *common;
    struct proposer *proposer;

    struct worker_job job;
    bool in_flight;
    struct short_lived_search search; /* this one and the next five belong to the job */
    uint64_t history_bytes;
    struct arena arena;
    struct erasure_plan plan;
    enum err_code code;
    struct err err;

    raft_term term;      /* in which the last search began */
    raft_index proposed; /* the last entry */
    bool has_found_none;
};

/* For a leader that needs quota, and is not busy. Returns true if it has begun a search, and false,
 * once, after one that has found nothing. copy_revision is as in short_lived_search. */
bool short_lived_eraser_try(struct short_lived_eraser *eraser, uint64_t history_bytes,
                            kv_rev copy_revision);
/* Returns true until the search has ended, and its entries are applied or may be lost. */
bool short_lived_eraser_is_busy(const struct short_lived_eraser *eraser);

#endif
