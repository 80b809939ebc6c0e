/* Chooses between a cluster and its restored copies, for a publisher or a host without a copy. All
 * of them prove the same fleet key and know the earlier invitations.
 *
 * A cluster's rank is 1, plus the restores and recoveries since its last "host adopt", or since it
 * has issued the caller's invitation, if that is later. A hello names the highest rank that the
 * caller accepts, and a member of a higher rank ends the call with CLUSTER_CHOICE_DECLINED before
 * it changes anything.
 *
 * The caller begins with rank 1. It accepts the next rank only after a round of all addresses in
 * which a member has declined and no other member was reached, and never after one has served it.
 *
 * After "host adopt", the copy and the members of the original that still run all have rank 1. As
 * for a host (feed.h), the latest adoption decides. A publisher has no stored time, so it surveys
 * all addresses first. Its hello then names the latest time, and a member that knows only an
 * earlier one ends the call with CLUSTER_CHOICE_REPLACED.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_CLUSTER_CHOICE_H
#define CLUSTER_FLEET_CLUSTER_CHOICE_H

#include "proto/kv.h"

#define CLUSTER_CHOICE_DECLINED GRPC_OUT_OF_RANGE
#define CLUSTER_CHOICE_DECLINED_TEXT                                                               \
    "this is a restored or recovered cluster; if it replaces the original, run \"concordfs host "  \
    "adopt\" on it"
#define CLUSTER_CHOICE_REPLACED GRPC_FAILED_PRECONDITION
#define CLUSTER_CHOICE_REPLACED_TEXT                                                               \
    "\"concordfs host adopt\" has replaced this cluster by another one; stop this member"
#define CLUSTER_CHOICE_WARNING "the original cluster is unreachable: " CLUSTER_CHOICE_DECLINED_TEXT

/* Returns the rank of a cluster at revision, whose rank was 1 at the revision since. Each restore
 * or recovery skips RESTORE_REVISION_GAP revisions, so the distance between the two, divided by
 * that gap, is the number of restores. */
uint64_t cluster_rank(kv_rev since, kv_rev revision);
/* Returns true if read, the successful read of an invitation's record, shows that the cluster has
 * at most rank_max for its holder. */
bool cluster_is_issuer(const struct kv_request *read, uint64_t rank_max);

enum cluster_attempt {
    CLUSTER_UNREACHED, /* nothing has proved the fleet key, or its cluster was replaced */
    CLUSTER_REACHED,   /* a member has proved it, and has not declined */
    CLUSTER_DECLINED,
};

/* Zeroed memory accepts only rank 1. */
struct cluster_choice {
    uint64_t restores; /* how many restores the caller accepts in a cluster: the rank minus 1 */
    bool is_final;     /* set by the caller when a member serves it */
    bool is_held_back; /* in the last round, a member has declined and another one was reached */
    struct cluster_round {
        size_t attempts, reached, declined;
        size_t declined_address;
    } round;
};

static inline uint64_t cluster_choice_rank_max(const struct cluster_choice *choice)
{
    return choice->restores + 1;
}

/* Notes a failed attempt at the index *address. Returns true if the next rank is accepted from now
 * on, and then sets *address to that of a member that has declined. */
bool cluster_choice_note(struct cluster_choice *choice, enum cluster_attempt attempt,
                         size_t address_count, size_t *address);
/* Adds the remedy to the caller's failure, if a member of the original keeps it from a copy. */
void cluster_choice_explain(const struct cluster_choice *choice, struct err *failure);

#endif
