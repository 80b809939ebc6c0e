/* This member's own removal from the cluster.
 *
 * It learns of it by the entry that it applies, or from peers that refuse it. Then it serves no
 * request any more, but votes and acknowledges until a majority of the voters has told it: until
 * then they may not know that the removal is committed, and may need it for that (of two members
 * the leader leaves; the other cannot learn it alone). Then it fails with REMOVED.
 */
#ifndef CLUSTER_REMOVAL_H
#define CLUSTER_REMOVAL_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

struct removal {
    struct common *common;
    struct raft_id_set told_by;
};

extern const struct part_ops removal_part;

/* Notes that the peer told_by refuses this member as removed. */
void removal_told(struct removal *removal, raft_id told_by);

#endif
