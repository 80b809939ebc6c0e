/* Requests to this member's kv: accepted or refused, proposed, repeated, timed out, answered.
 *
 * Writes go to the proposer, reads to reads.h. All answers are in the proposer's list;
 * requests_deliver calls the callbacks, so none runs inside its own submit.
 *
 * A proposal that is not seen in the log for PROPOSAL_PATIENCE_NS is proposed again: the message,
 * or the leader, was lost, or the core had no room. Copies are harmless (propose.h).
 *
 * A txn that deletes ranges is proposed when their keys have been counted: with more than
 * DELETE_KEYS_MAX it would hold up every other write, and is refused. The entries of members that
 * do not count are applied all the same.
 */
#ifndef CLUSTER_REQUESTS_H
#define CLUSTER_REQUESTS_H

#include "cluster/member/kv/reads.h"
#include "cluster/member/part/common.h"
#include "cluster/member/history/compaction.h"
#include "cluster/member/part/part.h"
#include "cluster/member/storage/space.h"
#include "cluster/write/apply.h"
#include "cluster/write/propose.h"

/* a proposal unseen for so long is proposed again */
#define PROPOSAL_PATIENCE_NS (500 * NS_PER_MS)

struct requests {
    struct common *common;
    struct proposer *proposer;
    const struct applier *applier;
    struct reads *reads;
    struct compaction *compaction;
    const struct space *space;

    int64_t delete_keys_max; /* DELETE_KEYS_MAX; tests have less */
    raft_index replay_end;   /* of the log at the start */
    size_t deletions;        /* txns whose keys are being counted */
    bool is_over;            /* nothing is proposed any more */
    bool may_propose;        /* in this round: applying keeps up, and the store is there */
    int64_t next_expire_ns;  /* no deadline is earlier */
    int64_t repeat_ns;       /* of the next look for proposals that were lost */
};

extern const struct part_ops requests_part;

void requests_init(struct requests *requests);
/* Takes a request of kv (proto/kv.h, submit). */
void requests_submit(struct requests *requests, struct kv *kv, struct kv_request *request);
/* Ends a request soon, with CANCELED unless it has another end (proto/kv.h, cancel). */
void requests_cancel(struct requests *requests, struct kv_request *request);
/* Proposes again, at once, all that is open: after a change of leader or of the store. */
void requests_repeat(struct requests *requests);
/* Calls the callbacks of answered requests. Returns true if there were any. */
bool requests_deliver(struct requests *requests);
/* Looks at the request's deadline in time. */
void requests_note_deadline(struct requests *requests, const struct kv_request *request);

/* ---- deletion.c: txns whose keys are being counted ---- */

/* Takes a txn if it deletes ranges. */
bool deletion_takes(struct requests *requests, struct kv *kv, struct kv_request *txn);
/* Ends the txn soon. False: it is not being counted. */
bool deletion_cancel(struct requests *requests, struct kv_request *txn);
/* Goes on with what was counted, so that a member that ends answers it with all others. Returns
 * true if there was any. */
bool deletions_deliver(struct requests *requests);

#endif
