/* Tells the operator that a peer refuses this member, that another process answers at a peer's
 * address, or that only one of the two can connect, as behind a firewall; and what helps. The log
 * has one message for each such problem, and status shows it as long as it lasts.
 *
 * A mismatch is reported only after it has lasted for a while. Short ones are normal, for example
 * until all members have applied a join.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_MISMATCH_H
#define CLUSTER_MISMATCH_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

struct mismatches {
    struct common *common;

    int64_t next_ns;
    struct mismatch {
        raft_id id; /* RAFT_NOBODY: unused */
        char *text; /* NULL: it has not lasted long enough */
        uint64_t one_way_periods;
        int64_t logged_ns;
    } shown[RAFT_MEMBERS_MAX];
};

extern const struct part_ops mismatches_part;

/* Returns the message about that peer, borrowed until the next turn; NULL: there is none. */
const char *mismatches_get(const struct mismatches *mismatches, raft_id id);

#endif
