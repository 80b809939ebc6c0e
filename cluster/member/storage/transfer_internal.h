/* Shared by the files transfer*.c, and their test. */
#ifndef CLUSTER_TRANSFER_INTERNAL_H
#define CLUSTER_TRANSFER_INTERNAL_H

#include "cluster/member/storage/transfer.h"

#define TRANSFER_WINDOW 4                       /* chunks asked for and not there yet */
#define TRANSFER_LEADERLESS_NS (2 * NS_PER_S)   /* several elections */
#define TRANSFER_RETRY_NS (1 * NS_PER_S)        /* then they are asked for again */
#define TRANSFER_WORK_NS (600 * NS_PER_S)       /* the longest that one piece of work may take */
#define TRANSFER_PATIENCE_NS (5 * NS_PER_S)     /* without a sign of the other side, then it ends */

static_assert(TRANSFER_REQUESTS_MAX >= 4 * TRANSFER_WINDOW, "windows that were asked for again fit");

/* All numbers little endian. ASK, DONE and WANTED go to the sender, CHUNK and OFFER to the
 * receiver. */
enum transfer_kind {
    TRANSFER_KIND_ASK = PEER_KIND_OWN,  /* copy id 8, file 4, offset 8, size 4; size 0: a sign of life */
    TRANSFER_KIND_CHUNK,                /* copy id 8, file 4, offset 8, the bytes */
    TRANSFER_KIND_DONE,                 /* copy id 8, 1 byte: 1 it is all there and durable, 0 it ended; then why, as text */
    TRANSFER_KIND_WANTED,               /* nothing: the sender lacks a store */
    TRANSFER_KIND_OFFER,                /* its answer: index 8, term 8, manifest */
};

/* Sends a frame. Returns false if there is no such peer, or its queue is full. */
bool transfer_say(struct transfer *transfer, raft_id to, enum transfer_kind kind, struct bytes bytes);
/* Names the sender of the incoming store in a message. A joining member knows no names yet. */
const char *transfer_sender_name(const struct transfer *transfer);
/* Starts the next piece of work on a lane; the one before must have ended. */
void transfer_job_start(struct transfer *transfer, struct transfer_job *work, enum worker_lane lane,
                        void (*run)(struct worker_job *job), void (*done)(struct worker_job *job));

/* ---- transfer_out.c ---- */

void transfer_on_ask(struct transfer *transfer, raft_id from, struct cursor *cursor);
void transfer_on_done(struct transfer *transfer, raft_id from, struct cursor *cursor);
void transfer_on_wanted(struct transfer *transfer, raft_id from);
void transfer_out_turn(struct transfer *transfer);
int64_t transfer_out_next_wake_ns(const struct transfer *transfer);
void transfer_out_release(struct transfer *transfer);

/* ---- transfer_in.c ---- */

void transfer_on_chunk(struct transfer *transfer, raft_id from, struct cursor *cursor);
bool transfer_in_turn(struct transfer *transfer);
int64_t transfer_in_next_wake_ns(const struct transfer *transfer);
void transfer_in_release(struct transfer *transfer);
/* Reads manifest and message of an offered state. Returns false if they are no good; then call forget. */
bool transfer_in_take_offer(struct transfer *transfer, const struct raft_message *message);
/* Begins to fetch what take_offer took. */
void transfer_in_fetch(struct transfer *transfer);
/* Removes the arrived files, by a job. */
void transfer_in_discard(struct transfer *transfer);
/* Frees the state of the arrival and returns to IDLE. */
void transfer_in_forget(struct transfer *transfer);
/* Tells the sender the end: the state arrived (NULL), or why it is wanted no more. */
void transfer_in_say_done(struct transfer *transfer, const char *failure);
/* Ends an arrival; why is for the trace. */
void transfer_in_give_up(struct transfer *transfer, const char *why);
static inline struct transfer *transfer_of_in(struct worker_job *job)
{
    return container_of(job, struct transfer, in.work.job);
}

/* ---- transfer_install.c ---- */

/* Verifies the files and makes them durable; then the state is FINISHED. */
void transfer_in_finish(struct transfer *transfer);
/* Replaces the store. It must be quiet. */
void transfer_install_begin(struct transfer *transfer);

/* ---- transfer_want.c ---- */

static inline bool transfer_takes_store(const struct transfer *transfer)
{
    return transfer->lacks_store || transfer->wants_store;
}
void transfer_on_offer(struct transfer *transfer, raft_id from, struct cursor *cursor);
/* Asks for a store while this member lacks one. */
void transfer_want_turn(struct transfer *transfer);
/* Installs a fetched store when the log knows by itself that all of it is committed; discards one that does not fit
 * the log. */
void transfer_fetched_turn(struct transfer *transfer);

#endif
