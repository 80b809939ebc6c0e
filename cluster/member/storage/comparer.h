/* Store hash check: exchanges store positions with the other members and applies the rule in
 * divergence.h.
 *
 * About once a second, if entries were applied, the leader broadcasts its position. Each member
 * responds with its own position at that index once it has applied it. All members receive all
 * responses.
 *
 * A member that finds its own store diverged fences itself: it marks the store as condemned
 * (home_judge), so that no later start opens it, and fails with DIVERGED. It also stops voting,
 * because a process known to be faulty cannot be trusted with anything else. Its log preserves its
 * promises until it returns.
 */
#ifndef CLUSTER_COMPARER_H
#define CLUSTER_COMPARER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/divergence.h"

struct transfer;

struct comparer {
    struct common *common;
    const struct transfer *transfer;
    struct divergence divergence; /* the applier adds positions */
    raft_index wanted;            /* to be told when it is applied here; 0: none */
    raft_index told;              /* by this member, as a leader */
    int64_t tell_ns;              /* not before */
};

extern const struct part_ops comparer_part;

/* Begins with the position of the store as it is. */
void comparer_begin(struct comparer *comparer);

#endif
