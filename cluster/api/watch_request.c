#include "cluster/api/watch_request.h"

#include "proto/base/wire.h"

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

/* The three kinds of request are a protobuf oneof, so the last one counts if a message has
 * several. */
bool watch_request_decode(struct bytes message, struct watch_request *ret)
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
