/* Disk space across the cluster: the reserve, the members that are low on space, and the alarm.
 * The reserve is a file that is deleted when the disk is full, so that the log and store can go on.
 *
 *     plenty      the reserve is allocated (home.h)
 *     low         free space fell below SPACE_LOW and has not yet reached SPACE_ENOUGH, or likewise
 *                 the free inodes, or the log or store ran out of space. The member notifies the
 *                 others immediately, and then once a second while the condition lasts.
 *     refused     a write ran out of space: the reserve is released, and the log and store retry
 *
 * While the leader or a majority of the voters is low, the leader proposes raising the alarm in the
 * store (store_alarm). All members then reject writes that need space, and still accept writes that
 * free it. If only one of several members is low, the others continue without it: it pauses when it
 * runs out of space, remains a member, and catches up later. A leader that is low therefore
 * transfers leadership if a majority has space. One that stays below SPACE_ENOUGH does so too,
 * which avoids the alarm. shortage.h decides whether history is deleted. Mounts refuse new data
 * SPACE_NOTICE_NS before the alarm, so that what they have accepted is still saved: a shell ignores
 * an error of close.
 *
 * The snapshotter measures free space once a second while entries are being applied or
 * space_is_watched returns true, and otherwise every five seconds. A mount also has it measured
 * when a file is written: a save that runs out of space can only fail in close.
 *
 * Loop thread only, except for the job's run function.
 */
#ifndef CLUSTER_SPACE_H
#define CLUSTER_SPACE_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"
#include "cluster/write/logwriter.h"
#include "cluster/write/propose.h"
#include "proto/base/limits.h"

struct shortage;
struct snapshotter;
struct transfer;

#define SPACE_PERIOD_NS (1 * NS_PER_S)    /* between two frames of a low member */
#define SPACE_MEMORY_NS (5 * NS_PER_S)    /* how long a peer's frame stays valid */
#define SPACE_NOTICE_NS (250 * NS_PER_MS) /* a few times KV_STATUS_AGE_MS, and a save */
#define SPACE_ENOUGH (2 * (uint64_t)SPACE_LOW)
/* Free inodes below which a disk is low, until it has twice as many. A merge of tables and the
 * opening of a store need fewer than half of them. */
#define SPACE_INODES_LOW 32
#define SPACE_NO_INODES "almost no free inodes: delete files of other programs (see \"df -i\")"
/* The time between two early hand-overs, which are those of a leader that has less than
 * SPACE_ENOUGH but is not low yet. A leader accepts no entries while it tries one. */
#define SPACE_EARLY_PERIOD_NS (60 * NS_PER_S)
/* The reserve is allocated when this much is free. It takes SPACE_LOW, which leaves
 * SPACE_ENOUGH. */
#define SPACE_PLENTY (3 * (uint64_t)SPACE_LOW)

struct space {
    struct common *common;
    struct snapshotter *snapshotter; /* measures */
    struct logwriter *writer;
    const struct applier *applier;
    struct proposer *proposer;
    const struct transfer *transfer;
    const struct shortage *shortage;

    bool is_low, said_low;          /* now; in the last frame to the others */
    bool lacks_bytes, lacks_inodes; /* why it is low */
    /* When an early hand-over is tried next; 0 unless this member leads and is short of space. */
    int64_t early_ns;
    size_t backup_count;  /* open ones, which keep deleted data; backups.c counts them */
    bool is_quota_full;   /* as last logged */
    int64_t said_ns;      /* when the last frame was sent */
    int64_t hand_over_ns; /* no hand-over is tried before this time */
    struct space_word {
        raft_id id;
        int64_t heard_ns;
    } low[RAFT_MEMBERS_MAX]; /* the other members that are low */
    size_t low_count;
    bool wanted_alarm;       /* in the last turn, as the leader */
    int64_t raise_ns;        /* the alarm is delayed until then, for the mounts; 0: no delay */
    raft_term proposed_term; /* in which this member last proposed to change the alarm */
    bool proposed;           /* true if that was to raise it */

    struct worker_job job;           /* makes the reserve, or gives it back */
    bool in_flight, gives_back;      /* the job runs; it releases the reserve */
    bool is_reserved, is_given_back; /* both false: an earlier run may have left a reserve */
    enum err_code code;
};

extern const struct part_ops space_part;

/* Returns true if the member applies nothing, not even deletions, until space is freed. */
static inline bool space_is_stalled(const struct space *space)
{
    return logwriter_is_stuck(space->writer) || space->applier->no_space;
}
/* Returns true if log or store was refused room and waits for it. */
static inline bool space_was_refused(const struct space *space)
{
    return space->writer->no_space || space_is_stalled(space);
}
/* Returns true if this member is low, or has less than SPACE_ENOUGH. */
bool space_is_short(const struct space *space);
/* Returns true if the disk is to be measured often although nothing is applied. */
bool space_is_watched(const struct space *space);
/* Measures the disk on the loop thread. Returns true if this member is low. */
bool space_measure_now(struct space *space);
/* Returns true if the member id, this one or another, is low. */
bool space_is_low(const struct space *space, raft_id id);
/* Returns true if the member id is known to be low for lack of inodes. */
bool space_lacks_inodes(const struct space *space, raft_id id);
/* Returns true if the alarm is raised for the disks, or soon will be. */
bool space_expects_alarm(const struct space *space);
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
    bool is_founder; /* a first member of a cluster that is newer than the first release */

    struct space_disk {
        raft_id id;
        uint64_t size;
    } disks[RAFT_MEMBERS_MAX];  /* by the member's place in the membership */
    int64_t tell_ns, decide_ns; /* when the size is next sent; when the leader next decides */
};

extern const struct part_ops space_quota_part;

/* Returns the default quota if the smallest disk has smallest bytes. If that is below present, the
 * current default, it falls no further than to twice the live bytes. */
uint64_t space_quota_for(uint64_t smallest, uint64_t present, uint64_t live);

#endif
