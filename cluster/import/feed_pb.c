/* Every revision of etcd has an event, and a response holds whole revisions, so the events alone
 * tell how far the watch has come. A concordfs source also has revisions without a visible event.
 * Progress is requested for those, but only from a silent watch: some releases of etcd send it
 * ahead of events. */
#include "cluster/import/feed.h"

#include <stdlib.h>

#include "cluster/client/patience.h"
#include "cluster/import/source_pb.h"
#include "proto/base/mem.h"
#include "proto/message_pb.h"
#include "proto/schema/kv.pb-c.h"

#define PROGRESS_AFTER_MS 1000
#define SILENCE_MAX_MS 60000

struct feed {
    struct source *source;
    struct feed_consumer consumer;
    struct remote_stream stream;
    bool is_created;
    int failures;                /* since the watch was last confirmed */
    kv_rev revision;             /* 0: not known yet */
    kv_rev start, progress;      /* no event is due at or below these */
    struct arena arena;          /* of response */
    Kv__WatchResponse *response; /* NULL: all of it was handed out */
    size_t next_event;
    int64_t heard_ms;
};

static void send_request(struct feed *feed, const Kv__WatchRequest *request)
{
    struct buf encoded = {0};
    message_append(&request->base, &encoded);
    remote_stream_send(&feed->stream, buf_bytes(&encoded), false);
    buf_release(&encoded);
}

static void request_progress(struct feed *feed)
{
    Kv__WatchProgressRequest progress = KV__WATCH_PROGRESS_REQUEST__INIT;
    Kv__WatchRequest request = KV__WATCH_REQUEST__INIT;
    request.request_union_case = KV__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    send_request(feed, &request);
}

static enum err_code create_watch(struct feed *feed, struct err *err)
{
    Kv__WatchCreateRequest create = KV__WATCH_CREATE_REQUEST__INIT;
    Kv__WatchRequest request = KV__WATCH_REQUEST__INIT;
    create.key = create.range_end = message_field(SOURCE_ALL);
    create.start_revision = feed->revision ? feed->revision + 1 : 0;
    request.request_union_case = KV__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    remote_stream_close(&feed->stream);
    feed->is_created = false;
    enum err_code code =
        remote_stream_open(feed->source->remote, &feed->stream, "/etcdserverpb.Watch/Watch", err);
    if (!code)
        send_request(feed, &request);
    return code;
}

/* Creates the watch again, after it has ended with code. */
static enum err_code resume(struct feed *feed, enum err_code code, struct err *err)
{
    while (code && source_retries(feed->source, code, ++feed->failures))
        code = create_watch(feed, err);
    return code ? err_wrap(err, code, "cannot watch the source") : ERR_OK;
}

static enum err_code take_response(struct feed *feed, struct bytes message, struct err *err)
{
    arena_clear(&feed->arena);
    Kv__WatchResponse *response =
        message_unpack(&kv__watch_response__descriptor, message, &feed->arena);
    if (!response)
        return err_set(err, ERR_CORRUPT, "a watch response of the source is malformed");
    if (response->compact_revision)
        return err_set(err, ERR_COMPACTED, "the source has compacted changes before it sent them");
    if (response->canceled)
        return resume(feed, err_set(err, ERR_DENIED, "canceled: %s", response->cancel_reason), err);
    enum err_code code = source_check_header(feed->source, response->header, err);
    if (code)
        return code;
    feed->heard_ms = deadline_now_ms();
    if (!response->created) {
        feed->response = response;
        feed->next_event = 0;
        return ERR_OK;
    }
    if (!feed->revision)
        feed->start = feed->revision = response->header->revision;
    feed->is_created = true;
    feed->failures = 0;
    return ERR_OK;
}

static enum err_code hand_out_event(struct feed *feed, const Kv__Event *event, struct err *err)
{
    struct kv_item item;
    enum err_code code = source_item(event->kv, feed->response->header->revision, &item, err);
    if (code || item.mod_revision <= feed->start)
        return code;
    if (item.mod_revision <= feed->progress || item.mod_revision < feed->revision)
        return err_set(err, ERR_COMPACTED, "the source has sent changes out of order");
    feed->revision = item.mod_revision;
    return feed->consumer.on_change(feed->consumer.context, &item,
                                    event->type == KV__EVENT__EVENT_TYPE__DELETE, err);
}

/* Passes the events of the response up to the revision limit to the consumer, and keeps the
 * response if it goes beyond. One without events is a progress notification. */
static enum err_code hand_out_response(struct feed *feed, kv_rev limit, struct err *err)
{
    const Kv__WatchResponse *response = feed->response;
    for (; feed->next_event < response->n_events; feed->next_event++) {
        const Kv__Event *event = response->events[feed->next_event];
        if (event->kv && event->kv->mod_revision > limit) {
            feed->revision = limit;
            return ERR_OK;
        }
        enum err_code code = hand_out_event(feed, event, err);
        if (code)
            return code;
    }
    kv_rev reached = response->header->revision < limit ? response->header->revision : limit;
    if (!response->n_events && reached > feed->revision)
        feed->progress = feed->revision = reached;
    feed->response = NULL;
    return ERR_OK;
}

static enum err_code hand_out(struct feed *feed, kv_rev limit, struct err *err)
{
    struct bytes message;
    enum err_code code = feed->response ? hand_out_response(feed, limit, err) : ERR_OK;
    while (!code && !feed->response && remote_stream_take(&feed->stream, &message)) {
        code = take_response(feed, message, err);
        if (!code && feed->response)
            code = hand_out_response(feed, limit, err);
    }
    if (code || feed->response || !feed->stream.has_ended)
        return code;
    code = feed->stream.code ? err_set(err, feed->stream.code, "%s", feed->stream.err.text)
                             : err_set(err, ERR_TIMEOUT, "the source has ended the stream");
    return resume(feed, code, err);
}

/* Runs the connection once. since_ms: when the caller began to wait. */
static enum err_code await(struct feed *feed, int64_t since_ms, kv_rev limit, struct err *err)
{
    int64_t silent_ms = deadline_now_ms() - (feed->heard_ms > since_ms ? feed->heard_ms : since_ms);
    if (silent_ms > SILENCE_MAX_MS)
        return err_set(err, ERR_TIMEOUT, "the watch on the source delivers nothing");
    int64_t until_ms = deadline_after_ms(PROGRESS_AFTER_MS);
    remote_turn(feed->source->remote, PROGRESS_AFTER_MS);
    if (feed->is_created && !deadline_left_ms(until_ms))
        request_progress(feed);
    return hand_out(feed, limit, err);
}

enum err_code feed_poll(struct feed *feed, struct err *err)
{
    return hand_out(feed, INT64_MAX, err);
}

enum err_code feed_advance(struct feed *feed, kv_rev revision, struct err *err)
{
    int64_t since_ms = deadline_now_ms();
    if (revision < feed->revision)
        return err_set(err, ERR_CONFLICT,
                       "the revision of the source has decreased; was it restored?");
    enum err_code code = hand_out(feed, revision, err);
    while (!code && feed->revision < revision)
        code = await(feed, since_ms, revision, err);
    return code;
}

kv_rev feed_revision(const struct feed *feed)
{
    return feed->revision;
}

enum err_code feed_open(struct feed **ret, struct source *source, struct feed_consumer consumer,
                        struct err *err)
{
    struct feed *feed = mem_xzalloc(sizeof *feed);
    int64_t since_ms = deadline_now_ms();
    *feed = (struct feed){.source = source, .consumer = consumer};
    enum err_code code = resume(feed, create_watch(feed, err), err);
    while (!code && !feed->revision)
        code = await(feed, since_ms, INT64_MAX, err);
    if (code)
        feed_close(feed);
    else
        *ret = feed;
    return code;
}

void feed_close(struct feed *feed)
{
    if (!feed)
        return;
    remote_stream_close(&feed->stream);
    arena_release(&feed->arena);
    free(feed);
}
