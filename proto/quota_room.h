/* How much a write may add to the quota. The store, mounts and publish all use this rule, so that
 * no history is deleted for a write that is refused later.
 *
 *     quota:   [ live | kept history | other history ...... | free ]
 *                                    |<----------- room ---------->|
 *
 * History is deleted for a write, but a little of it counts like live data: deleting that would
 * free little, and end every undo. Pure functions.
 */
#ifndef PROTO_QUOTA_ROOM_H
#define PROTO_QUOTA_ROOM_H

#include "proto/kv.h"

struct quota_usage {
    uint64_t used, live, limit; /* bytes; what is used and not live is history */
    uint64_t key_count, revision_count;
    bool is_cut_short; /* the last compaction was made for the quota */
};

/* Returns the size that is insignificant in a quota of limit bytes. */
uint64_t quota_margin(uint64_t limit);
uint64_t quota_room(const struct quota_usage *usage);
/* Returns UINT64_MAX if status has no quota. */
uint64_t quota_room_of_status(const struct kv_status *status);

#endif
