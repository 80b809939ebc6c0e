/* Probes all other members. Raft itself exchanges messages only with the leader.
 *
 * Twice a second, a member sends a probe to all others. If it has no leader, they respond with the
 * addresses at which they reach the other voters, because it cannot receive those addresses through
 * the log then. They also tell their leader where they reach that member.
 *
 * Every five seconds, it measures the round-trip time to each member, for monitoring.
 *
 * The prober logs one message when a member or the quorum is lost, and one when it returns. It
 * also warns when the number of voters grows beyond the advisable one.
 *
 * Probes are small, so they pass a network that loses only large packets. Connections then time out
 * and are made again, and a follower warns of that. It counts a new connection only if the same
 * leader goes on in the same term, which a leader that has restarted cannot.
 */
#ifndef CLUSTER_PROBER_H
#define CLUSTER_PROBER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

struct prober {
    struct common *common;

    int64_t began_ns, next_ns, next_ping_ns;
    struct raft_id_set presumed_members; /* peers by a hint only, until a store is installed */
    struct raft_id_set said_missing;
    int64_t said_lost_ns; /* since when there is no quorum, as the log says; 0: it does not */
    size_t voter_count;   /* of the previous membership */
    struct reconnects {   /* with the leader of one term, in either direction */
        raft_term term;
        raft_id leader;
        bool is_pending; /* a hello has arrived, and no message of the leader since */
        unsigned count;  /* of the present series */
        int64_t first_ns, last_ns;
    } reconnects;
    int64_t next_reconnects_warning_ns;
};

extern const struct part_ops prober_part;

/* Checks that members have the names of the operator's hints. INVALID: one has not. */
enum err_code prober_check_hints(const struct prober *prober, const struct membership_member *hints,
                                 size_t count, struct err *err) MUST_USE;
/* Passes such hints on to the peers. */
void prober_take_hints(struct prober *prober, const struct membership_member *hints, size_t count);
/* Takes the addresses in membership changes as hints. A member without a store cannot apply those
 * entries, and may need the addresses to fetch one. */
void prober_take_logged_hints(struct prober *prober, const struct entry *entries, size_t count);
/* Records a new connection from or to the member id. */
void prober_note_hello(struct prober *prober, raft_id id);
/* Records a message that leader has sent as the leader of the current term. */
void prober_note_leader(struct prober *prober, raft_id leader);

#endif
