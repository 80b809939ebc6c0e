/* Turns etcd's keys into items of the feed, and passes them to a mirror. Loop thread only. */
#ifndef CLUSTER_MIRROR_ETCD_ITEMS_H
#define CLUSTER_MIRROR_ETCD_ITEMS_H

#include "cluster/mirror/feeder.h"

/* Set daemon and prefix, which are borrowed, and zero the rest. */
struct etcd_items {
    const struct feeder_context *daemon;
    struct bytes prefix;

    struct buf message;
    kv_time time; /* of the seed or revision */
    bool has_warned;
};

void etcd_items_add(struct etcd_items *items, const struct feed_item *item);
/* kind: FEED_SEED or FEED_BEGIN. */
void etcd_items_begin(struct etcd_items *items, enum feed_kind kind, kv_rev revision);
/* Skips a key that a mirror cannot hold: one of the system range, or a very long one. */
void etcd_items_add_change(struct etcd_items *items, enum kv_event_kind kind,
                           const struct kv_item *item);
/* Passes on what was added. Nothing needs to be released afterwards. */
void etcd_items_flush(struct etcd_items *items);

/* Returns a hash of range, which is equal for etcd's keys and for a mirror's copy of them. */
uint64_t etcd_items_digest(struct bytes prefix, const struct kv_range_result *range);

#endif
