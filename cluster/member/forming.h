/* Bootstraps a cluster from a list of initial members. No member makes a Raft promise until it and
 * every other member know each other's data folder.
 *
 * A hello in either direction carries the sender's generation, which the receiver persists before
 * it responds. So once an outgoing connection gets a response, each side has stored the other's
 * generation. When this is true for all initial members, none of their folders can be emptied
 * undetected, and this member may vote. It is then permanently formed, even if other members are
 * still waiting.
 */
#ifndef CLUSTER_FORMING_H
#define CLUSTER_FORMING_H

#include "cluster/membership/generations.h"
#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

struct first_members;
struct ticks;
struct wal_recovery;

struct forming {
    struct common *common;
    struct ticks *ticks;
    struct generations *generations; /* NULL: not kept, and each hello is accepted */

    struct raft_id_set met; /* in this run */
    int64_t say_ns;         /* then the missing members are listed */
    bool was_met_before;    /* a peer knows another data folder of this member */
};

extern const struct part_ops forming_part;

/* Returns true while the first members have not all met. */
bool forming_is_on(const struct forming *forming);
/* Checks a --cluster that names this member, but is not the list that the cluster was created with.
 * It has no effect, but reveals the data folder of another cluster. It need not be exact, because
 * members may have come and gone while this one was stopped. Errors:
 *   INVALID  it names other members, and none of them is known; or the cluster has not formed */
enum err_code forming_check_list(const struct forming *forming, const struct first_members *listed,
                                 const struct wal_recovery *log, struct err *err) MUST_USE;
/* Keeps or compares the generation in a hello; that of a member that joined later is in the
 * membership. Errors:
 *   EXISTS   another data folder than the one that is known: the text has the commands that help
 *   IO */
enum err_code forming_hello(struct forming *forming, raft_id from, uint64_t generation,
                            struct err *err) MUST_USE;
/* A peer refuses this member: a forming one that is taken for another data folder, or not known,
 * fails with EXISTS. */
void forming_refused(struct forming *forming, enum peer_refusal why, const char *text);
/* Forgets the generation of a removed member. */
void forming_forget(struct forming *forming, raft_id id);

#endif
