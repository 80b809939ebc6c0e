/* The messages that the feeder exchanges with etcd. Decoders return false for malformed input;
 * their results live in arena. Pure. */
#ifndef CLUSTER_MIRROR_ETCD_MESSAGES_H
#define CLUSTER_MIRROR_ETCD_MESSAGES_H

#include "proto/kv.h"

#define ETCD_RANGE_PATH "/etcdserverpb.KV/Range"
#define ETCD_STATUS_PATH "/etcdserverpb.Maintenance/Status"

struct etcd_page {
    uint64_t cluster_id;
    kv_rev newest;
    struct kv_range_result range;
};

struct etcd_watch_response {
    kv_rev revision;
    bool is_created, is_canceled, is_compacted;
    bool is_fragment; /* its last revision may continue in the next response */
    const char *reason;
    struct kv_event *events;
    size_t count;
};

/* Reads key, range_end, limit, revision, keys_only, count_only and min_mod_revision. */
void etcd_encode_range(const struct kv_range *range, struct buf *ret);
bool etcd_decode_page(struct bytes from, struct arena *arena, struct etcd_page *ret) MUST_USE;

void etcd_encode_watch(struct bytes key, struct bytes end, kv_rev start, struct buf *ret);
void etcd_encode_progress_request(struct buf *ret);
bool etcd_decode_watch_response(struct bytes from, struct arena *arena,
                                struct etcd_watch_response *ret) MUST_USE;

/* Returns true if a response to Status is from a release whose progress notifications neither
 * overtake events nor fail to come: 3.4.31, 3.5.13, and later ones. */
bool etcd_has_reliable_progress(struct bytes status);

#endif
