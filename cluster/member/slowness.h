/* Measures the disks and links of the cluster, so that the member takes slowness for what it is.
 * It writes common->speed, and names slow disks and links in the log and in the status.
 *
 * A member that is slow reports this to its peers, also during a flush that has not ended. On a
 * fast cluster nothing is sent, and timeouts are as configured.
 *
 * Rules
 *   - Progress. Requests do not time out while slow work advances: a frame that has been on its
 *     way for long, a slow flush of a voter, or a long apply (cluster/write/deadline.h).
 *   - Delay. What the disks and links of the fastest majority add to a commit extends the time of
 *     an election (ticks.h), and the time after which a request is repeated. Elections soon forget a
 *     single flush that has hung: the disk is fast again, and nothing is saved while they wait.
 *   - Any flush can be slow. So the loop flushes by itself only on a member that the leader
 *     does not need for its majority.
 *   - A leader whose flush hangs while the others commit without it hands the leadership to
 *     the nearest of them. It waits longer if that one is far, since all saves would be slower.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_SLOWNESS_H
#define CLUSTER_SLOWNESS_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"
#include "cluster/write/logwriter.h"

/* What a peer has reported. */
struct slowness_report {
    raft_id id;
    int64_t received_ns;
    int64_t flush_ns; /* of the last flush, or of a longer one that has not ended */
    int64_t
        lasting_flush_ns; /* the same, but a single long flush counts only briefly after its end */
    int64_t named_flush_ns; /* 0: its disk does not count as slow */
    uint64_t rate;          /* of its link to this member, in bytes per second; 0: not slow */
};

/* A notice that names members. */
struct slowness_notice {
    struct raft_id_set named;
    int64_t changed_ns; /* since when other members would be named; 0: the same */
    int64_t logged_ns;
    bool is_logged; /* the log has its beginning, and lacks its end */
};

struct slowness {
    struct common *common;
    const struct logwriter *writer;
    const struct applier *applier;

    int64_t next_ns, next_report_ns, next_hand_over_ns;
    int64_t shared_progress_ns; /* of this member's disk and links */
    raft_index applied;         /* at the last measurement */
    bool was_applying;          /* likewise */
    size_t report_count;
    struct slowness_report reports[RAFT_MEMBERS_MAX];
    struct slowness_notice disks, links;
};

extern const struct part_ops slowness_part;

#endif
