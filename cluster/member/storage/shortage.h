/* Which disks of the cluster are short of space, and how much history must be deleted for them.
 *
 *     free bytes   0 ......... SPACE_LOW ......... SPACE_ENOUGH .........
 *                     low        tight, or still low (space.h)      fine
 *
 * A member that is not fine reports its disk to the others once a second.
 *
 * Deleted history is lost on all members. So within the first quota, there are two conditions:
 *   - A majority of the voters needs it. Otherwise the cluster continues without the short disks,
 *     and a leader with such a disk hands over. A voter that has been silent for
 *     SHORTAGE_ABSENT_NS no longer counts as one with space.
 *   - It helps so many voters that a majority has space afterwards. It helps a low member if that
 *     then has SPACE_ENOUGH, and a tight one if the history is larger than its free bytes above
 *     SPACE_LOW. It does not help a member with an obstacle (enum disk_obstacle).
 *
 * Loop thread only.
 */
#ifndef CLUSTER_SHORTAGE_H
#define CLUSTER_SHORTAGE_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "proto/base/limits.h"

struct space;

#define SHORTAGE_ABSENT_NS (60 * NS_PER_S) /* longer than a restart takes */
/* Deleting less history frees nothing, because the collector of the value files would not start. */
#define SHORTAGE_HISTORY_MIN ((uint64_t)MIB)
/* The size of a store varies by this much, whatever it contains. */
#define SHORTAGE_SLACK ((uint64_t)WRITE_BUFFER_SIZE)
#define SHORTAGE_HOPELESS UINT64_MAX

/* The numbers of this enum and the next are sent to other members. */
enum disk_state { DISK_FINE, DISK_TIGHT, DISK_LOW };
/* Why deleting history would not help. */
enum disk_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_INODES,  /* the disk lacks inodes */
    OBSTACLE_STALLED, /* the member applies nothing, so it cannot compact */
    OBSTACLE_READER,  /* a backup or a state transfer keeps the deleted data */
};

struct disk_report {
    enum disk_state state;
    enum disk_obstacle obstacle;
    uint64_t free;
};

struct shortage {
    struct common *common;
    const struct space *space;

    struct disk_report own;
    int64_t began_ns; /* the first turn */
    int64_t sent_ns;
    struct shortage_peer {
        raft_id id;
        int64_t heard_ns;
        struct disk_report report;
    } peers[RAFT_MEMBERS_MAX]; /* those that are not fine */
    size_t peer_count;
};

extern const struct part_ops shortage_part;

/* Returns what is known of the disk of member id, this one or another. */
struct disk_report shortage_get(const struct shortage *shortage, raft_id id);
/* Returns how many bytes of a history of that size are to be deleted for the disks; 0: none. The
 * surplus, which is the history beyond the first quota, gives way for any one member's disk. */
uint64_t shortage_wanted(const struct shortage *shortage, uint64_t history_bytes, uint64_t surplus);
/* Returns the same for one disk, or SHORTAGE_HOPELESS if it is low and cannot be helped. */
uint64_t shortage_wanted_by(const struct disk_report *report, uint64_t history_bytes);

#endif
