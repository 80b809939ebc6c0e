/* Decides when a member that has started may show its local state.
 *
 * After a crash the store is at its last checkpoint, with the keys, users and hosts of that time.
 * So all that uses the local state without a ReadIndex waits for STARTUP_DONE: serializable reads
 * (reads.h), watches (watches.h), and through these two the mount, the feeds, and the admission of
 * API calls (cluster/api/guard.h). Status and metrics do not wait.
 *
 * Invariants
 *   - The start is not done before the log is replayed up to its commit index. That includes
 *     every entry that was applied before a kill (startup_recover_commit), or more than
 *     COMMIT_FLUSH_NS and a flush before a loss of power (flow.c).
 *   - With a quorum, the start is done when the index of one ReadIndex is applied.
 *   - A member that cannot catch up gives that up after a while. As long as it knows a leader, it
 *     does so only if it has applied all the log that it started with.
 *   - STARTUP_DONE is final, because the applied index of a running member never falls
 *     (storage/reopen.h, storage/transfer.h).
 *
 * Loop thread only.
 */
#ifndef CLUSTER_STARTUP_H
#define CLUSTER_STARTUP_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"

struct transfer;

enum startup_state {
    STARTUP_REPLAYING,
    STARTUP_CATCHING_UP,
    STARTUP_BLOCKED, /* it may lack entries that it had applied, and makes no progress */
    STARTUP_DAMAGED, /* the same, because of damage for which no repair is in sight */
    STARTUP_DONE,
};

struct startup {
    struct common *common;
    const struct applier *applier;
    const struct transfer *transfer;

    enum startup_state state;
    raft_index committed; /* at the start */
    raft_index confirmed; /* by the first ReadIndex; 0: there was none */
    uint64_t progress;    /* changes when an entry is applied or a chunk of a store arrives */
    int64_t progress_ns;  /* when it changed last; 0: before the first turn */
    int64_t give_up_ns;
};

extern const struct part_ops startup_part;

/* Raises the commit index, durably and in recovery, to the last entry that the store had applied.
 * Call it before store_forget_logs deletes the evidence. Errors: IO, NO_SPACE. */
enum err_code startup_recover_commit(struct common *common, struct wal_recovery *recovery,
                                     struct err *err) MUST_USE;
/* Takes the result of a ReadIndex. */
void startup_confirm(struct startup *startup, raft_index index);
/* Returns why requests wait, for the status; NULL: the start is done. */
const char *startup_describe(const struct startup *startup);

static inline bool startup_is_done(const struct startup *startup)
{
    return startup->state == STARTUP_DONE;
}

/* Returns true if the start is not done, but is expected to end by itself. */
static inline bool startup_is_advancing(const struct startup *startup)
{
    return startup->state == STARTUP_REPLAYING || startup->state == STARTUP_CATCHING_UP;
}

static inline bool startup_wants_read_index(const struct startup *startup)
{
    return !startup_is_done(startup) && !startup->confirmed;
}

#endif
