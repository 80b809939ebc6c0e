/* Keeps a recent copy of a range of system keys. A watch tells when it is outdated, and it is read
 * again when its owner asks for it. So a range that nobody needs costs no reads.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_RANGE_FOLLOWER_H
#define CLUSTER_FLEET_RANGE_FOLLOWER_H

#include "proto/kv.h"

struct range_follower {
    /* filled in by the caller; all else is zeroed */
    struct kv *kv;
    struct bytes key, end; /* borrowed */
    /* The range has changed, a read has succeeded, or a stopped follower may be idle. After a
     * failure there is no call: the next range_follower_update tries again. */
    void (*wake)(void *context);
    void *context;

    /* private */
    struct kv_watch watch;
    /* One read, shown, holds the copy while the other fetches the next. When that has ended,
     * arrived points to it until range_follower_update. */
    struct kv_request reads[2];
    struct kv_request *shown, *arrived;
    uint64_t changes, read_changes, shown_changes; /* the count now, and when a read began */
    bool is_watching, is_stopping;
};

/* Starts the watch, and a read if the copy is outdated. Returns true if it has replaced the copy by
 * a read that has ended; nothing else does, apart from range_follower_stop. */
bool range_follower_update(struct range_follower *follower);
/* Returns the copy, in request->result.range and as of request->revision, or NULL. Its items have
 * their times. */
const struct kv_request *range_follower_copy(const struct range_follower *follower);
/* Returns true if there is a copy, and no later change is known. */
bool range_follower_is_current(const struct range_follower *follower);
/* Notes a change that the watch may not have told yet. */
void range_follower_invalidate(struct range_follower *follower);

/* Drops the copy, and ends watch and read. It holds no memory once it is idle; then
 * range_follower_update starts it again. */
void range_follower_stop(struct range_follower *follower);
bool range_follower_is_idle(const struct range_follower *follower);

#endif
