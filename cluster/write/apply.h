/* Applying: committed entries -> store -> answers. Strictly in order, one writer at a time.
 *
 * What the core hands out is queued; when the store's token is free the whole queue becomes one batch:
 * on the apply thread, or in the loop's own turn when the loop is alone (token.h). A configuration entry
 * ends a batch: the core must hear of it, on the loop, before the store takes it and before anything
 * after it is applied.
 *
 * An erasure (mvcc/store/erase.h) begins a batch. It waits until the observer has copied what its open files need, for
 * APPLY_CONSENT_NS_MAX at most: the observer reads to do so, and after a start, reads wait for applying.
 *
 * A configuration entry that the membership or the core refuses changes nothing on every member alike;
 * its index counts as applied all the same (etcd I10).
 *
 * Order of a batch: entries into the store's batch; batch written; observer; watches; waiters; the core's
 * responses. So nobody hears of what is not yet visible (S3), and the core counts only what is done.
 *
 * Refused by a full disk or by damage, the batch stays as it is, nothing is applied, and nobody was told; once the store has
 * been opened again (reopen.h) it is done again.
 *
 * Loop thread, except the run of the job.
 */
#ifndef CLUSTER_APPLY_H
#define CLUSTER_APPLY_H

#include "cluster/platform/clock.h"
#include "cluster/platform/worker.h"
#include "cluster/membership/membership.h"
#include "cluster/raft/raft.h"
#include "cluster/write/divergence.h"
#include "cluster/write/propose.h"
#include "cluster/write/token.h"
#include "mvcc/store/store.h"
#include "mvcc/watch/watch.h"
#include "proto/base/histogram.h"

#define APPLY_BATCH_ENTRIES 1024
#define APPLY_BATCH_BYTES (4 * MIB)     /* well under the write buffer */
#define APPLY_CONSENT_REPEAT_NS (10 * NS_PER_MS)
#define APPLY_CONSENT_NS_MAX (30 * NS_PER_S)

struct apply_item {                     /* of the batch in flight */
    struct entry entry;                 /* holds the queue's reference */
    bool want, own;
    bool is_response_dropped;           /* it was wanted; see applier_drop_responses */
    struct store_result result;
};

struct apply_response {                 /* to be stepped once last is applied */
    raft_index last;
    struct raft_message *message;       /* a clone */
};

struct applier {
    struct store *store;
    struct raft *raft;
    struct mem *mem;                    /* the core's, for clones */
    struct proposer *proposer;
    struct kv_observer *observer;       /* may be NULL */
    struct lessor *lessor;              /* hears of leases; may be NULL */
    struct watch_hub *hub;              /* may be NULL */
    struct divergence *divergence;      /* hears of positions; may be NULL */
    struct worker *worker;
    struct clock *clock;
    struct trace *trace;
    struct token token;
    int64_t batch_began_ns;
    struct histogram batches;           /* how long applying and writing them took */
    bool is_writing;                    /* the store may have more than observers were told of */
    kv_rev told_revision;               /* before that */
    bool is_guarded;                    /* as observers know it: store_hides_client_keys */

    struct entry *queue;                /* a growing array: [start, start + count); each holds a
                                           reference on its payload */
    size_t start, count, capacity;
    size_t bytes;                       /* payloads queued or in flight */
    struct apply_response *responses;
    size_t response_start, response_count, response_capacity;
    raft_index queued;                  /* last index queued */
    raft_index skip;                    /* entries up to here are passed over: the store has them */
    unsigned level;                     /* the highest one that this member knows */
    struct membership *membership;      /* the node's; changed by configuration entries alone */
    raft_index configuration_index;     /* last configuration entry applied; 0: told already */

    struct worker_job job;              /* the batch in flight */
    struct apply_item *items;           /* APPLY_BATCH_ENTRIES of them, batch in use */
    size_t batch;
    bool erases;                        /* its first entry is an erasure */
    bool awaits_consent;                /* an erasure is next, and waits for the observer: take turns */
    int64_t consent_began_ns;
    struct configuring *configuring;    /* the core knows of it, the store does not yet; NULL: none */
    bool no_space;                      /* the store was refused room: see applier_resume */
    bool is_damaged;                    /* a write has met damage of the store; likewise */
    enum err_code job_code;
    struct err job_err;

    void (*progressed)(struct applier *applier);   /* a job ended: the loop should take a turn */
    /* A configuration entry was applied, or refused with this code: for whoever asked for it. */
    void (*configured)(struct applier *applier, const uint64_t token[2], enum err_code code,
                       const struct err *err);
    raft_index logged_at_start;         /* last index of the log when the member started */
    /* A client was given a token, by an entry after logged_at_start: a restart revives none. May be NULL. */
    void (*given)(void *context, const struct store_token *token);
    void *given_context;
    enum err_code code;                 /* of a fault; the member stops */
    struct err err;
};

void applier_release(struct applier *applier);
/* Takes over what a RAFT_MSG_STORAGE_APPLY says. */
enum err_code applier_queue(struct applier *applier, const struct raft_message *message) MUST_USE;
/* Starts, or does, what can be done now. waiting: other requests that want the loop. Returns true when
 * something was done inline. */
bool applier_turn(struct applier *applier, size_t waiting);
/* The store has been replaced by one that holds everything up to index, and no batch is in flight. What is
 * queued up to there, and a batch that was refused, is passed over, and counts as applied. The rest of that batch is queued again. */
void applier_skip(struct applier *applier, struct store *store, raft_index index);
/* Likewise; and the core, which restored a snapshot, goes on behind index. */
void applier_restart(struct applier *applier, struct store *store, raft_index index);
/* Returns the index of the last configuration entry that was applied since the last call; 0: none was. */
static inline raft_index applier_take_configuration(struct applier *applier)
{
    raft_index index = applier->configuration_index;
    applier->configuration_index = 0;
    return index;
}
/* A write of the store's was refused for want of room: there is no other until it is opened again. */
static inline void applier_refused(struct applier *applier) { applier->no_space = true; }
/* Takes the error of a write of the store's. Returns true if it comes from damage: then there is no other write until the store
 * is opened again or replaced, and the member goes on. */
bool applier_stall_if_damaged(struct applier *applier, enum err_code code);
/* Has the stalled batch applied without its responses, which may be all that needs a damaged value. Their requests end with
 * SESSION_LOST. Returns false if it has none. */
bool applier_drop_responses(struct applier *applier);
static inline bool applier_is_stalled(const struct applier *applier) { return applier->no_space || applier->is_damaged; }
/* The store can be written again, and holds what was applied. */
void applier_resume(struct applier *applier);
/* Applies one entry at once and tells nobody: for a member that does not run. Of applier it needs store, raft, membership and
 * level. Errors: FAULT kinds, NO_SPACE. */
enum err_code applier_apply_alone(struct applier *applier, const struct entry *entry, struct err *err) MUST_USE;
/* Whether observers have heard of all changes up to revision. */
bool applier_has_told(const struct applier *applier, kv_rev revision);
static inline bool applier_is_idle(const struct applier *applier)
{
    return applier->count == 0 && !applier->token.held;
}

#endif
