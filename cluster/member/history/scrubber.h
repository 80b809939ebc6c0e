/* Scrubbing: removes compacted and erased data from this member's files (kv_compact.scrub).
 *
 * A scrub is due while the store's request is newer than this member's completion
 * (mvcc/store/scrub.h). Nothing else is stored: after a crash, a full disk or a state transfer, the
 * member begins again at the first step.
 *
 *     WALK        wait until compaction has deleted the rows
 *     OPEN        reopen the store. This ends all snapshots that keep deleted rows, also backups
 *     SELECT      rewrite the tables, one range of keys at a time (home_rewrite_select and _merge)
 *     MERGE
 *     CLOSE       reopen the store. This deletes tables that readers kept, and the old MANIFEST
 *     SWEEP       close a copy for another member; delete old copies and LevelDB's text log
 *     LOG         end the active segment, checkpoint, and delete older segments (wal_erase_step)
 *     COMPLETE    drop old entries from memory, and store the completion
 *
 * If the tables came from a member that had completed the scrub, they are not rewritten: the scrub
 * begins at SWEEP.
 *
 * Invariants
 *   - After the completion, no file of the store or the log has a value that the scrub's compaction
 *     deleted, or an entry up to the scrub's own.
 *   - Such data can only return with the store of another member. That store lacks this member's
 *     completion, so the scrub is due again.
 *   - The loop never waits. Reads and applying pause only while the store is reopened.
 *   - A lack of space delays a scrub, and is no fault.
 *
 * Not erased: blocks that the filesystem has freed, and the names of keys, which LevelDB keeps as
 * the bounds of tables.
 *
 * Loop thread only, except for the job's run function.
 */
#ifndef CLUSTER_SCRUBBER_H
#define CLUSTER_SCRUBBER_H

#include "cluster/member/storage/reopen.h"
#include "cluster/member/storage/snapshotter.h"
#include "cluster/member/storage/transfer.h"
#include "mvcc/store/scrub.h"

enum scrub_step {
    SCRUB_IDLE,
    SCRUB_WALK,
    SCRUB_OPEN,
    SCRUB_SELECT,
    SCRUB_MERGE,
    SCRUB_CLOSE,
    SCRUB_SWEEP,
    SCRUB_LOG,
    SCRUB_COMPLETE,
};

struct scrubber {
    struct common *common;
    struct applier *applier; /* some jobs take its token, the right to write the store */
    struct logwriter *writer;
    struct reopen *reopen;
    struct snapshotter *snapshotter;
    struct transfer *transfer;

    enum scrub_step step;
    struct scrub_request request; /* the running scrub; a newer one waits until it has ended */
    raft_index completed;         /* the last scrub that this member completed with this store */
    uint64_t reopenings;          /* reopen->times when OPEN or CLOSE began */
    raft_index checkpointed;      /* in LOG: the mark that a checkpoint was made for */
    int64_t retry_ns;             /* no step runs before this time */
    bool lacks_space;
    unsigned percent; /* how much of the tables is rewritten */

    struct worker_job job;
    bool in_flight, has_token;   /* the job runs; it holds the applier's token */
    struct home_rewrite rewrite; /* rewrite, code and err belong to the job */
    enum err_code code;
    struct err err;
};

extern const struct part_ops scrubber_part;

/* Returns how far this member is with the scrubs up to index. */
enum kv_scrub_phase scrubber_phase(const struct scrubber *scrubber, raft_index index);

#endif
