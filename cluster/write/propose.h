/* Proposals: requests out, answers in, each exactly once.
 *
 * A member's writes belong to its session, a piece of replicated state that is opened through the log.
 * A request gets the session and the next number, is registered here BEFORE it is proposed, and its
 * payload is kept until it is answered; when leadership moves it is proposed again, and the store
 * answers a repeat with what it stored. So a save is done once, whatever fails over.
 *
 *     waiting --(session open, room)--> open --(its entry is applied)--> answered
 *        ^--(history was compacted)-- crowded <--(refused for want of room that history takes)--'
 *
 * Every write waits for all entries before it in the log. So large requests are deferred: only as many bytes of them are
 * open as the cluster has recently applied in about BULK_QUEUE_NS (cluster/peer/flight.h), and at least one request.
 *
 * Invariants
 *   - Numbers are given in order of submission, but small requests pass deferred ones; lowest_open <= every open number < next_number.
 *   - At most SESSION_OPEN_MAX are open; the rest waits, at most PROPOSE_WAITING_MAX of it.
 *   - A request is in exactly one of: deferred, waiting, the ring, crowded, answered list; its done runs once.
 * Loop thread only.
 */
#ifndef CLUSTER_PROPOSE_H
#define CLUSTER_PROPOSE_H

#include "cluster/peer/flight.h"
#include "cluster/raft/raft.h"
#include "cluster/write/pending.h"
#include "mvcc/store/store.h"
#include "proto/kv.h"
#include "proto/kv_pb.h"

#define PROPOSE_WAITING_MAX 16384       /* beyond it the caller hears BUSY at once */
#define PROPOSE_RING_SIZE 2048          /* above SESSION_OPEN_MAX, a power of two */
#define PROPOSE_BATCH_MAX 256           /* entries in one call of the core */
#define BULK_REQUEST_BYTES (32 * KIB)   /* a request with larger values is large */
#define BULK_BYTES_MIN (128ULL * KIB)   /* of large requests, that may always be open */
#define BULK_DISTANCE_NS (100 * NS_PER_MS)      /* of a round trip; as many more for each */
#define BULK_QUEUE_NS (150 * NS_PER_MS)

struct proposal {                       /* one open number */
    struct kv_request *request;         /* NULL: nobody waits any more */
    struct blob *payload;               /* NULL: the slot is free */
    bool is_bulk;
    bool repeated;                      /* was proposed more than once */
    bool refused;                       /* the core had no room for a repeat, which is owed */
    int64_t sent_ns;                    /* when it was last */
};

struct proposer {
    struct list waiting;                /* kv_requests, oldest first */
    struct list crowded;                /* kv_requests that wait for a compaction */
    struct list deferred;               /* large kv_requests, oldest first */
    size_t waiting_count, open_count, crowded_count, deferred_count;
    int64_t bulk_half_life_ns;          /* of bulk_flight; 0: nothing is deferred */
    uint64_t bulk_distance_bytes;       /* more may be open, up to twice the recent bytes, so that a long link does not stand idle */
    struct flight bulk_flight;
    uint64_t bulk_open_bytes, bulk_applied_bytes;       /* the latter: not yet noted in bulk_flight */
    int64_t bulk_applied_sent_ns;       /* when the last of those was proposed */
    struct proposal ring[PROPOSE_RING_SIZE];
    uint64_t session;                   /* 0: none yet */
    int64_t used_ns;                    /* when it was opened, or got its last request */
    uint64_t next_number, lowest_open;
    uint64_t nonce;                     /* of the opening under way; 0: none */
    int64_t opening_since_ns;
    kv_time last_stamp;
    unsigned level;                     /* whose rules new entries may use (proto/level.h) */
    uint64_t quota_base;                /* for new entries (mvcc/index/quota.h) */
    bool awaits_level;   /* it is about to rise to LEVEL_SERVED (cluster/member/upgrade.h) */
    const char *refusal; /* if set, requests are not proposed, and fail with this text */
    enum err_code refusal_code;                       /* and this code, */
    bool (*admits)(const struct kv_request *request); /* unless this returns true */
    bool refuses_at_once;                             /* else at their deadline, */
    int64_t refusal_since_ns;                         /* if they were submitted from then on */
    const char *host;                   /* the member's name, for notes (proto/author.h); NULL: none are written */
    struct list answered;               /* kv_requests whose done is to be called, in order */
    const struct pending *pending;      /* what need not be repeated; NULL: everything is */
    struct trace *trace;
};

void proposer_init(struct proposer *proposer, kv_time last_stamp, struct trace *trace);
/* Every request must have been answered. */
void proposer_release(struct proposer *proposer);

/* Whether a request is of a kind that is proposed. */
bool proposer_takes(const struct kv_request *request);
/* Takes a request of kind TXN, COMPACT, LEASE_GRANT (leased.id is the id it gets), LEASE_REVOKE or
 * LEASE_KEEP_ALIVE. Its answer may be in the answered list at once. */
void proposer_submit(struct proposer *proposer, struct kv_request *request);
/* Takes it out wherever it is and answers it with CANCELED. */
void proposer_cancel(struct proposer *proposer, struct kv_request *request);

/* Proposes what may be: opens a session first if there is none. wall_ns is this node's clock, for the
 * stamp when this member leads. OK also when nothing could be proposed (no leader, core busy): it is
 * tried again in the next turn. FAULT kinds from the core. */
enum err_code proposer_fill(struct proposer *proposer, struct raft *raft, int64_t now_ns,
                            kv_time wall_ns, uint64_t nonce) MUST_USE;
/* What is open and was sent before that time is proposed again; 0: everything, as after leadership has
 * moved. Not what stands in the leader's log, as far as is known here. What the core refuses is owed to the next
 * call; one that leads repeats nothing else: what its core took is on its way to its log. */
enum err_code proposer_repeat(struct proposer *proposer, struct raft *raft, int64_t now_ns,
                              int64_t before_ns, kv_time wall_ns) MUST_USE;
/* An entry with this stamp is in the log: later stamps are above it. */
static inline void proposer_note_stamp(struct proposer *proposer, kv_time stamp)
{
    if (stamp > proposer->last_stamp)
        proposer->last_stamp = stamp;
}
/* Fills in, as the leader, the stamp of the next entry, which is above every earlier one, and its time, where it has
 * one: wall_ns, or the stamp if that is at most CLOCK_TOLERANCE_MS ahead. So times grow while clocks are right. */
void proposer_stamp(struct proposer *proposer, struct blob *payload, kv_time wall_ns);

/* An entry of the member itself: of no session, and nobody waits for it. NO_LEADER, BUSY: nothing was
 * proposed. FAULT kinds. */
enum err_code proposer_propose_own(struct proposer *proposer, struct raft *raft,
                                   const struct entry_request *request, kv_time wall_ns) MUST_USE;
/* A copy of a payload that was proposed before, with a stamp of its own. Errors as proposer_propose_own. */
enum err_code proposer_propose_again(struct proposer *proposer, struct raft *raft,
                                     const struct blob *payload, kv_time wall_ns) MUST_USE;

/* Whether somebody here waits for what this entry did: it decides if the full answer is built. */
bool proposer_wants(const struct proposer *proposer, const struct entry *entry);
/* Whether that somebody is the observer's owner, and no guest. */
bool proposer_is_own(const struct proposer *proposer, const struct entry *entry);
/* An entry was applied. Moves the answer (arena included) to whoever waits. */
void proposer_answer(struct proposer *proposer, struct store_result *result);

/* Proposes the crowded requests once more, as new ones: nothing of them was done. */
void proposer_retry_crowded(struct proposer *proposer);

/* Returns how many bytes of large requests may be open; 0: there is no limit. */
uint64_t proposer_bulk_bytes(const struct proposer *proposer, int64_t now_ns);

/* Answers, with the code, whatever has been waiting beyond its deadline (deadline.h): RETRY kinds for what was
 * never proposed, TIMEOUT for what was. Returns the next deadline, or INT64_MAX. */
int64_t proposer_expire(struct proposer *proposer, int64_t now_ns, int64_t progress_ns, bool has_leader);
/* Somebody has not been answered. What was proposed and is past its deadline is open, and nobody waits. */
bool proposer_is_waited_for(const struct proposer *proposer);
/* The member stops: answers what was never proposed. */
void proposer_refuse_waiting(struct proposer *proposer, enum err_code code);
/* The member failed: answers everything. */
void proposer_fail(struct proposer *proposer, enum err_code code);

/* Puts a request on the answered list. */
void proposer_done(struct proposer *proposer, struct kv_request *request, enum err_code code);

/* Requests whose answer still needs work of this member. */
static inline size_t proposer_busy(const struct proposer *proposer)
{
    return proposer->waiting_count + proposer->open_count + proposer->crowded_count + proposer->deferred_count;
}

#endif
