/* Handles this member's own removal from the cluster.
 *
 * The member learns of its removal by applying the entry, or from peers that reject it. It then
 * stops serving requests, but continues to vote and acknowledge until a majority of the other
 * voters has confirmed the removal. Until then they may not know that the removal is committed, and
 * may need this member to find out. (If the leader of a two-member cluster leaves, the other member
 * cannot find out alone.) It then fails with REMOVED.
 */
#ifndef CLUSTER_REMOVAL_H
#define CLUSTER_REMOVAL_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

struct removal {
    struct common *common;
    struct raft_id_set told_by;
    struct err err; /* the message for the operator, once the member is removed */
};

extern const struct part_ops removal_part;

/* Notes that the peer told_by refuses this member as removed. */
void removal_told(struct removal *removal, raft_id told_by);

#endif
