/* One read of a feed (HISTORY_FEED) for feeds.c. Loop thread only. */
#ifndef CLUSTER_FLEET_FEED_READ_H
#define CLUSTER_FLEET_FEED_READ_H

#include "proto/feed.h"
#include "proto/history.h"

struct feed_read {
    struct kv_request request;
    struct history_query query;
    struct feed_query feed;
    enum { READ_NONE, READ_RUNNING, READ_DONE } state;
    enum err_code code;
};

/* A query that only checks is a read barrier. done must call feed_read_finish. */
void feed_read_submit(struct kv *kv, struct feed_read *read, struct feed_query feed,
                      void (*done)(struct kv_request *request, enum err_code code));
/* Stores the result. A timeout becomes NO_LEADER. */
void feed_read_finish(struct feed_read *read, enum err_code code);
void feed_read_release(struct feed_read *read);

#endif
