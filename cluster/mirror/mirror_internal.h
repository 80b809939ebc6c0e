/* What the files of the mirror share: mirror.c (copies, their durability and history), intake.c
 * (the stream), serving.c (the kv), trial.c (the return to confirmed files) and gate.c. */
#ifndef CLUSTER_MIRROR_MIRROR_INTERNAL_H
#define CLUSTER_MIRROR_MIRROR_INTERNAL_H

#include "cluster/mirror/mirror.h"
#include "mvcc/mirror/fallback.h"
#include "mvcc/watch/watch.h"

/* Work that waits for the disk. There is one job at a time, and no copy is written beside it. */
enum mirror_job {
    JOB_NONE,
    JOB_CHECKPOINT, /* of the current copy */
    JOB_COLLECT,    /* frees its deleted values */
    JOB_PACK,       /* store_pack */
    JOB_BEGIN_SEED, /* creates the seed in the other slot */
    JOB_END_SEED,   /* makes it durable */
    JOB_ERASE,      /* the other slot */
    JOB_STORE_FALLBACK,
    JOB_SCRUB_FALLBACK,
    JOB_ERASE_FALLBACK,
    JOB_RETURN, /* builds a durable seed from the fallback */
};

struct trial {
    enum { FALLBACK_NONE, FALLBACK_WANTED, FALLBACK_STORED, FALLBACK_OBSOLETE } fallback;
    struct fallback_span span;     /* of the fallback; zeros: unknown */
    struct fallback_span job_span; /* the result of a job for it */
    kv_rev scrubbed;               /* as in the last trial_note_scrub */
    /* intake.number and change_count when an unconfirmed state last began to arrive. */
    uint64_t arriving_stream, arriving_count;
    kv_rev confirmed; /* these two as in the last feed_trial */
    uint32_t reconnect_odds;
    bool is_gated; /* its feeder is a gate, whose silence means nothing */
    /* The reserved revisions of the last trial whose reload has succeeded, and of the last one in
     * which a member was heard after that. */
    kv_rev reloaded, answered;
    uint64_t answer_stream; /* the first one whose messages answer the reload */
    int64_t heard_ns;       /* the last message, or else the opening */
    int64_t retry_ns;       /* after a failed job */
};

struct intake {
    struct mirror_feeder *feeder; /* NULL: there is no stream */
    uint64_t number;              /* of the stream */
    struct list messages;
    size_t bytes, offset; /* of all messages; of the next item in the first */
    bool was_full;
    struct gaps *gaps; /* has seen all queued messages; NULL: the stream waits for no gap */
    kv_rev begun;      /* the last revision whose BEGIN was first in the queue */
    bool awaits_gap;   /* one was open when the last message arrived */
    bool needs_seed;   /* the stream does not continue the current copy */
    bool has_source;
    struct feed_source source;         /* as it is stored: without the next three */
    kv_rev rollout, scrubbed, erasure; /* outlast the stream */
    uint64_t test;                     /* of the last PROGRESS */
    struct buf prefix;
    bool is_confirmed;
    int64_t ended_ns;
    uint64_t seed_bytes;
    uint64_t barrier_sent, barrier_passed;
    bool awaits_barrier;
};

struct serving {
    struct kv kv;
    struct kv_observer *observer;
    struct watch_hub *hub;
    struct list ready, waiting; /* requests; the latter for a barrier */
};

struct mirror {
    struct mirror_options options;
    struct copy *current; /* in slot */
    struct copy *seed;    /* in the other slot, while it is built; or NULL */
    /* The replaced copy, in the other slot, until open files have been rescued from it; or NULL. */
    struct copy *previous;
    unsigned slot;
    bool other_slot_is_used;
    bool has_remains;       /* the other slot could not be opened or erased */
    bool is_scrubbed;       /* the current copy works, but a scrub calls for a new one */
    int64_t scrub_retry_ns; /* after that has failed */
    kv_rev followed_scrub;  /* the last that has called for one */
    bool is_broken;         /* the current copy can only be read */
    bool adopts_next;       /* the next seed may be of any cluster and revision */
    bool is_held, is_stopping;
    bool keeps_piece_ids;  /* copy_keep_piece_ids, for each new copy */
    bool keeps_history;    /* copy_keep_history, likewise */
    uint64_t change_count; /* of revisions and seeds since the opening; a jump counts as two */
    struct err problem, fault;

    enum mirror_job job_kind;
    struct worker_job job;
    bool job_is_done;
    enum err_code job_code;
    struct err job_err;
    struct copy_label seed_label; /* owns seed_prefix */
    struct buf seed_prefix;
    struct copy *created;
    uint64_t seed_stream;
    bool seed_continues_history;
    kv_time seed_time; /* when the seed began; that of the files that JOB_RETURN changes */

    kv_rev durable, durable_through, durable_return;
    kv_time confirmed;
    bool has_unsaved_change, has_unsaved_progress;
    bool has_unsaved_label; /* progress of a trial, which is saved as soon as a change */
    int64_t unsaved_ns;     /* the first change since the last checkpoint */
    int64_t checkpoint_ns, retention_due_ns;
    int64_t pack_due_ns; /* INT64_MAX: there was no checkpoint since it was last due */

    struct intake intake;
    struct serving serving;
    struct trial trial;
};

static inline int64_t mirror_now(const struct mirror *mirror)
{
    return clock_monotonic_ns(mirror->options.clock);
}

static inline void mirror_wake(const struct mirror *mirror)
{
    mirror->options.wake(mirror->options.context);
}

/* ---- mirror.c ---- */

void mirror_say(const struct mirror *mirror, enum log_level level, const char *line);
/* Logs that the current copy has become a return. */
void mirror_log_return(const struct mirror *mirror);
void mirror_start_job(struct mirror *mirror, enum mirror_job kind);
/* Starts JOB_RETURN. */
void mirror_begin_return(struct mirror *mirror, const struct copy_label *label);
/* Starts JOB_BEGIN_SEED. continues_history: equal revisions of both copies are equal. */
void mirror_begin_seed(struct mirror *mirror, const struct copy_label *label,
                       bool continues_history);
void mirror_end_seed(struct mirror *mirror);
/* Drops an unfinished seed or revision. */
void mirror_abandon(struct mirror *mirror);
/* The current copy has failed, and is to be replaced by a seed. */
void mirror_break(struct mirror *mirror, const struct err *why);
/* Sets mirror_state.problem, and logs it if it is new. */
void mirror_set_problem(struct mirror *mirror, const struct err *why);

/* ---- intake.c ---- */

/* Applies items up to the end of a message or of a gap, or until a job has started. Returns when it
 * is due next. */
int64_t intake_turn(struct mirror *mirror);
void intake_fail(struct mirror *mirror, const struct err *why);
/* Requests the barrier barrier_sent + 1, unless one is awaited or there is no stream. */
void intake_request_barrier(struct mirror *mirror);
void intake_release(struct intake *intake);

/* ---- trial.c ---- */

static inline bool trial_is_running(const struct mirror *mirror)
{
    const struct copy_label *label = mirror->current ? copy_label(mirror->current) : NULL;
    return label && label->reserved > label->point.revision;
}

/* Finds the fallback of the current copy. */
void trial_open(struct mirror *mirror);
/* Notes a SEED, BEGIN or PROGRESS that continues the history of the copy. It may start a job. */
void trial_note_item(struct mirror *mirror, const struct feed_item *item);
void trial_note_message(struct mirror *mirror);
/* Notes feed_source.scrubbed. */
void trial_note_scrub(struct mirror *mirror, kv_rev scrubbed);
void trial_discard_fallback(struct mirror *mirror);
/* Returns the time from which trial_begin_return is allowed, or INT64_MAX. */
int64_t trial_earliest_return(const struct mirror *mirror);
/* Starts JOB_RETURN. There must be no stream. */
void trial_begin_return(struct mirror *mirror);
/* Takes the result of a job for the fallback, or the failure of JOB_RETURN. */
void trial_finish_job(struct mirror *mirror, enum mirror_job kind);
/* Call it before intake_turn, while there is no job. Returns when it is due next. */
int64_t trial_turn(struct mirror *mirror);

/* ---- serving.c ---- */

void serving_init(struct serving *serving);
/* Returns the next deadline of a request. */
int64_t serving_turn(struct mirror *mirror);
/* Tells the observer and the watches of the last batch. */
void serving_tell_changes(struct mirror *mirror);
/* Tells them of a jump from the revision since, as one change. */
void serving_tell_jump(struct mirror *mirror, kv_rev since);
void serving_tell_reset(struct mirror *mirror);
/* Follows the exchange of old, which may be NULL, for the current copy. */
void serving_switch(struct mirror *mirror, struct copy *old, bool continues_history);
bool serving_may_compact(struct mirror *mirror, kv_rev revision);
bool serving_is_idle(const struct serving *serving);
void serving_release(struct mirror *mirror);

#endif
