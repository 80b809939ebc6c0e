/* The mirror: a client mount's local copy of one prefix. It is a store without Raft or log, which
 * a feeder fills with the feed (proto/feed.h), and which serves the reading part of struct kv.
 *
 * Invariants
 *   - Readers see the prefix exactly as it was at one revision of the source, and observers hear
 *     of each change before a reader sees it. Only a return has a higher number than its files.
 *   - The revision of an open mirror falls only by adoption.
 *   - No error removes the copy. After a failed write it stays readable, and a seed builds a new
 *     one beside it. The two are exchanged when the new one is complete and durable.
 *   - After a crash the copy is at mirror_state.durable or later.
 *   - A copy that was seeded before the source's last scrub is replaced by a seed, once it has
 *     reached the revision of the scrub. Until then a rollout may hold it on an older state.
 *     If that seed fails, the copy is updated as before, and the seed is repeated later.
 *   - Before it takes unconfirmed files of a rollout, it stores the confirmed ones, if there is
 *     space. It returns (feed.h) to these when the source is silent for too long, also after a
 *     restart. A scrub removes only their history. The end of the trial erases them.
 *
 * The kv has names, times, watches and an observer. Writes and leases fail with READ_ONLY. History
 * reaches back to the last seed or jump, and at most MIRROR_HISTORY_S. After either, the observer
 * and the watches are told the keys that differ, as one revision; a watch that is behind ends with
 * COMPACTED. After an adoption watches end with CLOSING, and the observer is also reset: equal
 * revisions may then have other contents.
 *
 * Callbacks, also those of the kv, run in mirror_turn. Loop thread only.
 */
#ifndef CLUSTER_MIRROR_MIRROR_H
#define CLUSTER_MIRROR_MIRROR_H

#include "cluster/platform/clock.h"
#include "cluster/platform/worker.h"
#include "mvcc/mirror/slots.h"
#include "proto/base/log.h"
#include "proto/feed.h"
#include "proto/host_report.h"
#include "proto/undone_keys.h"

#define MIRROR_HISTORY_S 86400
#define MIRROR_HISTORY_BYTES (64ULL * MIB) /* or as much as the files have, if that is more */
#define MIRROR_CHECKPOINT_MS 1000          /* at least, from one to the next */
#define MIRROR_CHECKPOINT_DELAY_MS 100     /* after a change, so that a burst needs only one */
#define MIRROR_IDLE_CHECKPOINT_MS 600000   /* of progress without a change */
/* The silence that ends a trial, before and after a member has answered a successful reload. */
#define MIRROR_TRIAL_FIRST_MS 30000
#define MIRROR_TRIAL_LATER_MS 300000

struct mirror;

/* What a mirror does about the times at which files arrive (mvcc/mirror/arrivals.h). */
enum mirror_arrivals {
    MIRROR_ARRIVALS_IGNORED,
    MIRROR_ARRIVALS_RECORDED, /* for a later start that shows them */
    MIRROR_ARRIVALS_SHOWN,    /* in kv_name.arrival_time */
};

struct mirror_options {
    struct mirror_slots *slots; /* these three are borrowed */
    struct worker *worker;      /* lane WORKER_APPLY */
    struct clock *clock;
    /* Reads that are not serializable wait for a barrier, and fail with TIMEOUT without a source.
     * Otherwise all reads are local. */
    bool is_strict;
    /* Revisions that lie in a gap (cluster/fleet/gaps.h) wait in the stream. They are applied together with
     * the end of the gap, with no read between them. */
    bool avoids_gaps;
    enum mirror_arrivals arrivals;
    bool is_behind_gate;         /* another mirror of this host fetches its copies (gate.h) */
    bool saves_at_once;          /* a checkpoint follows each change without a delay */
    int64_t timeo_ms;            /* of a request that has no timeout; 0: TIMEO_DEFAULT_MS */
    void (*wake)(void *context); /* requests a call of mirror_turn */
    void (*say)(void *context, enum log_level level, const char *line);
    /* An adoption has replaced the copy. Follows the observer's reset. May be NULL. */
    void (*adopted)(void *context);
    void *context;
};

/* Opens the newest complete copy, if there is one. A damaged copy counts as none. Errors: IO,
 * NO_SPACE, OUTDATED; nothing was deleted then. */
enum err_code mirror_open(struct mirror **ret, const struct mirror_options *options,
                          struct err *err) MUST_USE;
/* Without a copy, its reads fail with NO_LEADER, and it must not be watched. */
struct kv *mirror_kv(struct mirror *mirror);
/* Answers a read of the kv from the copy, which must exist, at once and without a callback. */
enum err_code mirror_read(struct mirror *mirror, struct kv_request *request) MUST_USE;
/* Returns the time of the next turn that is due without a wake, in monotonic ns. */
int64_t mirror_turn(struct mirror *mirror);
/* While it is held, the copy does not change. Changes wait in the stream. */
void mirror_hold(struct mirror *mirror, bool is_held);
/* Requests a barrier of the stream, if there is one. The copy was current after this call when
 * mirror_state.barrier has reached the result. */
uint64_t mirror_request_barrier(struct mirror *mirror);
/* Ends requests and watches with CLOSING, and makes the copy durable. Turn until it is idle. */
void mirror_stop(struct mirror *mirror);
bool mirror_is_idle(const struct mirror *mirror);
/* No job may be in flight. Without mirror_stop it is like a crash. Accepts NULL. */
void mirror_close(struct mirror *mirror);

struct mirror_state {
    bool has_copy;
    struct feed_source source; /* of the copy; its prefix is valid until the next turn */
    kv_rev revision;           /* that readers see */
    kv_rev durable;            /* that survives a power loss */
    kv_rev durable_through;    /* the prefix is unchanged from durable up to this revision */
    kv_time confirmed;         /* when the source last confirmed the copy, by the local clock */
    int64_t heard_ns;          /* monotonic: the source's last message, or else the opening */
    kv_rev oldest_stored;      /* its files have nothing that ended before this revision */
    kv_rev rollout;            /* as in the last feed_source */
    uint64_t test;             /* as in the last PROGRESS */
    uint64_t barrier;          /* the last one that has passed */
    bool is_connected;         /* the current stream has confirmed it */
    bool is_on_trial;          /* the copy has unconfirmed files of a rollout */
    uint64_t change_count;     /* grows whenever the files may have changed */
    bool has_unsaved_change;   /* readers see other files than those of durable */
    bool is_broken;            /* nothing is saved until a seed has replaced the copy */
    kv_rev fallback;           /* the revision of the confirmed files kept for a return, or 0 */
    kv_rev scrubbed, erasure;  /* as in the last feed_source */
    struct undone_keys undone; /* as in copy_label */
    /* source.returned_to of the state at durable. */
    kv_rev durable_return;
    bool is_seeding;
    uint64_t seed_bytes; /* received so far */
    const char *problem; /* why the copy is not updated, or NULL; valid until the next call */
    /* A problem that no reconnect resolves: the source is another cluster or is behind, or the disk
     * fails. It lasts until a stream confirms the copy. NULL: none. */
    const struct err *fault;
};
void mirror_state_get(struct mirror *mirror, struct mirror_state *ret);

/* ---- the feeder's side ---- */

struct mirror_feeder {
    /* The stream is over, because it was invalid or could not be stored. Connect again, after a
     * pause. CONFLICT: the source is another cluster, or is behind the copy; see mirror_adopt.
     * COMPACTED: a new scrub calls for a seed, and nothing is wrong. */
    void (*failed)(struct mirror_feeder *feeder, const struct err *why);
    /* Requests a PROGRESS with this barrier. */
    void (*request_barrier)(struct mirror_feeder *feeder, uint64_t barrier);
    /* mirror_wants_input has become true. */
    void (*drained)(struct mirror_feeder *feeder);
};

/* Begins a stream, in place of any other, and returns where it has to begin. Pass feeder to
 * mirror_disconnect before it is freed. */
struct feed_position mirror_connect(struct mirror *mirror, struct mirror_feeder *feeder);
/* Copies one message of the stream. It is ignored if the stream has failed. */
void mirror_receive(struct mirror *mirror, struct bytes message);
/* Returns false while the feeder should stop reading. */
bool mirror_wants_input(const struct mirror *mirror);
/* Ends the stream, if there is one. why becomes mirror_state.problem; NULL keeps that. */
void mirror_disconnect(struct mirror *mirror, const char *why);
/* Notes a report that is about to be sent. Returns true if the feeder must first connect again,
 * because a reload may have closed a firewall to all but open connections. */
bool mirror_note_report(struct mirror *mirror, const struct host_report *report) MUST_USE;
/* Lets the next seed replace the copy, whatever its cluster and revision. Connect again
 * afterwards. */
void mirror_adopt(struct mirror *mirror);

#endif
