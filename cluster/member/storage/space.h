/* Room on the disks of all members: the reserve, the members that are low, and the alarm (design 7,
 * "disk full").
 *
 *     plenty      the reserve is made (home.h)
 *     low         below SPACE_LOW, until twice that is free; or log or store was refused room. The
 *                 member tells the others at once, and once a second while it lasts.
 *     refused     the reserve is given back, and log and store try again
 *
 * While the leader is low, or a majority of the voters is, the leader proposes to raise the alarm
 * in the store (store_alarm): writes that need room are refused everywhere, those that free it go
 * on. A single low member of several is left behind by the others: it stops when it is refused,
 * stays, and catches up. So a low leader hands over if a majority has room.
 *
 * The snapshotter measures, once a second while anything is applied or space_is_watched.
 *
 * Loop thread, except the run of the job.
 */
#ifndef CLUSTER_SPACE_H
#define CLUSTER_SPACE_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"
#include "cluster/write/logwriter.h"
#include "cluster/write/propose.h"
#include "proto/base/limits.h"

struct snapshotter;
struct transfer;

#define SPACE_PERIOD_NS (1 * NS_PER_S) /* between two frames of a low member */
#define SPACE_MEMORY_NS (5 * NS_PER_S) /* a frame counts so long */
/* then the reserve is made, which leaves twice the mark */
#define SPACE_PLENTY (3 * (uint64_t)SPACE_LOW)

struct space {
    struct common *common;
    struct snapshotter *snapshotter; /* measures */
    struct logwriter *writer;
    const struct applier *applier;
    struct proposer *proposer;
    const struct transfer *transfer;

    bool is_low, said_low;
    int64_t said_ns;
    int64_t hand_over_ns; /* not tried again before */
    struct space_word {
        raft_id id;
        int64_t heard_ns;
    } low[RAFT_MEMBERS_MAX]; /* the other members that are low */
    size_t low_count;
    raft_term proposed_term; /* in which this member, leading, proposed the alarm last, */
    bool proposed;           /* raised, or cleared */

    struct worker_job job;           /* makes the reserve, or gives it back */
    bool in_flight, gives_back;      /* the latter is the job's */
    bool is_reserved, is_given_back; /* neither: an earlier run's may be there */
    enum err_code code;
};

extern const struct part_ops space_part;

/* Returns true if log or store was refused room and waits for it. */
static inline bool space_was_refused(const struct space *space)
{
    return space->writer->no_space || logwriter_is_stuck(space->writer) || space->applier->no_space;
}
/* Returns true if history is to be deleted for the disks: the alarm is raised, or this member's
 * disk is near it. */
bool space_lacks_room(const struct space *space);
/* Returns true if the disk is to be measured although nothing is applied. */
bool space_is_watched(const struct space *space);
/* Returns true if the member id, this one or another, is low. */
bool space_is_low(const struct space *space, raft_id id);
/* Refuses a write while the alarm is raised, and says whose disk it is. Returns NO_SPACE. */
enum err_code space_refuse(const struct space *space, struct err *err);

/* ---- space_quota.c: the default of the quota ----
 *
 * Members tell the size of their disks. A leader that knows them all proposes a tenth of the
 * smallest, in whole GiB and at least QUOTA_DEFAULT. Only a founder of the cluster begins that, so
 * a cluster of the first release keeps its quota. */
struct space_quota {
    struct common *common;
    const struct snapshotter *snapshotter;
    struct proposer *proposer;
    bool is_founder;

    struct space_disk {
        raft_id id;
        uint64_t size;
    } disks[RAFT_MEMBERS_MAX];  /* by the member's place in the membership */
    int64_t tell_ns, decide_ns; /* not again before */
};

extern const struct part_ops space_quota_part;

/* Returns the default for that smallest disk. It falls from present no further than to twice the
 * live bytes. */
uint64_t space_quota_for(uint64_t smallest, uint64_t present, uint64_t live);

#endif
