/* Linearizable reads on this member (ReadIndex). Each read waits until the local state is at least
 * as new as every earlier response.
 *
 *     waiting --round begins--> asking --confirmed--> confirmed --applied >= index--> served
 *
 * One round is in flight at a time; requests that arrive during it wait for the next (etcd
 * server/etcdserver/read). A sole member that is the leader needs no round. Serializable reads are
 * served immediately, once the start is done (startup.h), and so are reads that a read lease covers
 * (read_lease.h).
 *
 * A leader forgets its rounds when its term ends. So a round of an earlier term is repeated, with a
 * new id, as soon as a leader is known. One that is lost in any other way is repeated by a timer.
 *
 * A long read never blocks short ones. The cost of a read is known only afterwards, so it is tried
 * in up to three stages, and restarts in the next stage when it exceeds the step limit:
 *
 *     loop        READ_LOOP_STEPS     skipped if many rows are requested; ranges and lists also
 *                                     skip it for one second after a slow read
 *     a worker    READ_SHORT_STEPS    the lane has two threads
 *     a worker    no limit            one at a time, in the order in which they were found to be
 *                                     long; the other thread stays free for short reads
 *
 * A read that meets damage waits while a repair from the peers makes progress, and is served again.
 *
 * Results are queued on the proposer's list, so no callback runs inside reads_submit.
 */
#ifndef CLUSTER_READS_H
#define CLUSTER_READS_H

#include "cluster/member/kv/leases.h"
#include "cluster/member/kv/read_advice.h"
#include "cluster/member/kv/read_grants.h"
#include "cluster/member/kv/startup.h"
#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"

struct reads {
    struct common *common;
    struct proposer *proposer;     /* answers */
    const struct leases *leases;   /* the time that is left */
    const struct applier *applier; /* what observers were told of */
    struct read_grants *grants;    /* decides on the requests of a leader itself */
    struct startup *startup;

    struct list starting;    /* serializable reads that wait for the start */
    struct list waiting;     /* kv_requests for the next round */
    struct list asking;      /* those of the round in flight */
    struct list confirmed;   /* wait for applied >= index */
    struct list early;       /* to be served again: observers were not told of that revision */
    struct list damaged;     /* have met damage, and wait for its repair */
    uint64_t repairs;        /* common->repair.count when they were served */
    struct blob *context;    /* of the round in flight; NULL: none */
    uint64_t context_count;  /* ids are never used again */
    raft_index index;        /* of confirmed */
    raft_term current_term;  /* the term that current_from belongs to */
    raft_index current_from; /* a leader that is alone is current once this is applied */
    raft_term asked_term;    /* in which the round in flight began */
    int64_t asked_ns;
    int64_t round_ns; /* the last round under this leader took so long, or longer */
    struct read_lease lease;
    struct read_advice advice;
    int64_t slow_until_ns; /* long reads go to a worker until then */
    size_t jobs;           /* reads on a worker */
    struct list lengthy; /* wait until no other long read runs, and for applied >= lengthy_index */
    raft_index lengthy_index;
    bool has_lengthy; /* one of jobs */
    /* Bytes of the results of short reads that their callers have not received yet; any thread. */
    atomic_size_t pending_bytes;
    size_t ended_bytes; /* the part that has reached the loop since the last turn */
};

extern const struct part_ops reads_part;

void reads_init(struct reads *reads);
/* Takes a request that is no proposal: serves it or lets it wait. */
void reads_submit(struct reads *reads, struct kv_request *request);
/* Implements kv_is_current. Like a read, it renews the lease. */
bool reads_may_reuse(struct reads *reads, kv_rev revision, bool allows_read_lease);
/* Ends a waiting read with CANCELED; one that a worker is serving ends by itself, soon. Returns
 * false if the request is no read. */
bool reads_cancel(struct reads *reads, struct kv_request *request);
/* Takes a read state of the core; passes over those of other parts. */
void reads_state(struct reads *reads, const struct raft_read_state *state);
/* Ends with TIMEOUT what is past its deadline, unless it is being read or waits for other reads
 * alone. Returns the next deadline; INT64_MAX: none. */
int64_t reads_expire(struct reads *reads, int64_t now_ns);
/* Returns true if no read is waiting or being served. */
bool reads_are_idle(const struct reads *reads);

#endif
