/* Writes snapshot marks, which record in the log how much the store's tables contain, and releases
 * the log up to the mark.
 *
 * The store's tables are the checkpoint. Once LevelDB has deleted its own log file that was current
 * at index A, everything up to A is in synced tables (mvcc/store/checkpoint.c), and the member's
 * log no longer needs it. So that a crash finds every entry in one of the two, the order is:
 * tables durable -> mark in the log -> flush -> release of old segments.
 *
 * A worker determines A once a second while entries are being applied, and after every 2 MiB of
 * entries. A advances when the write buffer (16 MiB) rolls over, which the job itself causes after
 * up to 48 MiB of value files (values_tend), or 16 MiB of entries that write nothing. A mark costs
 * one record in a flush that is already due or soon will be. The same job measures disk space for
 * space.h and reopen.h.
 *
 * A member is calm when its log has grown by less than 2 MiB a second for three seconds. The job
 * then gives memory back, every five seconds: it makes an early checkpoint (values_settle), which
 * frees the entries below it, and trims the heap. During a burst both would cost throughput.
 *
 * The snapshotter also tracks the index from which each configuration is in effect, as far back as
 * a mark may refer.
 */
#ifndef CLUSTER_SNAPSHOTTER_H
#define CLUSTER_SNAPSHOTTER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"
#include "cluster/write/logwriter.h"
#include "proto/base/heap.h"

struct reopen;
struct space;
struct transfer;

struct snapshotter {
    struct common *common;
    struct logwriter *writer; /* gets the marks */
    const struct applier *applier;
    const struct reopen *reopen; /* these three say whether a look is possible and wanted */
    const struct space *space;
    const struct transfer *transfer;

    struct worker_job job;
    bool in_flight;
    bool gives_back;          /* the job gives memory back */
    int64_t give_back_due_ns; /* the earliest time of the next job that does */
    struct heap heap;         /* the job's */
    struct {                  /* what the job found; its own while it is in flight */
        raft_index durable;
        uint64_t disk_total, disk_free, free_inodes;
    } found;
    raft_index durable;
    raft_index marked;          /* highest mark handed to the log */
    raft_index released;        /* highest durable mark that memory and segments were dropped for */
    raft_index checked_applied; /* applied when a job last began */
    size_t checked_bytes;       /* the least that the log has held in memory since */
    int64_t due_ns;             /* of the next look */
    int64_t idle_due_ns;        /* of the next one if nothing happens */
    uint64_t disk_total, disk_free; /* in bytes; total 0: not known */
    uint64_t free_inodes;           /* as of home_free_inodes */
    struct snapshotter_configuration {
        raft_index index;        /* holds from here on */
        struct blob *encoded;    /* as a mark has it */
        struct blob *membership; /* as the store has it */
    } * configurations;          /* ascending */
    size_t configuration_count, configuration_capacity;
};

extern const struct part_ops snapshotter_part;

/* Begins with the store as it is, and a log whose mark is at marked. Measures the disk. */
void snapshotter_open(struct snapshotter *snapshotter, raft_index marked);
/* Remembers that the current membership holds from index on. */
void snapshotter_note_configuration(struct snapshotter *snapshotter, raft_index index);
/* Returns the membership that the entry at index left in the store, encoded; index is above the
 * last mark. Borrowed. */
struct bytes snapshotter_membership_at(const struct snapshotter *snapshotter, raft_index index);
/* Drops from log and memory what a durable mark covers. After each flush. */
void snapshotter_release_log(struct snapshotter *snapshotter);
/* Updates disk_free on the loop thread; a job may be in flight. */
void snapshotter_measure_disk(struct snapshotter *snapshotter);
/* Makes the next look due. */
void snapshotter_look_soon(struct snapshotter *snapshotter);
/* The same after a checkpoint, even if nothing was applied since the last look. */
void snapshotter_mark_soon(struct snapshotter *snapshotter);
/* The store was refused room: forgets the free room measured before, and makes the next look
 * due. */
void snapshotter_was_refused(struct snapshotter *snapshotter);
/* Makes everything applied durable in tables, marks it and flushes the log: the last act of a clean
 * stop. IO. */
enum err_code snapshotter_finish(struct snapshotter *snapshotter, struct err *err) MUST_USE;

#endif
