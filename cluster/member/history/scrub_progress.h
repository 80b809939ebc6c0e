/* Tracks how far each member is with the newest scrub, for the status.
 *
 * A member is pending until it has completed the scrub. It sends a report to all others when its
 * phase changes, and each second while it is pending. Each second, it also requests a report from
 * the members that have not reported their completion. Reports are not stored, so after a restart
 * every other member counts as pending until it has responded.
 *
 * A member that receives the store of a pending member is pending too.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_SCRUB_PROGRESS_H
#define CLUSTER_SCRUB_PROGRESS_H

#include "cluster/member/history/scrubber.h"

struct scrub_report {
    raft_id member_id;
    raft_index index; /* the newest scrub that it has applied */
    enum kv_scrub_phase phase;
    unsigned percent;
};

struct scrub_progress {
    struct common *common;
    const struct scrubber *scrubber;
    const struct transfer *transfer;

    struct scrub_report sent;                      /* this member's last report */
    struct scrub_report reports[RAFT_MEMBERS_MAX]; /* of the others */
    size_t count;
    int64_t repeat_ns; /* when reports are sent again; 0: all members are done */
};

extern const struct part_ops scrub_progress_part;

/* Fills in the scrub fields of member, whose id is in the membership. */
void scrub_progress_get(const struct scrub_progress *progress, struct kv_member_status *member);

#endif
