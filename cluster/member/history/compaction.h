/* Store compaction: an incremental scan of the store's rows. Each step runs while no batch is being
 * applied.
 *
 * Every member scans independently. The leader then proposes the number of bytes that its own scan
 * freed. It repeats the proposal until it is applied, because the entry can be lost in a leader
 * change. A member that freed a different number has diverged.
 *
 * While entries are being applied, the next step is due after as much time as the last step took,
 * or after as many entries as a step has rows. A scan therefore uses at most half of the time,
 * unless it would fall behind the writers. The more compactions are pending, the sooner the next
 * step is due, so a slow member delays applying instead of accumulating history.
 *
 * A scan waits until the mount of this member has copied what its open files need
 * (kv_observer.may_compact).
 *
 * A physical compaction request completes when the scan has finished and the freed bytes are
 * credited to the quota. It fails with TIMEOUT if the quorum is lost in the meantime.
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
    int64_t consent_ns;         /* the observer has refused, and is asked again then */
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
