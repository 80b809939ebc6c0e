/* etcdserverpb.Watch: a stream has any number of watches, each of them one of the kv's.
 *
 * A client that does not take what it is sent has all its watches paused: they hold their places,
 * and nothing is kept for them. They go on where they stood when it has taken it.
 *
 * Progress that a client asks for is about all its watches at once: each of them is asked, and the
 * lowest revision is told when the last one has answered. A watch that was created meanwhile is
 * asked too. */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/api/event_cache.h"
#include "cluster/api/guard.h"
#include "cluster/api/http.h"
#include "cluster/api/range_cache.h"
#include "cluster/api/reply.h"
#include "cluster/api/services.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"

#define NO_WATCH (-1)                /* id of an answer that is about none, or about all */
#define PROGRESS_MS (10 * 60 * 1000) /* etcd's interval of progress that is told unasked */
#define LEADER_LOST_MS 2000          /* several elections */
#define CONTROLS_MAX 65536           /* answers to requests that a client does not take */

/* Of one api: exists while there are streams. */
struct watch_streams {
    struct list streams;
    struct event_cache cache;
};

struct stream {
    struct rpc_call *call;
    struct api *api;
    struct list link;
    struct list watches;
    int64_t next_id, next_progress_ms;
    size_t controls;
    bool has_chosen_ids; /* the client picked some itself */
    bool is_paused, wants_leader;
    /* progress of all */
    size_t unanswered; /* watches that were asked */
    kv_rev lowest;
    bool is_asked, is_asked_again;
    /* who has asked for its watches, and the users and roles by which they were judged last */
    struct arena arena;
    struct guard guard;
    uint64_t judged;
};

struct watching {
    struct kv_watch watch;
    struct stream *stream; /* NULL: it has ended, or this watch is canceled */
    struct list link;
    int64_t id;
    bool is_created, wants_fragments, wants_progress;
    bool was_told;               /* something since progress was due last */
    bool is_due;                 /* progress of its own was asked for */
    bool is_asked, has_answered; /* about progress of all */
};

/* ---- answers ---- */

struct head {
    int64_t id;
    kv_rev revision, compact_revision;
    bool created, canceled, fragment;
    const char *reason; /* NULL: none */
};

static void send(struct stream *stream, const struct head *head, struct blob *events)
{
    struct buf answer = {0};
    reply_begin(stream->api, head->revision, &answer);
    wire_put_some_u64(&answer, 2, (uint64_t)head->id);
    wire_put_some_u64(&answer, 3, head->created);
    wire_put_some_u64(&answer, 4, head->canceled);
    wire_put_some_u64(&answer, 5, (uint64_t)head->compact_revision);
    if (head->reason)
        wire_put_some_bytes(&answer, 6, bytes_of_text(head->reason));
    wire_put_some_u64(&answer, 7, head->fragment);
    rpc_send(stream->call, buf_bytes(&answer), events);
    buf_release(&answer);
}

static void refuse(struct stream *stream, const char *reason)
{
    send(stream,
         &(struct head){.id = NO_WATCH, .created = true, .canceled = true, .reason = reason}, NULL);
}

/* ---- progress ---- */

static void progress_ask_all(struct stream *stream);

/* Tells the lowest revision when all have answered, those that came later included. */
static void progress_check(struct stream *stream)
{
    if (!stream->is_asked || stream->unanswered)
        return;
    LIST_FOR_EACH(link, &stream->watches)
        if (!container_of(link, struct watching, link)->has_answered) {
            progress_ask_all(stream);
            return;
        }
    stream->is_asked = false;
    if (!list_is_empty(&stream->watches))
        send(stream, &(struct head){.id = NO_WATCH, .revision = stream->lowest}, NULL);
    LIST_FOR_EACH(link, &stream->watches)
        container_of(link, struct watching, link)->has_answered = false;
    if (!stream->is_asked_again)
        return;
    stream->is_asked_again = false;
    stream->lowest = INT64_MAX;
    stream->is_asked = true;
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
    if (!stream)
        return;
    struct api *api = stream->api;
    if (watching->is_due)
        send(stream, &(struct head){.id = watching->id, .revision = revision}, NULL);
    watching->is_due = false;
    if (watching->is_asked) {
        watching->is_asked = false;
        watching->has_answered = true;
        stream->unanswered--;
        if (revision < stream->lowest)
            stream->lowest = revision;
        progress_check(stream);
    }
    reply_flush(api);
}

/* ---- the kv's callbacks ---- */

static void on_created(struct kv_watch *watch, kv_rev revision)
{
    struct watching *watching = container_of(watch, struct watching, watch);
    watching->is_created = true;
    if (!watching->stream)
        return;
    send(watching->stream,
         &(struct head){.id = watching->id, .revision = revision, .created = true}, NULL);
    reply_flush(watching->stream->api);
}

static void pause_all(struct stream *stream)
{
    stream->is_paused = true;
    LIST_FOR_EACH(link, &stream->watches)
        kv_watch_pause(stream->api->kv, &container_of(link, struct watching, link)->watch);
}

/* Cuts what is larger than a client may take into messages; never an event. */
static void send_fragments(struct stream *stream, struct head *head,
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
    if (!stream)
        return;
    struct head head = {.id = watching->id, .revision = revision};
    struct arena arena = {0};
    if (!rpc_is_trusted(stream->call))
        events = events_above(events, count, reply_floor(stream->api), &arena);
    struct blob *body = event_cache_encode(&stream->api->watch_streams->cache, events, count);
    if (watching->wants_fragments && body->size >= REQUEST_SIZE_MAX && count > 1)
        send_fragments(stream, &head, events, count);
    else
        send(stream, &head, body);
    blob_unref(body);
    arena_release(&arena);
    watching->was_told = true;
    if (!stream->is_paused && rpc_unsent(stream->call) > REPLY_UNSENT_MAX)
        pause_all(stream);
    reply_flush(stream->api);
}

/* Takes a watch out of its stream; the kv has it until it has ended. */
static void leave(struct watching *watching)
{
    struct stream *stream = watching->stream;
    list_remove(&watching->link);
    watching->stream = NULL;
    if (watching->is_asked)
        stream->unanswered--;
    progress_check(stream);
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

/* One that was never created is refused. */
static void end_tell(struct watching *watching, enum err_code code, kv_rev compact_revision)
{
    struct stream *stream = watching->stream;
    const struct err *err = &watching->watch.err;
    char reason[DENIAL_SIZE];
    if (code == ERR_CLOSING) {
        reply_fail(stream->call, code, NULL);
    } else if (code == ERR_COMPACTED) {
        if (!watching->is_created)
            send(stream, &(struct head){.id = watching->id, .created = true}, NULL);
        send(stream,
             &(struct head){
                 .id = watching->id, .canceled = true, .compact_revision = compact_revision},
             NULL);
    } else if (code == ERR_DENIED) {
        denial_write(AUTH_REFUSED_DENIED, reason);
        refuse(stream, reason);
    } else {
        refuse(stream, err->text);
    }
}

static void on_ended(struct kv_watch *watch, enum err_code code, kv_rev compact_revision)
{
    struct watching *watching = container_of(watch, struct watching, watch);
    struct stream *stream = watching->stream;
    if (stream) {
        struct api *api = stream->api;
        end_tell(watching, code, compact_revision);
        leave(watching);
        reply_flush(api);
    }
    free(watching);
}

/* ---- requests ---- */

struct creation {
    struct kv_watch watch;
    int64_t id;
    bool wants_progress, wants_fragments;
};

static void filter_take(uint64_t filter, struct kv_watch *ret)
{
    ret->no_put |= filter == 0;
    ret->no_delete |= filter == 1;
}

/* A repeated number comes packed, or one by one. */
static void filters_take(struct cursor *cursor, const struct wire_field *field,
                         struct kv_watch *ret)
{
    if (field->type != WIRE_BYTES) {
        filter_take(wire_u64(cursor, field), ret);
        return;
    }
    struct cursor packed = cursor_of(field->bytes);
    while (packed.rest.size && !packed.failed) {
        uint64_t filter = cursor_varint(&packed);
        if (!packed.failed)
            filter_take(filter, ret);
    }
    cursor->failed |= packed.failed;
}

static bool creation_decode(struct bytes from, struct creation *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    while (wire_next(c, f))
        switch (f->number) {
        case 1:
            ret->watch.key = wire_bytes(c, f);
            break;
        case 2:
            ret->watch.range_end = wire_bytes(c, f);
            break;
        case 3:
            ret->watch.start_revision = wire_i64(c, f);
            break;
        case 4:
            ret->wants_progress = wire_bool(c, f);
            break;
        case 5:
            filters_take(c, f, &ret->watch);
            break;
        case 6:
            ret->watch.want_previous = wire_bool(c, f);
            break;
        case 7:
            ret->id = wire_i64(c, f);
            break;
        case 8:
            ret->wants_fragments = wire_bool(c, f);
            break;
        }
    if (ret->watch.key.size == 0)
        ret->watch.key = BYTES_LITERAL("\0");
    return !cursor.failed;
}

static struct watching *find(const struct stream *stream, int64_t id)
{
    LIST_FOR_EACH(link, &stream->watches) {
        struct watching *watching = container_of(link, struct watching, link);
        if (watching->id == id)
            return watching;
    }
    return NULL;
}

/* Picks an id unless the client has; its own may be in the way. Returns false if it is in use. */
static bool id_pick(struct stream *stream, int64_t *id)
{
    if (*id) {
        stream->has_chosen_ids = true;
        return !find(stream, *id);
    }
    while (stream->has_chosen_ids && find(stream, stream->next_id))
        stream->next_id++;
    *id = stream->next_id++;
    return true;
}

/* The keys go behind the struct. */
static struct watching *watching_new(const struct creation *creation)
{
    struct bytes key = creation->watch.key, end = creation->watch.range_end;
    struct watching *ret = mem_xalloc(sizeof *ret + key.size + end.size);
    *ret = (struct watching){.watch = creation->watch,
                             .id = creation->id,
                             .wants_fragments = creation->wants_fragments,
                             .wants_progress = creation->wants_progress};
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

/* Whether the client may have this watch. It shows its token at the beginning of the stream, and is
 * known by it from then on, unless it has ended. */
static enum auth_refusal judge(struct stream *stream, struct creation *creation)
{
    const struct api *api = stream->api;
    arena_clear(&stream->arena);
    enum auth_refusal refusal = guard_authenticate(stream->call, &stream->arena, &stream->guard);
    if (!refusal)
        refusal = guard_check(api, &stream->guard, AUTH_READ, creation->watch.key,
                              creation->watch.range_end);
    creation->watch.privileged = stream->guard.is_trusted || (api->node && !refusal);
    return refusal;
}

static void create(struct stream *stream, struct creation *creation)
{
    struct err err = {0};
    char reason[DENIAL_SIZE];
    if (creation->watch.start_revision < 0) {
        refuse(stream, "etcdserver: mvcc: required revision has been compacted");
        return;
    }
    enum auth_refusal refusal = judge(stream, creation);
    if (refusal) {
        denial_write(refusal, reason);
        refuse(stream, reason);
        return;
    }
    bool is_valid = kv_validate_watch(&creation->watch, &err) == ERR_OK;
    if (is_valid && !id_pick(stream, &creation->id)) {
        refuse(stream, "mvcc: duplicate watch ID provided on the WatchStream");
        return;
    }
    struct watching *watching = watching_new(creation);
    watching->stream = stream;
    kv_rev floor = creation->watch.start_revision && !rpc_is_trusted(stream->call) && is_valid
                       ? reply_floor(stream->api)
                       : 0;
    if (creation->watch.start_revision < floor) {
        end_tell(watching, ERR_COMPACTED, floor);
        free(watching);
        return;
    }
    list_push_back(&stream->watches, &watching->link);
    kv_watch(stream->api->kv, &watching->watch);
    if (stream->is_paused)
        kv_watch_pause(stream->api->kv, &watching->watch);
}

static void cancel(struct stream *stream, struct bytes message)
{
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    int64_t id = 0;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            id = wire_i64(&cursor, &field);
    struct watching *watching = cursor.failed ? NULL : find(stream, id);
    if (!watching)
        return;
    send(stream, &(struct head){.id = id, .canceled = true}, NULL);
    leave(watching);
    kv_unwatch(stream->api->kv, &watching->watch);
}

static void one_request(struct stream *stream, const struct wire_field *field)
{
    struct creation creation = {0};
    if (field->number == 1 && creation_decode(field->bytes, &creation))
        create(stream, &creation);
    else if (field->number == 1)
        reply_malformed(stream->call, "watch");
    else if (field->number == 2)
        cancel(stream, field->bytes);
    else if (field->number == 3)
        progress_request(stream);
}

static void stream_message(struct rpc_call *call, struct bytes message)
{
    struct stream *stream = *rpc_user(call);
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    stream->controls = rpc_unsent(call) > RPC_UNSENT_LOW ? stream->controls + 1 : 0;
    if (stream->controls > CONTROLS_MAX)
        reply_fail(call, ERR_BUSY, NULL);
    else if (wire_next(&cursor, &field) && field.type == WIRE_BYTES)
        one_request(stream, &field);
    else if (cursor.failed)
        reply_malformed(call, "watch");
}

/* ---- streams ---- */

static void stream_begin(struct rpc_call *call)
{
    struct api *api = rpc_context(call);
    struct stream *stream = mem_xalloc(sizeof *stream);
    *stream = (struct stream){.call = call, .api = api, .wants_leader = reply_wants_leader(call)};
    list_init(&stream->watches);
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
    LIST_FOR_EACH_SAFE(link, &stream->watches) {
        struct watching *watching = container_of(link, struct watching, link);
        list_remove(link);
        watching->stream = NULL;
        kv_unwatch(stream->api->kv, &watching->watch);
    }
    list_remove(&stream->link);
    arena_release(&stream->arena);
    if (list_is_empty(&all->streams)) {
        event_cache_release(&all->cache);
        stream->api->watch_streams = NULL;
        free(all);
    }
    free(stream);
}

/* Ends the watches that their client may not have any more: users or roles have changed since. */
static void judge_again(struct stream *stream)
{
    char reason[DENIAL_SIZE];
    uint64_t revision = guard_revision(stream->api);
    if (stream->judged == revision)
        return;
    stream->judged = revision;
    LIST_FOR_EACH_SAFE(link, &stream->watches) {
        struct watching *watching = container_of(link, struct watching, link);
        enum auth_refusal refusal = guard_check(stream->api, &stream->guard, AUTH_READ,
                                                watching->watch.key, watching->watch.range_end);
        if (!refusal)
            continue;
        denial_write(refusal, reason);
        send(stream, &(struct head){.id = watching->id, .canceled = true, .reason = reason}, NULL);
        leave(watching);
        kv_unwatch(stream->api->kv, &watching->watch);
    }
}

/* Watches that were told nothing since the last time are asked where they are. */
static void stream_tick(struct stream *stream, int64_t now_ms)
{
    if (stream->next_progress_ms == 0)
        stream->next_progress_ms = now_ms + PROGRESS_MS;
    if (now_ms < stream->next_progress_ms)
        return;
    stream->next_progress_ms = now_ms + PROGRESS_MS;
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
    if (api->range_cache)
        range_cache_tick(api->range_cache, now_ms);
    if (!api->watch_streams)
        return;
    event_cache_release(&api->watch_streams->cache); /* it serves within moments */
    bool is_lost = !status.has_quorum && status.quorum_lost_ns > LEADER_LOST_MS * NS_PER_MS;
    LIST_FOR_EACH(link, &api->watch_streams->streams) {
        struct stream *stream = container_of(link, struct stream, link);
        if (is_lost && stream->wants_leader) {
            reply_fail(stream->call, ERR_NO_LEADER, NULL);
            continue;
        }
        judge_again(stream);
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
