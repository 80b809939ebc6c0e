/* Read leases (reads=lease): a member serves linearizable reads without a ReadIndex, because no
 * entry is committed without its acknowledgement. This file has the protocol and the holder's side.
 * read_grants.h is the leader's side, and cluster/member/lease_mark.h maintains the marks.
 *
 *     holder   t                            t + L
 *              |--------- lease --------------|
 *               \ ReadIndex    / index G
 *     leader     |------- the holder is required -------|
 *                g                                  g + 1.25 L
 *
 * Rules (L is READ_LEASE_NS)
 *   R1  Request. A member that is marked in its membership sets a flag in the context of a
 *       ReadIndex. It notes t before it sends, by a clock that also runs during a suspend. Only
 *       reads request and renew a lease, so an idle mount delays no write.
 *   R2  Grant. The leader makes the holder required for 1.25 L, and only then steps the request.
 *       It records the grant in the context, so a leader that does not know leases grants none.
 *   R3  Read. A read is served locally if the lease has not expired when the read arrives, and the
 *       store has applied both G and the last entry of the local log.
 *   R4  Commit. An entry needs a majority and every required member (raft_set_required).
 *   R5  Refusal. The leader grants nothing to a member that has left an entry unacknowledged for
 *       L / 4. If it is required at that time, it is excluded for 1 s, doubling up to a minute.
 *   R6  New leader. It requires every marked member for 1.25 L, including those that an unapplied
 *       entry of its log marks. If it cannot know the marks, it commits nothing for that time.
 *   R7  A lease is valid only under the membership that it was requested under.
 *
 * Why R3 finds an entry E that was committed before the read arrived
 *   - If E was committed before the grant, or in an earlier term, then E <= G.
 *   - If the granting leader committed E later, the holder has acknowledged it (R2, R4).
 *   - A later leader was elected after t, because a majority confirmed the ReadIndex. So R6 lasts
 *     beyond t + L. That leader knows the mark, unless it has applied a later change that removes
 *     the mark. Such a change is itself an entry E, and applying it ends the lease (R7).
 *
 * Assumption: no leader's clock runs 25 % faster than a holder's.
 *
 * Nothing is stored. A holder that restarts has no lease, and a leader that restarts is a new one.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_READ_LEASE_H
#define CLUSTER_READ_LEASE_H

#include "cluster/member/part/common.h"

/* Part of the protocol: all members must use the same value. */
#define READ_LEASE_NS (400 * NS_PER_MS)

/* ---- the context of a ReadIndex ---- */

#define READ_CONTEXT_ID_SIZE 16

/* The numbers are sent to peers. */
enum read_lease_flag { READ_LEASE_NONE, READ_LEASE_REQUESTED, READ_LEASE_GRANTED };

/* Returns a new context. id has READ_CONTEXT_ID_SIZE bytes. */
struct blob *read_context_new(const uint8_t *id, enum read_lease_flag flag);
/* Returns the flag of any context, which may be NULL or come from the network. */
enum read_lease_flag read_context_flag(const struct blob *context);
/* Returns true if response is the context request, with any flag. */
bool read_context_matches(const struct blob *request, const struct blob *response);

/* ---- the holder ---- */

/* Zeroed memory has no lease. */
struct read_lease {
    struct read_lease_term {
        int64_t until_ns;      /* clock_boot_ns */
        raft_index membership; /* the index of the only membership under which it is valid */
        raft_index index;      /* of the grant, G above; reads wait until it is applied */
    } held, requested;
    bool is_wanted; /* the next ReadIndex requests a lease */

    uint64_t reads, grants, refusals; /* since the start */
};

/* Returns true if a read that has arrived may be served from the store now, and counts it.
 * Sets is_wanted if there is no lease, or if half of it has passed. */
bool read_lease_admit(struct read_lease *lease, const struct common *common);
/* Returns true if the lease has not expired. */
bool read_lease_is_held(const struct read_lease *lease, const struct common *common);
/* Returns the flag for a ReadIndex that is about to be sent. An earlier request is void. */
enum read_lease_flag read_lease_request(struct read_lease *lease, const struct common *common);
/* Handles the response to the last ReadIndex. */
void read_lease_on_response(struct read_lease *lease, const struct common *common,
                            const struct raft_read_state *state);

#endif
