/* The interface of a member's parts, and the loop iteration ("turn") that calls them.
 *
 * A member (struct node) consists of parts. Each part owns one struct, which holds
 *   - common: the state shared by all parts (common.h),
 *   - pointers to the parts that it calls, and callbacks into parts that it must not depend on,
 *   - its own state.
 * Its header contains its contract and one `extern const struct part_ops x_part`. The table in
 * cluster/member/node_turn.c has one row per part. Only the loops over that table call these
 * functions.
 *
 * An iteration runs the following phases. Each phase calls the parts in table order:
 *
 *     begin       once          handles elapsed time, reads from peers
 *     work        each round    requests -> entries -> log -> store
 *     answer      each round    after log and store faults are known
 *     deliver     each round    callbacks of finished requests; in reverse table order
 *     end         once          work that can wait until the end of the iteration
 *
 * Rounds repeat as long as the previous round made progress.
 *
 * Invariants
 *   - A part writes only its own fields. It modifies another part through that part's functions.
 *   - A failed member does not run begin, work, answer or end. fail, deliver and is_idle still run.
 *   - These functions return immediately when the part has nothing to do. To see whether periodic
 *     work is due, begin and end use common->phase_ns and do not read the clock.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_PART_H
#define CLUSTER_PART_H

#include "cluster/raft/raft.h"
#include "proto/base/bytes.h"

/* Every function is optional. `part` is the part's own struct. */
struct part_ops {
    /* The functions of a turn. Those that return a bool return true if another round, or another
     * turn at once, may find more to do. */
    void (*begin)(void *part);
    bool (*work)(void *part);
    bool (*answer)(void *part);
    bool (*deliver)(void *part);
    bool (*end)(void *part);
    /* Returns the monotonic time at which the part needs a turn even if no event arrives, or
     * INT64_MAX. */
    int64_t (*next_wake_ns)(const void *part);

    /* Begins a clean stop: refuses with CLOSING what has not been proposed. */
    void (*stop)(void *part);
    /* Ends all open requests with CLOSING, or with TIMEOUT if they may have had an effect. Runs in
     * each round of a member that failed or was removed. */
    void (*fail)(void *part);
    /* Returns true if no job is in flight and every callback was called: the member may be
     * freed. */
    bool (*is_idle)(const void *part);
    /* Returns true while a job or a batch of the part reads or writes the store: it must not be
     * replaced. */
    bool (*uses_store)(const void *part);

    /* Reloads what the part derives from the store, after the store was replaced. fetched is true
     * if the member had requested the store and keeps its log, and false for a Raft snapshot, after
     * which the log begins anew (storage/transfer.h). An error ends the member. */
    enum err_code (*on_installed)(void *part, bool fetched, struct err *err);
    /* Follows a new membership (common->membership). since: the index of the entry that changed it;
     * 0: a restart finds it again in any case. */
    void (*on_membership)(void *part, raft_index since);
    /* Takes a frame of a kind from frame_first to frame_last (peer.h, PEER_KIND_OWN). bytes: from
     * the network, unchecked, borrowed for the call. */
    void (*on_frame)(void *part, raft_id from, uint32_t kind, struct bytes bytes);
    uint32_t frame_first, frame_last;

    /* Frees what the part holds; also of a part that was never opened. No job is in flight. */
    void (*release)(void *part);
};

#endif
