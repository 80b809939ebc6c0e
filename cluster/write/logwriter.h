/* Writing the log: what the core wants kept -> wal -> flush -> what waited for it.
 *
 * Every append of a turn goes to one buffer and one flush. While a flush is on the disk thread the next
 * one gathers; with nothing else to do the loop flushes by itself (token.h). After the flush, in this
 * order: entries become visible in the raftlog (I4), then the responses that waited for them are
 * stepped or sent (I1, I2).
 *
 * A response promises entries, term and vote, but not the commit index. If those are durable, it needs no
 * flush of its own: the commit index goes with the next one, within COMMIT_FLUSH_NS. Otherwise a follower
 * would flush twice for each write.
 *
 * A snapshot that the core restored (its payload is durable already) goes the same way: mark, hard
 * state, flush; then the store is replaced, and only then anything behind it is told (I3, I7). While
 * that goes on nothing is flushed: what comes gathers.
 *
 * The loop makes a segment only where that is quick. Otherwise entries that need one wait for the worker.
 *
 * A failed write or flush is a fault: the member stops, nothing is retried (I17). A flush
 * that is refused room waits, with all that depends on it, and is run again.
 *
 * Loop thread, except the run of the job.
 */
#ifndef CLUSTER_LOGWRITER_H
#define CLUSTER_LOGWRITER_H

#include "cluster/platform/clock.h"
#include "cluster/platform/worker.h"
#include "cluster/raft/raft.h"
#include "cluster/write/raftlog.h"
#include "cluster/write/token.h"
#include "proto/base/histogram.h"
#include "wal/wal.h"

#define COMMIT_FLUSH_NS (10 * NS_PER_MS)
#define FLUSH_SLOW_NS (50 * NS_PER_MS)

struct logwriter {
    struct wal *wal;
    struct raft *raft;
    struct raftlog *raftlog;
    struct mem *mem;                        /* the core's */
    struct worker *worker;
    struct clock *clock;
    struct trace *trace;
    struct token token;
    int64_t flush_began_ns, flush_ended_ns;
    int64_t flush_took_ns[2];               /* the last flush, and the one before it */
    struct histogram flushes; /* how long they took */

    struct raft_message **gathering;        /* clones of append messages in the next flush */
    size_t gathering_count, gathering_capacity;
    struct raft_message **flushing;         /* those of the flush in flight */
    size_t flushing_count, flushing_capacity;
    size_t settled;                         /* of flushing: told already */
    bool installing;                        /* flushing[settled] has a snapshot that is being put in
                                               place */
    bool must_flush;                        /* a response waits in gathering, or a mark */
    bool buffers_promise;                   /* the log's buffer has entries, a term, a vote or a snapshot */
    int64_t commit_flush_ns;                /* when its commit index is flushed at the latest; 0: no limit */
    /* The highest commit index that is in the log's buffer, in the flush in flight, and durable: what a
     * restart is sure to know. */
    raft_index commit_appended, commit_flushing, commit_durable;
    struct hard_state state_appended;       /* the last that is in the log's buffer, or beyond it */
    raft_index mark_appended;               /* likewise */
    struct acknowledgement {
        raft_id to;
        raft_term term;
        raft_index index;
    } acknowledged;                         /* the last one that was sent to a leader */
    struct raft_message **stalled;          /* taken over while the log lacked a segment:
                                               appended, in order, once it has one */
    size_t stalled_count, stalled_capacity;
    bool no_space;                          /* the last segment asked for was refused */
    bool awaits_prepare;                    /* the first stalled one does not lack space, but waits for the worker */
    int64_t hurry_ns; /* then: when the worker is told to hurry; 0: that time has come */
    bool is_stopping;                       /* no more segments are prepared */

    struct worker_job job;
    struct wal_flush_job *flush;
    int64_t flush_again_ns;                 /* it was refused room, and is run again then; 0: it was not */
    struct worker_job prepare_job;          /* zeroing and recycling of segments */
    struct wal_prepare_job *prepare;
    int64_t prepare_not_before_ns;          /* after NO_SPACE */

    void (*progressed)(struct logwriter *writer);
    void (*send)(struct logwriter *writer, const struct raft_message *message);     /* to a peer */
    /* The snapshot's mark is durable: put its store in place, then call logwriter_installed. */
    void (*install)(struct logwriter *writer, const struct raft_snapshot *snapshot);
    /* A flush begins, and may get a note (wal_note); it is durable. has_promises: answers wait for it. Both may be NULL. */
    void (*before_flush)(struct logwriter *writer, bool has_promises);
    void (*after_flush)(struct logwriter *writer);
    enum err_code code;                     /* of a fault */
    struct err err;
};

/* What a restart knows already. */
void logwriter_begin(struct logwriter *writer, const struct wal_recovery *recovery);
/* No job may be in flight. */
void logwriter_release(struct logwriter *writer);
/* Takes over what a RAFT_MSG_STORAGE_APPEND says; with a full disk it waits here, but for a commit index
 * alone, which is let go: it is found out again. FAULT kinds alone. */
enum err_code logwriter_queue(struct logwriter *writer, const struct raft_message *message) MUST_USE;
/* The mark goes into the next flush; it is above mark_appended, which may be that of a snapshot whose store is
 * still to be put in place. NO_SPACE: not now. */
enum err_code logwriter_mark(struct logwriter *writer, const struct snapshot_mark *mark) MUST_USE;
/* Whether a restart knows that index is committed; if not, the next flush comes soon. */
bool logwriter_commit_is_durable(struct logwriter *writer, raft_index index);
/* Flushes a new commit index within COMMIT_FLUSH_NS, also if nothing else follows it. */
void logwriter_flush_commit_soon(struct logwriter *writer);
/* Flushes inline or starts a flush, and keeps segments coming. True when something was done inline. */
bool logwriter_turn(struct logwriter *writer, size_t waiting);
/* The store that the snapshot stands for is in place. */
void logwriter_installed(struct logwriter *writer);
/* Asks for a flush, although nothing may wait for one. */
static inline void logwriter_want_flush(struct logwriter *writer) { writer->must_flush = true; }
/* Takes up work that was given to the log directly (wal_erase_step). Returns true if the next turn begins some. */
bool logwriter_resume(struct logwriter *writer);
/* Returns true while a flush waits for room. */
static inline bool logwriter_is_stuck(const struct logwriter *writer) { return writer->flush_again_ns != 0; }
/* Returns for how long the disk has been at a flush; 0: it is at none. */
static inline int64_t logwriter_flush_age_ns(const struct logwriter *writer, int64_t now_ns)
{
    return writer->token.held ? now_ns - writer->flush_began_ns : 0;
}
/* Returns when a turn is due although nothing happens; INT64_MAX: never. */
int64_t logwriter_next_wake_ns(const struct logwriter *writer);
/* Asks for the next segment again at once, after NO_SPACE: there may be room. */
static inline void logwriter_retry_prepare(struct logwriter *writer)
{
    writer->prepare_not_before_ns = 0;
}
/* Makes a prepare in flight end soon. */
void logwriter_stop(struct logwriter *writer);

#endif
