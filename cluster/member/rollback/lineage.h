/* The start history of a disk, and the last positions seen by peers (sightings). Pure.
 *
 *     the disk       start 7f ... 900 | start c2 ... 1400 | start 19 ... 1500 (now)
 *     a peer saw     c2 at 1300:                 on this disk
 *                    c2 at 1450, or 55 at 1450:  not on this disk, so it was rolled back
 *
 * A position is a log position (wal_position). It is reported only once it is durable, so a crash
 * loses nothing that a peer has seen. A virtual machine that is resumed from a memory snapshot
 * keeps its start, and may write past the position seen before it detects the rollback. Its beat
 * reveals this case: the beat counts round trips, which require live connections.
 *
 * Numbers are 8 bytes, little-endian, unless a size is given. Later versions may append to a
 * report, and must change the version of a note.
 *     note     version 1 (1 byte), retirement (1), count of starts (1); if retired: by which
 *              member, time; the base; for each start: number, position; for each sighting: id,
 *              start, position, beat, time. With newer saves, one sighting of id 0 replaces them
 *     report   flags (1 byte), retirement (1), voters; the sender's start, position, beat; the
 *              receiver's start, position, beat as last seen, and the time of that sighting;
 *              optionally a recovery point: revision, time
 */
#ifndef CLUSTER_LINEAGE_H
#define CLUSTER_LINEAGE_H

#include "cluster/raft/raft.h"

/* Starts that are kept. Only those count that a majority has confirmed, and that majority would
 * have noticed a rollback. */
#define LINEAGE_STARTS 4

struct point {
    uint64_t start;    /* a random number for one run of the process; 0: none */
    uint64_t position; /* 0: not told */
    uint64_t beat;
};

struct sighting {
    raft_id id;
    struct point point;
    int64_t time; /* wall time at which its position grew last */
};

/* Why a data folder never serves again. */
enum retirement { RETIRED_NOT, RETIRED_OLDER, RETIRED_CLONE, RETIRED_RECOVERED, RETIRED_COUNT };

/* The last state that a recovered member shares with its old cluster. */
struct recovery_point {
    bool is_known;
    int64_t revision, time;
};

struct lineage {
    uint64_t base;                       /* positions up to here are of starts that are forgotten */
    struct point starts[LINEAGE_STARTS]; /* how far each has come, oldest first; without beats */
    size_t start_count;
    struct sighting sightings[RAFT_MEMBERS_MAX];
    size_t sighting_count;
    enum retirement retirement;
    raft_id retired_by;
    int64_t retired_time; /* of the sighting that showed it, else of the retirement */
    bool has_newer_saves; /* RETIRED_RECOVERED: than the recovered member */
};

/* Notes that the present start has come to position. */
void lineage_advance(struct lineage *lineage, uint64_t start, uint64_t position);
/* Returns true if seen is in the past of a process that is at own. */
bool lineage_contains(const struct lineage *lineage, const struct point *own,
                      const struct point *seen);
void lineage_encode(const struct lineage *lineage, struct buf *ret);
/* Returns false if note is malformed or of another version. */
bool lineage_decode(struct bytes note, struct lineage *ret);

/* What a member tells a peer. */
struct lineage_report {
    bool is_confirmed; /* the others have confirmed the sender's disk since its start */
    bool is_at_home;   /* it has started at the address that the membership has for it */
    enum retirement retirement;
    uint64_t voters; /* a hash of the voters that it knows */
    struct point own, seen;
    int64_t seen_time;
    /* Of a recovery. Without a retirement, the report is a query (recovery_notifier.h). */
    struct recovery_point recovery;
    bool is_response; /* to that query; the next two are valid */
    bool has_leader, has_newer_saves;
};

#define LINEAGE_REPORT_SIZE 66 /* without a recovery point */
#define LINEAGE_REPORT_SIZE_MAX (LINEAGE_REPORT_SIZE + 16)
struct bytes lineage_report_encode(const struct lineage_report *report,
                                   uint8_t room[LINEAGE_REPORT_SIZE_MAX]);
/* Returns zeros for none, or a malformed one. */
struct lineage_report lineage_report_decode(struct bytes from);

#endif
