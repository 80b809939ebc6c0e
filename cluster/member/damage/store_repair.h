/* Decides how a damaged store becomes whole again, and whether that is making progress.
 *
 *     damage                                     repair
 *     values                                     value_repair.h
 *     tables; values that no peer supplies       a store from a member that reports no damage
 *     the writer has met it, and is stalled      as above; after values, the store is reopened
 *
 * Without a repair in sight, a stalled batch is tried once more without its responses.
 *
 * The member serves from the damaged store while the new one arrives, and keeps its log and vote
 * (transfer.h). A leader hands over first. If no peer has an intact store, nothing is given up.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_STORE_REPAIR_H
#define CLUSTER_STORE_REPAIR_H

#include "cluster/member/damage/value_repair.h"
#include "cluster/member/storage/reopen.h"
#include "cluster/member/storage/transfer.h"

struct verifier;

struct store_repair {
    struct common *common;
    struct applier *applier;
    struct damage *damage;
    const struct value_repair *values;
    const struct verifier *verifier; /* knows which peers are damaged */
    struct transfer *transfer;
    struct reopen *reopen;

    bool is_active;      /* damage is known */
    int64_t began_ns;    /* since then */
    int64_t next_ns;     /* of the next look */
    int64_t request_ns;  /* of the next request for a store */
    unsigned requests;   /* since the last arrival began */
    unsigned failures;   /* arrivals that were not installed */
    unsigned hand_overs; /* tries */
    size_t source_turn;
    bool is_arriving;
    uint64_t arrived_bytes;    /* the most that an arrival has reached */
    uint64_t repairs, resumed; /* common->repair.count as last seen, and at the last reopening */
};

extern const struct part_ops store_repair_part;

/* Forgets the failures so far, and tries again at once. */
void store_repair_retry(struct store_repair *repair);

#endif
