/* Decides when messages may leave on new connections. A round begins with the first of them, and is
 * passed if
 *   - each voter has answered a new hello, or a try to connect has failed, and those that answered
 *     are a majority; or
 *   - a peer answers a question that went over an old connection: no connection survives a
 *     rollback.
 * Old connections serve meanwhile, so a leader does not pause for a follower that comes back. */
#include "cluster/member/rollback/witness_internal.h"

/* A process at another address may be a clone. Its original connects to the same peers within this
 * time. */
#define MOVED_WAIT_NS (PEER_BACKOFF_MAX_MS * NS_PER_MS * 2)
#define HEARD_PATIENCE_FACTOR 3
#define SAY_NS (3 * NS_PER_S)

struct tally {
    struct raft_id_set confirmed;
    raft_id awaited;   /* RAFT_NOBODY: all were tried */
    bool knows_voters; /* no peer knows other ones */
};

void gate_connected(struct witness *witness)
{
    struct witness_round *round = &witness->round;
    int64_t now = common_now(witness->common);
    if (!round->number || round->lacks_majority)
        *round =
            (struct witness_round){.number = rand_u64(&witness->common->rand) | 1, .began_ns = now};
    round->connected_ns = now;
}

/* Returns true if a peer should have answered over the old connection. The question and the answer
 * may be in the queue of a slow link. A peer that is heard gets more time, because it would take
 * the end of its leader's connection for the leader's death. */
static bool is_overdue(const struct witness *witness, const struct peer_status *peer, int64_t now)
{
    const struct peer_link *link = &peer->link;
    int64_t patience_ns = witness->common->election_ns + 2 * link->round_trip_ns;
    int64_t limit_ns = now - patience_ns;
    if (peer->last_contact_ns >= limit_ns)
        patience_ns *= HEARD_PATIENCE_FACTOR;
    return now - witness->round.began_ns > patience_ns && link->sending_ns < limit_ns &&
           link->receiving_ns[PEER_RAFT] < limit_ns;
}

/* Counts a voter as confirming if its connection is new, or if it sends no reports. Otherwise
 * queries it over its old connection, or connects to it, and notes whether it is still awaited. */
static void poll_voter(struct witness *witness, const struct peer_status *peer, int64_t now,
                       struct tally *tally)
{
    struct common *common = witness->common;
    const struct witness_round *round = &witness->round;
    const struct witness_peer *known = witness_find(witness, peer->id);
    if (peer->connected && (peer->is_held || !known || !known->outgoing_start)) {
        (void)!raft_id_set_add(&tally->confirmed, peer->id);
        return;
    }
    if (!round->is_asked && peer->connected)
        witness_ask(witness, peer->id, round->number);
    else if (!round->is_asked)
        peers_try_now(common->peers, peer->id);
    else if (peer->connected && is_overdue(witness, peer, now))
        peers_reconnect(common->peers, peer->id);
    if (peer->connected || peer->tried_ns < round->began_ns || peer->refusal == PEER_REFUSED_DOUBT)
        tally->awaited = peer->id;
}

static void poll_all(struct witness *witness, int64_t now, struct tally *ret)
{
    const struct common *common = witness->common;
    *ret = (struct tally){.knows_voters = true};
    (void)!raft_id_set_add(&ret->confirmed, common->identity.member_id);
    for (size_t i = 0; i < peers_count(common->peers); i++) {
        struct peer_status peer;
        peers_status(common->peers, i, &peer);
        const struct witness_peer *known = witness_find(witness, peer.id);
        if (peer.connected && known && known->report.voters != witness->voters)
            ret->knows_voters = false;
        if (peer.address[0] && membership_is_voter(&common->membership, peer.id))
            poll_voter(witness, &peer, now, ret);
    }
    witness->round.is_asked = true;
}

/* Returns true if enough voters have confirmed. A member that was away may know a majority that is
 * gone, and learns the new one only by answering. A learner counts in none. */
static bool has_majority(const struct common *common, const struct tally *tally)
{
    const struct raft_id_set *voters = &common->membership.configuration.voters;
    size_t count = 0;
    for (size_t i = 0; i < voters->count; i++)
        count += raft_id_set_contains(&tally->confirmed, voters->ids[i]);
    return count > voters->count / 2 || !tally->knows_voters ||
           !raft_id_set_contains(voters, common->identity.member_id);
}

static void say_waiting(struct common *common, raft_id awaited)
{
    struct peer_status peer;
    if (awaited == RAFT_NOBODY)
        common_notice(common, KV_NOTICE_WAITING,
                      "this member does not vote until a majority has confirmed that its disk was "
                      "not rolled back");
    else if (peers_find(common->peers, awaited, &peer) && peer.refusal == PEER_REFUSED_DOUBT)
        common_notice(common, KV_NOTICE_WAITING,
                      "this member does not vote while a copy of it is connected, or while a "
                      "recovered member decides which cluster stops");
}

bool gate_is_passed(struct witness *witness, int64_t now)
{
    struct witness_round *round = &witness->round;
    struct tally tally;
    if (round->is_answered || MUTANT(CONFIRMED_BY_ONE))
        return true;
    poll_all(witness, now, &tally);
    round->lacks_majority = tally.awaited == RAFT_NOBODY && !has_majority(witness->common, &tally);
    if (tally.awaited == RAFT_NOBODY && !round->lacks_majority)
        return witness->is_confirmed || witness->is_at_home ||
               now - round->connected_ns >= MOVED_WAIT_NS;
    if (now - round->began_ns > SAY_NS)
        say_waiting(witness->common, tally.awaited);
    return false;
}
