/* Compaction of the store: a walk over its rows, one step at a time, while no batch is applied.
 *
 * Every member walks by itself. The leader then proposes how many bytes its own walk has freed,
 * until that entry is applied: it may be lost with its leader. A member that freed another number
 * has diverged.
 *
 * While entries are applied, a step is due when as much time has passed as the last one took, or as
 * many entries were applied as a step has rows. So a walk takes half of the time at most, unless it
 * would fall behind the writers. The more compactions wait, the sooner the next step is due: a slow
 * member applies later instead of keeping more and more history.
 *
 * A request for a physical compaction is answered when the walk has ended and the quota has its
 * bytes; with TIMEOUT if the quorum is lost meanwhile.
 */
#ifndef CLUSTER_COMPACTION_H
#define CLUSTER_COMPACTION_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"
#include "cluster/write/propose.h"

struct compaction {
    struct common *common;
    struct applier *applier; /* a step takes its token */
    struct proposer *proposer;

    struct worker_job job;
    bool in_flight;
    bool done; /* this one and the next four belong to the job */
    enum err_code code;
    struct err err;
    kv_rev walked; /* the walk that the step has ended; 0: none */
    uint64_t walked_bytes;
    int64_t began_ns, ended_ns; /* the last step */
    raft_index ended_applied;   /* what was applied then */
    kv_rev told_revision;       /* proposed last as ENTRY_COMPACTED, */
    raft_term told_term;        /* in this term; */
    int64_t tell_again_ns;      /* proposed again then if the store still owes it */
    struct list waiting;        /* requests for a physical compaction */
    bool is_over;               /* no request may wait any more */
};

extern const struct part_ops compaction_part;

void compaction_init(struct compaction *compaction);
/* Takes over an applied request that has to wait for the walk, and answers it by the proposer
 * later. Returns false if the request need not wait. */
bool compaction_takes(struct compaction *compaction, struct kv_request *request);
/* Answers a request that waits here with CANCELED. Returns false if it does not. */
bool compaction_cancel(struct compaction *compaction, struct kv_request *request);

#endif
