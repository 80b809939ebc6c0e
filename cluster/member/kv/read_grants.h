/* The leader's side of read leases (read_lease.h has the protocol). It grants and refuses them, and
 * commits no entry without the members that may hold one. This is the only caller of
 * raft_set_required.
 *
 * Invariants
 *   - A member is required from before its ReadIndex is stepped until READ_GRANT_NS later, even if
 *     it is removed meanwhile.
 *   - A new leader's required members are set before it sends or writes anything.
 *   - A member that stops acknowledging delays commits for about READ_GRANT_NS + READ_LAG_MAX_NS.
 *   - Without marked members nothing is required, unless a new leader cannot know the marks.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_READ_GRANTS_H
#define CLUSTER_READ_GRANTS_H

#include "cluster/member/kv/read_lease.h"
#include "cluster/member/part/part.h"

#define READ_GRANT_NS (READ_LEASE_NS + READ_LEASE_NS / 4)
#define READ_LAG_MAX_NS (READ_LEASE_NS / 4)
#define READ_EXCLUSION_MIN_NS NS_PER_S
#define READ_EXCLUSION_MAX_NS (60 * NS_PER_S)

/* All times are of clock_boot_ns. */
struct read_grant {
    raft_id id;
    int64_t required_until_ns; /* 0: it is not required */
    raft_index awaited;        /* an entry that it has not acknowledged; 0: none */
    int64_t awaited_since_ns;
    int64_t excluded_until_ns, exclusion_ns; /* the end and the length of the last exclusion */
};

struct read_grants {
    struct common *common;

    raft_term term; /* in which this member leads; 0: it does not lead */
    size_t count;
    struct read_grant grants[RAFT_MEMBERS_MAX]; /* of members that are marked or required */
    /* A new leader that cannot know who may hold a lease commits nothing until then; or 0. */
    int64_t blocked_until_ns;
    uint64_t exclusions; /* since the start */
};

extern const struct part_ops read_grants_part;

/* If this member has become the leader, requires every member that may still hold a lease of an
 * earlier leader. Call it before each raft_ready. */
void read_grants_follow_role(struct read_grants *grants);
/* Decides on the context of a ReadIndex of the member from, which is stepped next. Returns a new
 * reference to the context to step: with READ_LEASE_GRANTED, or else the same one. */
struct blob *read_grants_decide(struct read_grants *grants, raft_id from, struct blob *context);

#endif
