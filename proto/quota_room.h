/* How much a write may add to the quota. The store, mounts and publish all use this rule, so that
 * no history is deleted for a write that is refused later.
 *
 *     quota:   [ live | kept history | other history ...... | free ]
 *                                    |<----------- room ---------->|
 *
 * History is deleted for a write, but a little of it counts like live data: deleting that would
 * free little, and end every undo. Once steady writers have displaced even the last day, they need
 * that space, and only the margin is kept. Pure functions.
 */
#ifndef PROTO_QUOTA_ROOM_H
#define PROTO_QUOTA_ROOM_H

#include "proto/kv.h"

#define QUOTA_RECENT_S (24LL * 3600) /* "the last day" */
#define QUOTA_KEPT_PARTS 16          /* at most this part of the quota is kept history */

struct quota_usage {
    uint64_t used, live, limit;    /* bytes; what is used and not live is history */
    enum kv_history_reason reason; /* of the last compaction */
    int64_t history_ns;            /* the time that the history covers */
};

/* Returns the size that is insignificant in a quota of limit bytes. */
uint64_t quota_margin(uint64_t limit);
/* Returns the bytes that a write may add: the room in the picture above. */
uint64_t quota_room(const struct quota_usage *usage);
/* Returns UINT64_MAX if status has no quota. */
uint64_t quota_room_of_status(const struct kv_status *status);

/* Returns how much a mount may save with the disk of its own member; UINT64_MAX unless that is low.
 * A follower raises no alarm, but must store a save before it can confirm it. */
uint64_t disk_room_of_status(const struct kv_status *status);
/* Returns true if that is too little for ordinary saves. */
bool disk_room_is_used_up(const struct kv_status *status);

#endif
