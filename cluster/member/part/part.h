/* The form of a part of a member, and the turn that calls it.
 *
 * A member (struct node) is made of parts. Each part owns one struct, which holds
 *   - common: what all parts share (common.h),
 *   - pointers to the other parts that it calls, and callbacks into parts that it must not know,
 *   - its own state.
 * Its header has its contract and one `extern const struct part_ops x_part`. The table in
 * cluster/member/node_turn.c has one line for each part. The loops over that table are the only
 * callers of these functions.
 *
 * A turn calls one function of each part after the other, in the order of the table:
 *
 *     begin       once          time has passed, peers are read
 *     work        each round    requests -> entries -> log -> store
 *     answer      each round    after faults of log and store are known
 *     deliver     each round    callbacks of finished requests; from the last part to the first
 *     end         once          work that can wait for the end of the turn
 *
 * Another round follows while the last one did something.
 *
 * Invariants
 *   - A part writes its own fields only. It changes another part by that part's functions.
 *   - A failed member runs neither begin, work, answer nor end. fail, deliver and is_idle still
 *     run.
 *   - These functions return at once when the part has nothing to do.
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
    /* Returns the time of the next turn that is due although nothing happens (monotonic);
     * INT64_MAX: none. */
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

    /* Loads what the part derives from the store, which was replaced. fetched: the log goes on as
     * it is. An error ends the member. */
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
