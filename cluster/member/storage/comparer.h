/* Store hash check: exchanges store positions with the other members and applies the rule in
 * divergence.h.
 *
 * About once a second, if entries were applied, the leader broadcasts its position. Each member
 * responds with its own position at that index once it has applied it. All members receive all
 * responses.
 *
 * A member that finds its own store diverged fences itself: it marks the store as condemned
 * (home_judge), so that no later start opens it, and fails with DIVERGED. It also stops voting,
 * because a process known to be faulty cannot be trusted with anything else. Its log keeps its
 * votes and acknowledged entries until it returns.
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
    raft_index wanted;            /* the leader has asked for the position there; 0: none */
    raft_index told;              /* the last index that this member has broadcast as leader */
    int64_t tell_ns;              /* the earliest time of its next broadcast */
};

extern const struct part_ops comparer_part;

/* Begins with the position of the store as it is. */
void comparer_begin(struct comparer *comparer);

#endif
