#include "cluster/fleet/feed_read.h"

#include "cluster/fleet/feeds.h"

void feed_read_submit(struct kv *kv, struct feed_read *read, struct feed_query feed,
                      void (*done)(struct kv_request *request, enum err_code code))
{
    read->state = READ_RUNNING;
    read->feed = feed;
    read->query = (struct history_query){
        .kind = HISTORY_FEED, .feed = &read->feed, .serializable = !feed.only_checks};
    read->request = (struct kv_request){.kind = KV_HISTORY_QUERY,
                                        .query = &read->query,
                                        .timeout_ms = FEEDS_BARRIER_TIMEOUT_MS,
                                        .done = done};
    kv_submit(kv, &read->request);
}

void feed_read_finish(struct feed_read *read, enum err_code code)
{
    read->state = READ_DONE;
    read->code = code == ERR_TIMEOUT ? ERR_NO_LEADER : code;
    if (code == ERR_TIMEOUT)
        err_set(&read->request.err, ERR_NO_LEADER, "the member has no quorum");
    read->request.err.code = read->code;
}

void feed_read_release(struct feed_read *read)
{
    kv_request_release(&read->request);
    read->state = READ_NONE;
}
