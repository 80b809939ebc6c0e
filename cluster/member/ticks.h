/* Timing of the Raft core: its ticks, and an early pre-vote after the connection to the leader is
 * reset.
 *
 * The election timeout is the setting, and more where the cluster is slow (slowness.h):
 *
 *     follower             two round trips, in which TCP repeats a lost heartbeat
 *     candidate, voter     the delay of disks and links; twice the sum after each failed election
 *     saw a new term       that delay, so that losers and bystanders do not disturb the winner
 *     leader               that delay and half the setting, since it waits for both directions
 *
 * So only members that are in an election wait long, and a dead leader is noticed as soon as ever.
 *
 * A sole member that is the leader needs no ticks, and a member that is still forming gets none. A
 * leader whose loop stalled for longer than any election timeout steps down: either the others have
 * elected a new leader, or they were paused too, and an election renews the leases of all clients.
 */
#ifndef CLUSTER_TICKS_H
#define CLUSTER_TICKS_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

struct forming;
struct transport;

struct ticks {
    struct common *common;
    const struct forming *forming;
    struct transport *transport;

    int64_t next_ns;     /* of the next tick */
    int64_t campaign_ns; /* of a pre-vote; 0: none */
    int64_t ticked_ns;
    raft_term term;         /* at that tick, or of the last leader */
    unsigned elections;     /* that this member has voted in since it knew a leader */
    bool has_seen_election; /* since then, also without voting */
};

extern const struct part_ops ticks_part;

/* Begins to tick now. */
void ticks_start(struct ticks *ticks);
/* Lets the member campaign at at_ns, unless it then has a leader, or has voted for one. */
void ticks_campaign(struct ticks *ticks, int64_t at_ns);

#endif
