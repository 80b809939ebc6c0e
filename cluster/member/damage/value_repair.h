/* Fetches damaged values from peers, and sends values to peers.
 *
 *     REQUEST     rows
 *     RESPONSE    for each that the peer can read: row, size (4), value
 *
 * A value row has the same key and content on all members, and never changes. So any peer will do,
 * also one that lags or is damaged elsewhere. The backend stores a value only if it has the size
 * and checksum of the damaged one: late, repeated and wrong responses do no harm.
 *
 * One request is open at a time. Peers and values take turns until a repair succeeds, with growing
 * pauses.
 *
 * Loop thread only, except for the run functions of the jobs.
 */
#ifndef CLUSTER_VALUE_REPAIR_H
#define CLUSTER_VALUE_REPAIR_H

#include "cluster/member/damage/damage.h"
#include "cluster/member/storage/transfer.h"

#define VALUE_REPAIR_ROWS 256  /* in one request */
#define VALUE_REPAIR_WAITING 4 /* requests of peers */

struct value_repair {
    struct common *common;
    struct damage *damage;
    const struct transfer *transfer;

    /* The next request goes to the member at peer_turn, and begins with the damaged value at
     * value_turn. Both are taken modulo the length of their list. */
    size_t peer_turn, value_turn;
    unsigned failures;    /* requests in a row that have repaired nothing */
    bool is_open;         /* a request was sent, and its outcome is not known yet */
    int64_t next_ns;      /* when the next request is due; an open one has failed then */
    uint64_t discoveries; /* damage->discoveries at the last request */

    struct value_storing {
        struct worker_job job;
        bool in_flight;
        struct buf response;
        /* They point into response. The job keeps only those that it has repaired. */
        struct backend_op rows[VALUE_REPAIR_ROWS];
        size_t count;
    } storing;

    struct value_serving {
        struct worker_job job;
        bool in_flight;       /* the job serves requests[0] */
        bool reads_old_store; /* from the store that was too damaged to start from */
        struct value_peer_request {
            raft_id from;
            struct buf rows;
        } requests[VALUE_REPAIR_WAITING];
        size_t count;
        struct buf response;
    } serving;
};

extern const struct part_ops value_repair_part;

/* Returns true if a peer that knows these frames is reachable. */
bool value_repair_has_peer(const struct value_repair *repair);
/* Splits a response into rows, which borrow from it. Returns false if it is malformed. Pure. */
bool value_response_decode(struct bytes from, struct backend_op ret[VALUE_REPAIR_ROWS],
                           size_t *ret_count);

#endif
