/* Cache of watch events in etcd's wire format, so that events are encoded once for all watches that
 * receive them. Watches on the same pattern receive the same events consecutively, so the last few
 * event lists are kept. Loop thread only. */
#ifndef CLUSTER_API_EVENT_CACHE_H
#define CLUSTER_API_EVENT_CACHE_H

#include "proto/kv.h"

#define EVENT_CACHE_LISTS 8 /* lists: patterns that are watched side by side */

struct event_identity;

struct event_cache_list {
    struct blob *body; /* NULL: none */
    struct event_identity *identities;
    size_t count;
};

/* Zeroed memory is an empty one. */
struct event_cache {
    struct event_cache_list lists[EVENT_CACHE_LISTS];
    size_t next;     /* the one that is replaced next */
    uint64_t shared; /* lists that were not written again */
};

/* Removes the previous values that lie below floor, the revision up to which clients have
 * compacted. Returns events itself if there are none, and otherwise a copy in arena. */
const struct kv_event *const *events_above(const struct kv_event *const *events, size_t count,
                                           kv_rev floor, struct arena *arena);
/* The repeated field "events" of a WatchResponse. The caller has a reference to what is
 * returned. */
struct blob *event_cache_encode(struct event_cache *cache, const struct kv_event *const *events,
                                size_t count);
void event_cache_release(struct event_cache *cache);
/* The size of one of them, with its tag. */
size_t event_size(const struct kv_event *event);

#endif
