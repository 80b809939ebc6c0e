/* Paces the deletion of history for full disks. A disk shows the freed space some seconds after the
 * compaction, and never if a snapshot of its filesystem keeps the files.
 *
 *     IDLE --(disks want history)--> DELETING --(so many bytes are freed)--> WAITING --> IDLE
 *
 * IDLE      Tight disks must want a small history for DISK_ROUND_CONFIRM_NS. Another program that
 *           fills a disk passes quickly through the range in which deleting it would help.
 * DELETING  Compactions follow each other without a pause. Deleted files are the newest history, so
 *           many steps may free nothing.
 * WAITING   The history stays at the size that was reached, for DISK_ROUND_PAUSE_NS. If the disks
 *           then want as much as before, the round has not helped, and each further pause is four
 *           times as long.
 *
 * During a round, growing files displace the history beyond the first quota, so that large saves
 * go on. No I/O and no clock.
 */
#ifndef CLUSTER_DISK_ROUND_H
#define CLUSTER_DISK_ROUND_H

#include "cluster/member/storage/shortage.h"

#define DISK_ROUND_CONFIRM_NS (2 * NS_PER_S)
#define DISK_ROUND_PAUSE_NS (5 * NS_PER_S)
#define DISK_ROUND_PAUSE_MAX_NS (3600 * NS_PER_S)

/* All zeros: idle. */
struct disk_round {
    enum { DISK_ROUND_IDLE, DISK_ROUND_DELETING, DISK_ROUND_WAITING } state;
    uint64_t history_bytes, used, wanted; /* these four: when it began */
    kv_rev revision;
    int64_t wanted_ns; /* in IDLE: since when; 0: it is not */
    int64_t ended_ns;  /* of DELETING */
    int64_t pause_ns;
};

/* Advances round, and returns the bytes of history that the next compaction is to free; 0: none.
 * Call it as the leader, while no compaction is under way. */
uint64_t disk_round_step(struct disk_round *round, const struct shortage *shortage,
                         const struct store_history *history, int64_t now);

#endif
