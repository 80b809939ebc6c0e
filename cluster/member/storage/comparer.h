/* Exchanges positions with the other members and applies the rule of divergence.h.
 *
 * About once a second, when something was applied, a leader tells its position; each member answers
 * with its own position at that index when it has applied it. All members hear all answers.
 *
 * A member that finds its own store to be wrong fences itself: it condemns the store (home_judge),
 * so that no start opens it again, and fails with DIVERGED. It does not vote on: a process that is
 * known to go wrong is not trusted with the rest, and its log keeps what it promised until it comes
 * back.
 */
#ifndef CLUSTER_COMPARER_H
#define CLUSTER_COMPARER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/divergence.h"

struct comparer {
    struct common *common;
    struct divergence divergence; /* the applier adds positions */
    raft_index wanted;            /* to be told when it is applied here; 0: none */
    raft_index told;              /* by this member, as a leader */
    int64_t tell_ns;              /* not before */
};

extern const struct part_ops comparer_part;

/* Begins with the position of the store as it is. */
void comparer_begin(struct comparer *comparer);

#endif
