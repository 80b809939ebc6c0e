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
#include "cluster/member/kv/read_grants.h"
#include "cluster/member/kv/startup.h"
#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"

/* ---- advice on slow reads ---- */

/* Names reads=lease in the status and in the log when the reads of a strict mount are slow because
 * of distance.
 *
 * Many rounds in a row must be slow, so an election or a stalled process does not count. The link
 * must also be long without its queues, so a slow disk or a saturated link does not count either.
 * The status keeps the notice until a round is fast, or for NOTICE_NS after the last read. The log
 * gets one line in the life of the process.
 *
 * Loop thread only.
 */

#define READ_ADVICE_FAR_NS (10 * NS_PER_MS)
#define READ_ADVICE_ROUNDS 20

/* Zeroed memory has seen no round. */
struct read_advice {
    unsigned slow_rounds; /* in a row, up to READ_ADVICE_ROUNDS */
    bool is_logged;
};

/* Notes a ReadIndex of a strict mount, which has taken round_ns. */
void read_advice_on_round(struct read_advice *advice, struct common *common, int64_t round_ns);

/* ---- reads ---- */

struct reads {
    struct common *common;
    struct proposer *proposer;     /* queues the results */
    const struct leases *leases;   /* for the remaining time of etcd's leases */
    const struct applier *applier; /* knows which changes the observers have received */
    struct read_grants *grants;    /* decides on the leader's own requests for a read lease */
    struct startup *startup;

    struct list starting;  /* serializable reads that wait for the start */
    struct list waiting;   /* kv_requests for the next round */
    struct list asking;    /* those of the round in flight */
    struct list confirmed; /* wait for applied >= index */
    /* Reads that saw a revision before the observers, such as the mount, were notified of it. They
     * are served again afterwards, so that no result is ahead of the kernel's caches. */
    struct list early;
    struct list damaged;     /* have met damage, and wait for its repair */
    uint64_t repairs;        /* common->repair.count when they were served */
    struct blob *context;    /* of the round in flight; NULL: none */
    uint64_t context_count;  /* ids are never used again */
    raft_index index;        /* confirmed reads wait until this is applied */
    raft_term current_term;  /* the term that current_from belongs to */
    raft_index current_from; /* a leader that is alone is current once this is applied */
    raft_term asked_term;    /* in which the round in flight began */
    int64_t asked_ns;
    /* The last round under this leader took at least so long. It extends the wait before a round is
     * repeated. */
    int64_t round_ns;
    struct read_lease lease;
    struct read_advice advice; /* suggests reads=lease if the rounds are slow */
    int64_t slow_until_ns;     /* long reads go to a worker until then */
    size_t jobs;               /* reads on a worker */
    struct list lengthy; /* wait until no other long read runs, and for applied >= lengthy_index */
    raft_index lengthy_index;
    bool has_lengthy; /* one of the jobs is a long read */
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
/* Handles the core's response to a ReadIndex. Ignores those that other parts have requested. */
void reads_state(struct reads *reads, const struct raft_read_state *state);
/* Ends the reads that are past their deadline with TIMEOUT, except those that are being served or
 * only wait for other reads. Returns the next deadline, or INT64_MAX if there is none. */
int64_t reads_expire(struct reads *reads, int64_t now_ns);

#endif
