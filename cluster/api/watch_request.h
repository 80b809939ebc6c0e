/* Decodes the requests of the Watch service (WatchRequest in proto/schema/kv.proto). Unknown fields
 * are ignored. Stateless; any thread. */
#ifndef CLUSTER_API_WATCH_REQUEST_H
#define CLUSTER_API_WATCH_REQUEST_H

#include "proto/kv.h"

/* The field numbers of WatchRequest. */
enum watch_request_kind {
    WATCH_REQUEST_UNKNOWN = 0,
    WATCH_REQUEST_CREATE = 1,
    WATCH_REQUEST_CANCEL = 2,
    WATCH_REQUEST_PROGRESS = 3,
};

struct watch_request {
    enum watch_request_kind kind;
    int64_t id; /* to create or cancel */
    struct kv_watch watch;
    bool wants_progress, wants_fragments;
};

/* The keys in ret borrow from message. Returns false if it is malformed. */
bool watch_request_decode(struct bytes message, struct watch_request *ret);

#endif
