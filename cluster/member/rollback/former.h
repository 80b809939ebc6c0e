/* The record of the previous cluster, which "concordfs recover" replaced.
 *
 *   DATA/former   text: "successor CLUSTER MEMBER GENERATION", "self MEMBER GENERATION",
 *                 "encryption N", one line "cluster ID" per replaced cluster, most recent first,
 *                 and "member ID KEY ADDRESS NAME" for each member of the most recent one,
 *                 with "voter ID" for its voters, "point REVISION TIME" and "verdict N MEMBER"
 *
 * Numbers are hexadecimal. The "successor" is the identity that the folder has after the recovery,
 * and "self" is the one that it had before. The "copy" is the recovered member.
 *
 * The file is written before a recovery changes anything else. The recovery is complete when
 * DATA/identity names the successor.
 */
#ifndef CLUSTER_FORMER_H
#define CLUSTER_FORMER_H

#include "cluster/platform/datadir.h"
#include "cluster/member/rollback/lineage.h"
#include "cluster/peer/peer.h"

#define FORMER_CLUSTERS_MAX 16 /* recoveries of one folder that are remembered */

/* Which side stops when the recovered member meets its old cluster (recovery_notifier.h). */
enum former_verdict {
    FORMER_OLD_STOPS, /* also in files of version 0.2, which have no verdict */
    FORMER_UNDECIDED,
    FORMER_COPY_STOPS,           /* the old cluster has newer saves */
    FORMER_COPY_STOPS_UNCHECKED, /* its members are too old to tell */
    FORMER_VERDICT_COUNT
};

struct former {
    const struct datadir *folder; /* borrowed */
    struct identity successor;    /* without a name */
    uint64_t cluster_ids[FORMER_CLUSTERS_MAX];
    size_t cluster_count; /* 0: there was no recovery */
    raft_id self;         /* this field and the following ones describe cluster_ids[0] */
    uint64_t generation;
    enum encryption encryption;
    struct membership_member members[RAFT_MEMBERS_MAX]; /* those with an address */
    size_t count;
    struct raft_id_set voters;
    struct recovery_point point; /* the last state that both sides share */
    enum former_verdict verdict;
    raft_id verdict_by; /* the old member whose response stopped the copy */
};

/* Reads DATA/former; without one there was no recovery. Errors: CORRUPT, IO. */
enum err_code former_read(const struct datadir *folder, struct former *ret,
                          struct err *err) MUST_USE;
/* Writes it durably. Errors: IO, NO_SPACE. */
enum err_code former_write(const struct former *former, struct err *err) MUST_USE;
/* Adds the cluster of identity as the last replaced one. */
void former_add(struct former *former, const struct identity *identity,
                const struct membership *membership);
static inline bool former_is_unfinished(const struct former *former, const struct datadir *folder)
{
    return former->cluster_count && former->successor.cluster_id != folder->identity.cluster_id;
}
static inline bool former_stops_copy(const struct former *former)
{
    return former->verdict == FORMER_COPY_STOPS || former->verdict == FORMER_COPY_STOPS_UNCHECKED;
}
/* Returns a new set of peers that connects to the old members under this member's old identity,
 * only to exchange hellos with them. witness may be NULL. */
struct peers *former_call(const struct former *former, struct net *net, struct clock *clock,
                          struct peers_witness *witness);

#endif
