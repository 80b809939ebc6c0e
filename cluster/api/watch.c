/* etcdserverpb.Watch. A stream has any number of watches, and each is one kv_watch.
 *
 * If a client does not read, all its watches are paused. They keep their positions, and no events
 * are queued for them. They continue from there when the client has read.
 *
 * A client's progress request concerns all its watches. Each is asked for its revision, also one
 * that is created meanwhile, and the lowest is sent when all have reported. Separately, a watch
 * that wants it gets a periodic notification of its own. Clients resume after the revision of a
 * notification, so none is sent that lies before the start of a watch or before an event that it
 * has received.
 *
 * Clients match the responses to their create requests by order. The kv creates a watch a moment
 * later, so responses to later requests are held until then. */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/api/event_cache.h"
#include "cluster/api/guard.h"
#include "cluster/api/http.h"
#include "cluster/api/range_cache.h"
#include "cluster/api/reply.h"
#include "cluster/api/services.h"
#include "cluster/api/watch_quota.h"
#include "proto/base/block_pool.h"
#include "proto/base/hash.h"
#include "proto/base/hash_table.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"
#include "proto/kv.h"

/* ---- decoding a request ---- */

/* Decodes the requests of the Watch service (WatchRequest in proto/schema/kv.proto). Unknown fields
 * are ignored. Stateless; any thread. */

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

/* Field numbers of WatchCreateRequest and WatchCancelRequest. */
enum {
    CREATE_KEY = 1,
    CREATE_RANGE_END = 2,
    CREATE_START_REVISION = 3,
    CREATE_PROGRESS_NOTIFY = 4,
    CREATE_FILTERS = 5,
    CREATE_PREV_KV = 6,
    CREATE_WATCH_ID = 7,
    CREATE_FRAGMENT = 8,
};
enum { CANCEL_WATCH_ID = 1 };

enum { FILTER_NO_PUT = 0, FILTER_NO_DELETE = 1 };

static void filter_add(uint64_t filter, struct kv_watch *ret)
{
    ret->no_put |= filter == FILTER_NO_PUT;
    ret->no_delete |= filter == FILTER_NO_DELETE;
}

/* Protobuf has two encodings for a repeated number: all elements packed into one field of bytes, or
 * one field for each element. */
static void filters_decode(struct cursor *cursor, const struct wire_field *field,
                           struct kv_watch *ret)
{
    if (field->type != WIRE_BYTES) {
        filter_add(wire_u64(cursor, field), ret);
        return;
    }
    struct cursor packed = cursor_of(field->bytes);
    while (packed.rest.size && !packed.failed) {
        uint64_t filter = cursor_varint(&packed);
        if (!packed.failed)
            filter_add(filter, ret);
    }
    cursor->failed |= packed.failed;
}

static void create_field_decode(struct cursor *cursor, const struct wire_field *field,
                                struct watch_request *ret)
{
    switch (field->number) {
    case CREATE_KEY:
        ret->watch.key = wire_bytes(cursor, field);
        break;
    case CREATE_RANGE_END:
        ret->watch.range_end = wire_bytes(cursor, field);
        break;
    case CREATE_START_REVISION:
        ret->watch.start_revision = wire_i64(cursor, field);
        break;
    case CREATE_PROGRESS_NOTIFY:
        ret->wants_progress = wire_bool(cursor, field);
        break;
    case CREATE_FILTERS:
        filters_decode(cursor, field, &ret->watch);
        break;
    case CREATE_PREV_KV:
        ret->watch.want_previous = wire_bool(cursor, field);
        break;
    case CREATE_WATCH_ID:
        ret->id = wire_i64(cursor, field);
        break;
    case CREATE_FRAGMENT:
        ret->wants_fragments = wire_bool(cursor, field);
        break;
    default:
        break;
    }
}

static bool body_decode(struct bytes body, struct watch_request *ret)
{
    struct cursor cursor = cursor_of(body);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (ret->kind == WATCH_REQUEST_CREATE)
            create_field_decode(&cursor, &field, ret);
        else if (ret->kind == WATCH_REQUEST_CANCEL && field.number == CANCEL_WATCH_ID)
            ret->id = wire_i64(&cursor, &field);
    if (!ret->watch.key.size)
        ret->watch.key = BYTES_LITERAL("\0"); /* the smallest key */
    return !cursor.failed;
}

/* The keys in ret borrow from message. Returns false if it is malformed.
 * The three kinds of request are a protobuf oneof, so the last one counts if a message has
 * several. */
static bool watch_request_decode(struct bytes message, struct watch_request *ret)
{
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    struct bytes body = BYTES_EMPTY;
    *ret = (struct watch_request){0};
    while (wire_next(&cursor, &field))
        if (field.number <= WATCH_REQUEST_PROGRESS) {
            ret->kind = (enum watch_request_kind)field.number;
            body = wire_bytes(&cursor, &field);
        }
    return !cursor.failed && body_decode(body, ret);
}

/* ---- streams and their watches ---- */

#define NO_WATCH (-1)                /* id of an answer that is about none, or about all */
#define PROGRESS_MS (10 * 60 * 1000) /* etcd's default interval of progress notifications */
/* Requests that a client may send while it does not read, besides creating and canceling each of
 * its watches. */
#define UNREAD_REQUESTS_MAX 4096

/* Field numbers of WatchResponse. */
enum {
    RESPONSE_WATCH_ID = 2,
    RESPONSE_CREATED = 3,
    RESPONSE_CANCELED = 4,
    RESPONSE_COMPACT_REVISION = 5,
    RESPONSE_CANCEL_REASON = 6,
    RESPONSE_FRAGMENT = 7,
};

/* Of one api: exists while there are streams. */
struct watch_streams {
    struct list streams;
    struct event_cache cache;
    struct buf head; /* of the response that is being sent */
};

struct stream {
    struct rpc_call *call;
    struct api *api;
    struct list link;
    struct list watches;
    struct hash_table by_id;   /* the same watches */
    struct list closing;       /* canceled watches that the kv still has */
    struct watching *creating; /* the last watch that the kv has yet to create; NULL: none */
    int64_t next_id, next_progress_ms;
    size_t watches_peak, unread_requests;
    bool is_paused, wants_leader;
    /* The client's progress request. is_asked: one is in progress. is_asked_again: another has
     * arrived meanwhile, and starts afterwards. */
    size_t unanswered; /* watches that were asked and have not reported yet */
    kv_rev lowest;     /* of the revisions that were reported so far */
    bool is_asked, is_asked_again;
    /* the established user, and the guard_revision at which its watches were last authorized */
    struct arena arena;
    struct guard guard;
    uint64_t authorized;
};

struct watching {
    struct kv_watch watch;
    struct stream *stream; /* NULL: the stream has ended */
    struct list link;
    struct hash_link by_id;
    struct watch_charge charge;
    struct buf held; /* responses that follow the one to its creation, each with its size */
    int64_t id;
    kv_rev position; /* progress below this would make its client repeat events */
    bool is_created, wants_fragments, wants_progress;
    bool is_closing;
    /* it has had events since the last periodic notification was due */
    bool was_told;
    bool is_due;                 /* its periodic notification is to be sent */
    bool is_asked, has_answered; /* for the client's progress request */
};

/* ---- answers ---- */

struct response_head {
    int64_t id;
    kv_rev revision, compact_revision;
    bool created, canceled, fragment;
    const char *reason; /* NULL: none */
};

static void head_encode(struct stream *stream, const struct response_head *head, struct buf *ret)
{
    reply_begin(stream->api, head->revision, ret);
    wire_put_some_u64(ret, RESPONSE_WATCH_ID, (uint64_t)head->id);
    wire_put_some_u64(ret, RESPONSE_CREATED, head->created);
    wire_put_some_u64(ret, RESPONSE_CANCELED, head->canceled);
    wire_put_some_u64(ret, RESPONSE_COMPACT_REVISION, (uint64_t)head->compact_revision);
    if (head->reason)
        wire_put_some_bytes(ret, RESPONSE_CANCEL_REASON, bytes_of_text(head->reason));
    wire_put_some_u64(ret, RESPONSE_FRAGMENT, head->fragment);
}

static void send(struct stream *stream, const struct response_head *head, struct blob *events)
{
    struct buf *encoded = &stream->api->watch_streams->head;
    buf_clear(encoded);
    head_encode(stream, head, encoded);
    rpc_send(stream->call, buf_bytes(encoded), events);
}

/* Sends a response after those to all earlier create requests. */
static void send_in_order(struct stream *stream, const struct response_head *head)
{
    enum { HELD_RESPONSE = 1 };
    struct buf response = {0};
    head_encode(stream, head, &response);
    if (stream->creating)
        wire_put_bytes(&stream->creating->held, HELD_RESPONSE, buf_bytes(&response));
    else
        rpc_send(stream->call, buf_bytes(&response), NULL);
    buf_release(&response);
}

/* Call after the response to the creation of watching. */
static void send_held(struct watching *watching)
{
    struct stream *stream = watching->stream;
    struct cursor cursor = cursor_of(buf_bytes(&watching->held));
    struct wire_field field;
    while (wire_next(&cursor, &field))
        rpc_send(stream->call, field.bytes, NULL);
    buf_release(&watching->held);
    if (stream->creating == watching)
        stream->creating = NULL;
}

/* etcd refuses a create request with a response that is both "created" and "canceled". */
static struct response_head refusal_head(const char *reason)
{
    return (struct response_head){
        .id = NO_WATCH, .created = true, .canceled = true, .reason = reason};
}

static void refuse(struct stream *stream, const char *reason)
{
    struct response_head head = refusal_head(reason);
    send_in_order(stream, &head);
}

static void pause_if_unread(struct stream *stream)
{
    if (stream->is_paused || rpc_unsent(stream->call) <= REPLY_UNSENT_MAX)
        return;
    stream->is_paused = true;
    LIST_FOR_EACH(link, &stream->watches)
        kv_watch_pause(stream->api->kv, &container_of(link, struct watching, link)->watch);
}

/* ---- progress ---- */

static void progress_ask_all(struct stream *stream);

static bool is_before_start(const struct watching *watching, kv_rev revision)
{
    return revision < watching->watch.start_revision - 1;
}

/* Sends the lowest revision that the watches have reported. As in etcd, there is no response if it
 * lies before the start of one. Returns false if they must report again, because one has received
 * later events meanwhile. */
static bool progress_send(struct stream *stream)
{
    bool is_early = list_is_empty(&stream->watches), is_stale = false;
    LIST_FOR_EACH(link, &stream->watches) {
        struct watching *watching = container_of(link, struct watching, link);
        watching->has_answered = false;
        is_early |= is_before_start(watching, stream->lowest);
        is_stale |= stream->lowest < watching->position;
    }
    if (!is_early && !is_stale)
        send(stream, &(struct response_head){.id = NO_WATCH, .revision = stream->lowest}, NULL);
    return !is_stale;
}

/* Responds when all watches have reported, including those that were created meanwhile. */
static void progress_check(struct stream *stream)
{
    if (!stream->is_asked || stream->unanswered)
        return;
    LIST_FOR_EACH(link, &stream->watches)
        if (!container_of(link, struct watching, link)->has_answered) {
            progress_ask_all(stream);
            return;
        }
    if (progress_send(stream)) {
        stream->is_asked = stream->is_asked_again && !list_is_empty(&stream->watches);
        stream->is_asked_again = false;
    }
    stream->lowest = INT64_MAX;
    if (stream->is_asked)
        progress_ask_all(stream);
}

static void progress_ask_all(struct stream *stream)
{
    LIST_FOR_EACH(link, &stream->watches) {
        struct watching *watching = container_of(link, struct watching, link);
        if (watching->is_asked || watching->has_answered)
            continue;
        watching->is_asked = true;
        stream->unanswered++;
        kv_watch_progress(stream->api->kv, &watching->watch);
    }
}

static void progress_request(struct stream *stream)
{
    if (stream->is_asked) {
        stream->is_asked_again = true;
        return;
    }
    if (list_is_empty(&stream->watches))
        return;
    stream->is_asked = true;
    stream->lowest = INT64_MAX;
    progress_ask_all(stream);
}

static void on_progress(struct kv_watch *watch, kv_rev revision)
{
    struct watching *watching = container_of(watch, struct watching, watch);
    struct stream *stream = watching->stream;
    if (!stream || watching->is_closing)
        return;
    struct api *api = stream->api;
    if (watching->is_due && !is_before_start(watching, revision) && revision >= watching->position)
        send(stream, &(struct response_head){.id = watching->id, .revision = revision}, NULL);
    watching->is_due = false;
    if (watching->is_asked) {
        watching->is_asked = false;
        watching->has_answered = true;
        stream->unanswered--;
        if (revision < stream->lowest)
            stream->lowest = revision;
        progress_check(stream);
    }
    pause_if_unread(stream);
    reply_flush(api);
}

/* ---- the kv's callbacks ---- */

static void on_created(struct kv_watch *watch, kv_rev revision)
{
    struct watching *watching = container_of(watch, struct watching, watch);
    struct stream *stream = watching->stream;
    watching->is_created = true;
    if (!stream)
        return;
    if (!watch->start_revision)
        watching->position = revision;
    send(stream, &(struct response_head){.id = watching->id, .revision = revision, .created = true},
         NULL);
    send_held(watching);
    if (watching->is_closing)
        kv_unwatch(stream->api->kv, watch);
    reply_flush(stream->api);
}

/* Sends events as several responses, each below REQUEST_SIZE_MAX unless a single event is larger.
 * All but the last are marked as fragments. */
static void send_fragments(struct stream *stream, struct response_head *head,
                           const struct kv_event *const *events, size_t count)
{
    for (size_t begin = 0, end; begin < count; begin = end) {
        size_t size = event_size(events[begin]);
        for (end = begin + 1; end < count; end++) {
            size += event_size(events[end]);
            if (size >= REQUEST_SIZE_MAX)
                break;
        }
        struct event_cache cache = {0};
        struct blob *body = event_cache_encode(&cache, events + begin, end - begin);
        head->fragment = end < count;
        send(stream, head, body);
        blob_unref(body);
        event_cache_release(&cache);
    }
}

static void on_events(struct kv_watch *watch, const struct kv_event *const *events, size_t count,
                      kv_rev revision)
{
    struct watching *watching = container_of(watch, struct watching, watch);
    struct stream *stream = watching->stream;
    if (!stream || watching->is_closing)
        return;
    struct response_head head = {.id = watching->id, .revision = revision};
    struct arena arena = {0};
    if (!rpc_is_trusted(stream->call))
        events = events_above(events, count, reply_floor(stream->api), &arena);
    struct blob *body = event_cache_encode(&stream->api->watch_streams->cache, events, count);
    if (watching->wants_fragments && body->size >= REQUEST_SIZE_MAX && count > 1)
        send_fragments(stream, &head, events, count);
    else
        send(stream, &head, body);
    blob_unref(body);
    watching->was_told = true;
    if (count)
        watching->position = events[count - 1]->item.mod_revision;
    arena_release(&arena);
    pause_if_unread(stream);
    reply_flush(stream->api);
}

/* Takes a watch out of service, and frees its id. It is charged until the kv has ended it. */
static void leave(struct watching *watching)
{
    struct stream *stream = watching->stream;
    list_remove(&watching->link);
    hash_table_remove(&stream->by_id, &watching->by_id);
    list_push_back(&stream->closing, &watching->link);
    watching->is_closing = true;
    if (watching->is_asked)
        stream->unanswered--;
    progress_check(stream);
}

/* reason: NULL if the client has requested it. A watch that is not created yet ends in on_created,
 * so that its client gets both responses. */
static void cancel(struct watching *watching, const char *reason)
{
    struct stream *stream = watching->stream;
    send_in_order(stream,
                  &(struct response_head){.id = watching->id, .canceled = true, .reason = reason});
    leave(watching);
    if (watching->is_created)
        kv_unwatch(stream->api->kv, &watching->watch);
}

#define DENIAL_SIZE (REPLY_TEXT_SIZE + 64)

/* A refusal as Go's gRPC writes one, which is what etcd's clients look for. */
static void denial_write(enum auth_refusal refusal, char ret[DENIAL_SIZE])
{
    struct err err;
    char text[REPLY_TEXT_SIZE];
    enum grpc_status status = reply_error(auth_refuse(refusal, &err), &err, text);
    const char *name = status == GRPC_PERMISSION_DENIED ? "PermissionDenied"
                       : status == GRPC_UNAUTHENTICATED ? "Unauthenticated"
                                                        : "InvalidArgument";
    snprintf(ret, DENIAL_SIZE, "rpc error: code = %s desc = %s", name, text);
}

/* Reports why the kv has ended a watch. If the member stops, the whole stream fails. After a
 * compaction, the client gets "created", unless it has that already, and then "canceled" with the
 * revision. Damage cancels a running watch by its id. Anything else is sent as a refused
 * creation. */
static void end_send(struct watching *watching, enum err_code code, kv_rev compact_revision)
{
    struct stream *stream = watching->stream;
    struct response_head head = refusal_head(watching->watch.err.text);
    if (code == ERR_CLOSING) {
        reply_fail(stream->call, code, NULL);
        return;
    }
    if (code == ERR_COMPACTED) {
        if (!watching->is_created)
            send(stream, &(struct response_head){.id = watching->id, .created = true}, NULL);
        head = (struct response_head){
            .id = watching->id, .canceled = true, .compact_revision = compact_revision};
    } else if (code == ERR_CORRUPT && watching->is_created) {
        head.id = watching->id;
        head.created = false;
    }
    send(stream, &head, NULL);
}

static void on_ended(struct kv_watch *watch, enum err_code code, kv_rev compact_revision)
{
    struct watching *watching = container_of(watch, struct watching, watch);
    struct stream *stream = watching->stream;
    if (stream) {
        /* A canceled watch has had its last response, unless the client still waits for that to its
         * create request. */
        if (!watching->is_closing || !watching->is_created)
            end_send(watching, code, compact_revision);
        send_held(watching);
        if (!watching->is_closing)
            leave(watching);
        list_remove(&watching->link);
        watch_quota_release(&watching->charge);
        reply_flush(stream->api);
    }
    free(watching);
}

/* ---- requests ---- */

/* Clients choose ids, so the hash also depends on something that they do not know. */
static uint64_t id_hash(const struct stream *stream, int64_t id)
{
    return hash_u64(hash_u64((uintptr_t)stream) ^ (uint64_t)id);
}

static struct watching *find(const struct stream *stream, int64_t id)
{
    HASH_TABLE_FOR_HASH(link, &stream->by_id, id_hash(stream, id)) {
        struct watching *watching = container_of(link, struct watching, by_id);
        if (watching->id == id)
            return watching;
    }
    return NULL;
}

/* Picks a free id if *id is 0, skipping those that the client has chosen. Returns false if the
 * client's own id is in use. */
static bool id_pick(struct stream *stream, int64_t *id)
{
    if (*id)
        return !find(stream, *id);
    while (find(stream, stream->next_id))
        stream->next_id++;
    *id = stream->next_id++;
    return true;
}

/* The keys go behind the struct. */
static struct watching *watching_new(const struct watch_request *request)
{
    struct bytes key = request->watch.key, end = request->watch.range_end;
    struct watching *ret = mem_xalloc(sizeof *ret + key.size + end.size);
    *ret = (struct watching){.watch = request->watch,
                             .id = request->id,
                             .wants_fragments = request->wants_fragments,
                             .wants_progress = request->wants_progress};
    uint8_t *place = (uint8_t *)(ret + 1);
    memcpy(place, key.data, key.size);
    ret->watch.key = bytes_of(place, key.size);
    if (end.size)
        memcpy(place + key.size, end.data, end.size);
    ret->watch.range_end = bytes_of(place + key.size, end.size);
    ret->watch.created = on_created;
    ret->watch.events = on_events;
    ret->watch.progress = on_progress;
    ret->watch.ended = on_ended;
    return ret;
}

/* Authenticates the client of a stream. The first success establishes the stream's user; a failure
 * does not affect the watches that exist. */
static enum auth_refusal authenticate(struct stream *stream)
{
    struct arena arena = {0};
    struct guard guard;
    enum auth_refusal refusal = guard_authenticate(stream->call, &arena, &guard);
    if (!refusal && !stream->guard.client.user.size) {
        stream->guard = guard;
        if (guard.client.user.size)
            stream->guard.client.user = arena_copy(&stream->arena, guard.client.user);
        guard_establish(&stream->guard);
    }
    arena_release(&arena);
    return refusal;
}

static enum auth_refusal authorize(const struct stream *stream, const struct kv_watch *watch)
{
    return guard_check(stream->api, &stream->guard, AUTH_READ, watch->key, watch->range_end);
}

/* Checks the client and the request, and picks the id. Returns false after sending a refusal. */
static bool create_admit(struct stream *stream, struct watch_request *request)
{
    struct err err = {0};
    char denial[DENIAL_SIZE];
    if (request->watch.start_revision < 0) {
        refuse(stream, "etcdserver: mvcc: required revision has been compacted");
        return false;
    }
    enum auth_refusal refusal = authenticate(stream);
    if (!refusal)
        refusal = authorize(stream, &request->watch);
    /* With a node, authorize has decided on access to the system range, so the kv need not refuse
     * it. */
    request->watch.privileged = stream->guard.is_trusted || stream->api->node;
    enum err_code code = kv_validate_watch(&request->watch, &err);
    if (refusal || code == ERR_DENIED) {
        denial_write(refusal ? refusal : AUTH_REFUSED_DENIED, denial);
        refuse(stream, denial);
    } else if (code != ERR_OK) {
        refuse(stream, err.text);
    } else if (!id_pick(stream, &request->id)) {
        refuse(stream, "mvcc: duplicate watch ID provided on the WatchStream");
    } else {
        return true;
    }
    return false;
}

static void start(struct stream *stream, struct watching *watching)
{
    watching->stream = stream;
    list_push_back(&stream->watches, &watching->link);
    hash_table_insert(&stream->by_id, &watching->by_id, id_hash(stream, watching->id));
    if (stream->by_id.count > stream->watches_peak)
        stream->watches_peak = stream->by_id.count;
    stream->creating = watching;
    kv_watch(stream->api->kv, &watching->watch);
    if (stream->is_paused)
        kv_watch_pause(stream->api->kv, &watching->watch);
}

static void create(struct stream *stream, struct watch_request *request)
{
    const struct kv_watch *watch = &request->watch;
    struct watch_charge charge = {0};
    if (!create_admit(stream, request))
        return;
    kv_rev floor =
        watch->start_revision && !rpc_is_trusted(stream->call) ? reply_floor(stream->api) : 0;
    /* The store may still have revisions that clients have compacted, so the kv would not refuse
     * them. Only trusted clients may watch those. */
    if (watch->start_revision < floor) {
        send_in_order(stream, &(struct response_head){.id = request->id, .created = true});
        send_in_order(stream, &(struct response_head){
                                  .id = request->id, .canceled = true, .compact_revision = floor});
    } else if (watch_quota_charge(stream->call, watch->key.size + watch->range_end.size, &charge)) {
        struct watching *watching = watching_new(request);
        watching->charge = charge;
        start(stream, watching);
    } else {
        refuse(stream, "etcdserver: too many watches on this member");
    }
}

/* Counts a request. Returns true if the responses that its client has not read reach the limit. */
static bool count_unread(struct stream *stream)
{
    size_t held = stream->creating ? stream->creating->held.size : 0;
    bool is_unread = rpc_unsent(stream->call) + held > RPC_UNSENT_LOW;
    stream->unread_requests = is_unread ? stream->unread_requests + 1 : 0;
    return stream->unread_requests > UNREAD_REQUESTS_MAX + 2 * stream->watches_peak;
}

static void stream_message(struct rpc_call *call, struct bytes message)
{
    struct stream *stream = *rpc_user(call);
    struct watch_request request;
    if (count_unread(stream)) {
        reply_fail(call, ERR_BUSY, NULL);
    } else if (!watch_request_decode(message, &request)) {
        reply_malformed(call, "watch");
    } else if (request.kind == WATCH_REQUEST_CREATE) {
        create(stream, &request);
    } else if (request.kind == WATCH_REQUEST_PROGRESS) {
        progress_request(stream);
    } else if (request.kind == WATCH_REQUEST_CANCEL) {
        struct watching *watching = find(stream, request.id);
        if (watching)
            cancel(watching, NULL);
    }
}

/* ---- the life of a stream ---- */

static void stream_begin(struct rpc_call *call)
{
    struct api *api = rpc_context(call);
    struct stream *stream = mem_xalloc(sizeof *stream);
    *stream = (struct stream){.call = call, .api = api, .wants_leader = reply_wants_leader(call)};
    list_init(&stream->watches);
    list_init(&stream->closing);
    if (!api->watch_streams) {
        api->watch_streams = mem_xzalloc(sizeof *api->watch_streams);
        list_init(&api->watch_streams->streams);
    }
    list_push_back(&api->watch_streams->streams, &stream->link);
    *rpc_user(call) = stream;
    (void)reply_require_leader(call);
}

static void stream_drained(struct rpc_call *call)
{
    struct stream *stream = *rpc_user(call);
    if (!stream->is_paused)
        return;
    stream->is_paused = false;
    LIST_FOR_EACH(link, &stream->watches)
        kv_watch_resume(stream->api->kv, &container_of(link, struct watching, link)->watch);
}

static void stream_ended(struct rpc_call *call)
{
    struct stream *stream = *rpc_user(call);
    struct watch_streams *all = stream->api->watch_streams;
    list_splice_back(&stream->watches, &stream->closing);
    hash_table_release(&stream->by_id);
    LIST_FOR_EACH_SAFE(link, &stream->watches) {
        struct watching *watching = container_of(link, struct watching, link);
        list_remove(link);
        watching->stream = NULL;
        buf_release(&watching->held);
        watch_quota_release(&watching->charge);
        kv_unwatch(stream->api->kv, &watching->watch);
    }
    list_remove(&stream->link);
    arena_release(&stream->arena);
    if (list_is_empty(&all->streams)) {
        event_cache_release(&all->cache);
        buf_release(&all->head);
        stream->api->watch_streams = NULL;
        free(all);
    }
    free(stream);
}

/* Cancels the watches whose user has lost the permission, if users or roles have changed. A stream
 * from before authentication was enabled has no user yet. */
static void authorize_again(struct stream *stream, uint64_t revision)
{
    char reason[DENIAL_SIZE];
    if (stream->authorized == revision)
        return;
    stream->authorized = revision;
    if (!stream->guard.client.user.size)
        (void)authenticate(stream);
    LIST_FOR_EACH_SAFE(link, &stream->watches) {
        struct watching *watching = container_of(link, struct watching, link);
        enum auth_refusal refusal = authorize(stream, &watching->watch);
        if (!refusal)
            continue;
        denial_write(refusal, reason);
        cancel(watching, reason);
    }
}

/* Once per interval, requests a progress notification for each watch that wants one and has had no
 * events in that interval. */
static void stream_tick(struct stream *stream, int64_t now_ms)
{
    int64_t interval_ms = stream->api->progress_ms ? stream->api->progress_ms : PROGRESS_MS;
    if (stream->next_progress_ms == 0)
        stream->next_progress_ms = now_ms + interval_ms;
    if (now_ms < stream->next_progress_ms)
        return;
    /* A late tick does not lengthen the following interval. */
    stream->next_progress_ms =
        now_ms + interval_ms - (now_ms - stream->next_progress_ms) % interval_ms;
    LIST_FOR_EACH(link, &stream->watches) {
        struct watching *watching = container_of(link, struct watching, link);
        watching->is_due = watching->wants_progress && !watching->was_told;
        watching->was_told = false;
        if (watching->is_due)
            kv_watch_progress(stream->api->kv, &watching->watch);
    }
}

void api_tick(struct api *api, int64_t now_ms)
{
    struct kv_status status;
    kv_status_get(api->kv, &status);
    metrics_note_leader(api, &status);
    block_pool_tick();
    if (api->range_cache)
        range_cache_tick(api->range_cache, now_ms);
    if (!api->watch_streams)
        return;
    event_cache_release(&api->watch_streams->cache); /* entries are reused only briefly */
    uint64_t auth_revision = guard_revision(api);
    bool is_lost = reply_is_leader_lost(api);
    LIST_FOR_EACH(link, &api->watch_streams->streams) {
        struct stream *stream = container_of(link, struct stream, link);
        if (is_lost && stream->wants_leader) {
            reply_fail(stream->call, ERR_NO_LEADER, NULL);
            continue;
        }
        authorize_again(stream, auth_revision);
        stream_tick(stream, now_ms);
    }
    reply_flush(api);
}

static const struct rpc_method methods[] = {
    {.path = "/etcdserverpb.Watch/Watch",
     .access = GUARD_LATER,
     .begin = stream_begin,
     .message = stream_message,
     .drained = stream_drained,
     .ended = stream_ended},
};

const struct service watch_service = SERVICE(methods);
