/* Decides when an open proposal is sent again.
 *
 * Raft does not acknowledge proposals. The network may lose one, and a leader drops it silently
 * while it is at capacity or hands over. Duplicates are harmless (propose.h), but they would flood
 * a slow link. A proposal that is not in this member's log is repeated:
 *
 *   - under a new leader, and after the store was replaced;
 *   - when messages to the leader are reported as lost;
 *   - after PROPOSAL_PATIENCE_NS plus the cluster's delay, if the link to the leader is idle.
 *
 * On a busy link, its entry may still be on its way back. The member then requests a receipt, the
 * leader's last index, behind its proposals. It repeats those that are still missing when its own
 * log has reached that index. As a last defence, the wait on a busy
 * link also ends after a time that is long enough for the slowest one.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_RETRIES_H
#define CLUSTER_RETRIES_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/propose.h"

#define PROPOSAL_PATIENCE_NS (500 * NS_PER_MS)

/* Proposals that were sent until sent_ns are in the leader's log up to last_index, or lost. */
struct proposal_receipt {
    int64_t sent_ns; /* 0: there is no receipt */
    raft_index last_index;
};

struct retries {
    struct common *common;
    struct proposer *proposer;

    int64_t next_ns, next_query_ns;
    int64_t lost_ns; /* proposals sent until then are in the log, or lost; 0: no such time */
    struct proposal_receipt receipt; /* the oldest one that the log has not reached */
};

extern const struct part_ops retries_part;

/* Repeats all open proposals at once: under a new leader, or after the store was replaced. */
void retries_repeat_all(struct retries *retries);
/* Notes that messages to the leader were lost. Proposals are repeated once it is connected. */
void retries_note_loss(struct retries *retries);

#endif
