/* Decides which side stops when a recovered member (the copy) meets members of its old cluster, and
 * notifies them.
 *
 * The notifier keeps connecting to each old member under the copy's old identity, until a member of
 * the new cluster has the same name or address. Its hello carries the recovery point:
 *
 *     copy                                     old member
 *     undecided   ── hello: query ──────────▶  changes nothing
 *                 ◀─ refusal: response ──────  has a leader? has newer saves?
 *     verdict in DATA/former
 *     old stops   ── hello: retirement ─────▶  retires, and reports its newer saves
 *     copy stops  exits, and never starts again
 *
 * Old members also connect on their own, if the copy has its old address. They are told to wait
 * until there is a verdict, which keeps a member that has just started from voting.
 *
 * The copy stops if it is unused (it has no newer saves and no other members), and the old cluster
 * works and has newer saves. It works if a member has a leader, or a majority of the voters
 * responds. In all other cases the old members stop: at the first contact if the copy is in use,
 * otherwise after they had MEETING_NS to respond.
 *
 * Invariants
 *   - Only the copy decides. Queries and responses change nothing, so they can be lost or
 *     repeated.
 *   - The verdict is durable before it takes effect, and never changes. So one side stops,
 *     whichever member restarts.
 *   - The copy checks its saves and fails in the same turn, so it never stops with an
 *     acknowledged save.
 *   - An old member checks its saves again when it stops. A save after its response is kept in
 *     its folder, and reported.
 *
 * If the copy's original still runs, the old members reject the copy as a clone and do not stop.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_RECOVERY_NOTIFIER_H
#define CLUSTER_RECOVERY_NOTIFIER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/member/rollback/former.h"
#include "cluster/member/rollback/lineage.h"

#define MEETING_NS (3 * NS_PER_S) /* several elections */

struct recovery_notifier {
    struct common *common;
    struct former *former; /* NULL: there was no recovery */

    struct peers *peers; /* NULL: nobody is called */
    bool is_closing;
    struct peers_witness door;
    uint8_t report[LINEAGE_REPORT_SIZE_MAX];
    int64_t met_ns;   /* first contact with an old member while undecided; 0: none */
    int64_t retry_ns; /* after a verdict could not be written */
    struct old_response {
        int64_t received_ns; /* 0: none */
        struct lineage_report report;
    } responses[RAFT_MEMBERS_MAX]; /* in the order of former->members */
};

extern const struct part_ops recovery_notifier_part;

/* Checks that this member may start. RETIRED: it is a copy that was stopped; the text says why. */
enum err_code recovery_notifier_check(const struct recovery_notifier *notifier,
                                      struct err *err) MUST_USE;
/* Begins to call the old members, if there was a recovery. net NULL: the member has no peers. */
void recovery_notifier_open(struct recovery_notifier *notifier, struct net *net);
/* Handles the hello of a member of another cluster: see peers_handler.former. */
enum peer_refusal recovery_notifier_hello(struct recovery_notifier *notifier, uint64_t cluster_id,
                                          struct bytes *ret_report);

#endif
