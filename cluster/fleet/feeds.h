/* Sends the feed (proto/feed.h) of a member's kv to its subscribers. It knows neither connections
 * nor permissions: the caller decides which prefix a subscriber gets.
 *
 * A read barrier confirms that this member has all committed changes. A PROGRESS is the message
 * that tells a subscriber up to which revision it is complete. feeds.c explains cohorts and rounds.
 *
 * Invariants
 *   - A subscriber gets nothing before a read barrier has shown that this member is current and
 *     that the subscriber's position is part of its history.
 *   - Its first PROGRESS follows all changes that were committed before it subscribed, apart from
 *     those that a rollout holds back.
 *   - Subscribers at the same place of the same prefix share each read and each message.
 *   - Nothing is queued for a subscriber that is not ready, and nobody waits for it.
 *   - A prefix that does not change costs no reads, unless a rollout holds its subscribers back.
 *   - A subscriber counts as admitted to a rollout (proto/rollout.h) only after the leader has
 *     stored that.
 *
 * Callbacks run in feeds_turn. They may call anything of this header except feeds_turn and
 * feeds_free. Loop thread only.
 */
#ifndef CLUSTER_FLEET_FEEDS_H
#define CLUSTER_FLEET_FEEDS_H

#include "proto/feed.h"

#define FEEDS_BARRIER_TIMEOUT_MS 3000 /* several elections */
#define FEEDS_LATE_READS_MAX 4        /* at a time, for seeds and subscribers that are behind */

struct feeds;
struct feed_cohort;

/* Embedded in its owner. */
struct feed_subscriber {
    uint64_t host;  /* rollout_host_number, by which a rollout admits it */
    unsigned skips; /* how many periodic PROGRESS messages without news it can miss in a row */
    /* Returns false while the connection has enough to send; call feeds_resume afterwards. */
    bool (*is_ready)(struct feed_subscriber *subscriber);
    /* One message. Take a reference to keep it. */
    void (*send)(struct feed_subscriber *subscriber, struct blob *message);
    /* The last call. Codes:
     *   CONFLICT   its copy is of another cluster or history, and waits for adoption
     *   NO_LEADER  this member has no quorum, or is far behind
     *   CLOSING, and the other errors of a read */
    void (*ended)(struct feed_subscriber *subscriber, const struct err *why);

    /* private */
    struct feed_cohort *cohort;
    struct list link, expecting; /* in its cohort: among all, and those due a PROGRESS */
    struct feed_position position;
    uint64_t barrier, barrier_round; /* the last request, and the first round that covers it */
    uint64_t progress_round;         /* the round of its last PROGRESS */
    uint64_t progress_hash, repeats; /* of the periodic message, and how often it was the same */
};

/* Borrows kv. wake requests a call of feeds_turn. */
struct feeds *feeds_new(struct kv *kv, void (*wake)(void *context), void *context);
/* Returns the time of the next turn that is due without a wake; INT64_MAX: none. Monotonic. */
int64_t feeds_turn(struct feeds *feeds, int64_t now_ms);
/* Ends all subscribers with CLOSING, in the next turn. kv must answer until feeds_is_idle. */
void feeds_stop(struct feeds *feeds);
bool feeds_is_idle(const struct feeds *feeds);
void feeds_free(struct feeds *feeds); /* when idle; accepts NULL */

/* Sets the times of "concordfs host adopt", which decide whether a subscriber with another history
 * must accept this cluster's state (proto/feed.h). */
void feeds_set_adoptions(struct feeds *feeds, struct feed_adoptions adoptions);
/* erasures is for fleet_erasure_find, and is borrowed until the next call. */
void feeds_set_erasures(struct feeds *feeds, struct bytes erasures);

/* prefix must be valid, and is copied. position may be anything that a host has sent. */
void feeds_subscribe(struct feeds *feeds, struct feed_subscriber *subscriber, struct bytes prefix,
                     const struct feed_position *position);
/* Ends it at once, without a call of ended. Harmless after it has ended. */
void feeds_unsubscribe(struct feeds *feeds, struct feed_subscriber *subscriber);
/* Reports that is_ready would return true again. */
void feeds_resume(struct feeds *feeds, struct feed_subscriber *subscriber);
/* Requests a PROGRESS that follows all changes committed so far. barrier is the host's number for
 * the request, which that message repeats. It replaces an earlier request. */
void feeds_request_barrier(struct feeds *feeds, struct feed_subscriber *subscriber,
                           uint64_t barrier);

#endif
