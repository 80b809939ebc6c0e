#include "cluster/api/range_stream.h"

#include "cluster/api/response.h"
#include "cluster/api/unary.h"
#include "mvcc/index/range.h"
#include "proto/base/check.h"
#include "proto/base/wire.h"
#include "proto/request.h"

#define RANGE_RESPONSE_FIELD 1 /* of RangeStreamResponse */

/* Lives in the arena of the call. */
struct range_stream {
    struct kv_range range;  /* the client's request */
    kv_rev header_revision; /* of the store at the first read; 0 before it */
    int64_t sent_count;
    uint8_t *last_key;
    size_t last_key_capacity;
};

/* ---- sending ---- */

/* Returns false if the memory budget has ended the call. */
static bool send_chunk(struct unary *unary, struct kv_range_result chunk, struct bytes header)
{
    struct kv_op_result result = {.kind = KV_OP_RANGE, .range = chunk};
    size_t size = response_size(&result, header, 0);
    if (!rpc_reserve(unary->call, wire_bytes_size(RANGE_RESPONSE_FIELD, size)))
        return false;
    uint8_t head[1 + VARINT_SIZE_MAX];
    const uint8_t *head_end = wire_write_head(head, RANGE_RESPONSE_FIELD, size);
    struct response_writer writer;
    response_begin(&writer, &result, header, 0);
    struct blob *body = response_next(&writer, SIZE_MAX);
    rpc_send(unary->call, bytes_of(head, (size_t)(head_end - head)), body);
    blob_unref(body);
    return true;
}

static void send_last_chunk(struct unary *unary, struct kv_range_result chunk)
{
    const struct range_stream *stream = unary->user;
    struct reply_header header;
    reply_header(unary->api, stream->header_revision, &header);
    send_chunk(unary, chunk, reply_header_bytes(&header));
    rpc_finish(unary->call, GRPC_OK, NULL);
}

/* ---- reading ---- */

/* Returns the read of the next chunk. Its interval stays that of the request, because the interval
 * decides the permission, and which system keys are visible. */
static struct kv_range next_read(const struct range_stream *stream, struct bytes after)
{
    struct kv_range range = stream->range;
    if (range.limit && range.limit == stream->sent_count)
        range.count_only = true; /* the count includes the keys beyond the limit */
    if (range.count_only)
        return range;
    if (range.limit)
        range.limit -= stream->sent_count;
    range.any_total = true;
    range.after = after;
    range.size_max = RANGE_STREAM_CHUNK_SIZE;
    return range;
}

static struct bytes keep_last_key(struct unary *unary, struct bytes key)
{
    struct range_stream *stream = unary->user;
    if (key.size > stream->last_key_capacity) {
        stream->last_key_capacity = 2 * key.size;
        stream->last_key = arena_alloc(&unary->arena, stream->last_key_capacity);
    }
    return bytes_of(memcpy(stream->last_key, key.data, key.size), key.size);
}

/* Later reads need no quorum: this member has their revision. */
static void fix_revision(struct range_stream *stream, kv_rev newest)
{
    stream->header_revision = newest;
    if (!stream->range.revision)
        stream->range.revision = newest;
    stream->range.serializable = true;
}

static void read_if_drained(struct unary *unary)
{
    if (!unary->request.owner && rpc_unsent(unary->call) <= RPC_UNSENT_LOW)
        unary_submit(unary);
}

static void on_read(struct unary *unary);

static void continue_after(struct unary *unary, const struct kv_item *last)
{
    CHECK(bytes_compare(last->key, unary->request.range.after) > 0);
    struct bytes after = keep_last_key(unary, last->key);
    unary_again(unary, KV_RANGE, on_read);
    unary->request.range = next_read(unary->user, after);
    unary->more = read_if_drained;
    read_if_drained(unary);
}

static void on_read(struct unary *unary)
{
    struct range_stream *stream = unary->user;
    const struct kv_range_result *found = &unary->request.result.range;
    struct kv_range_result chunk = {.items = found->items, .count = found->count};
    unary->more = NULL;
    if (!stream->header_revision) {
        fix_revision(stream, unary->request.revision);
    } else if (unary_is_compacted(unary, stream->range.revision)) {
        reply_fail(unary->call, ERR_COMPACTED, NULL);
        return;
    }
    stream->sent_count += (int64_t)found->count;
    if (!found->more) {
        /* If the limit was reached, the last read has only counted the keys, and there are more
         * than were sent. Otherwise all were sent, unless the client has asked only for the
         * count. */
        bool is_count = unary->request.range.count_only;
        chunk.total = is_count ? found->total : stream->sent_count;
        chunk.more = is_count && !stream->range.count_only;
        send_last_chunk(unary, chunk);
    } else if (send_chunk(unary, chunk, BYTES_EMPTY)) {
        continue_after(unary, &found->items[found->count - 1]);
    }
}

/* ---- the request ---- */

/* Copies a bound of the range, cut to one byte more than the longest key. That changes no
 * comparison with a key, and keeps the stream small: the memory budget no longer counts its request
 * once a chunk was sent. */
static struct bytes keep_bound(struct unary *unary, struct bytes bound)
{
    if (bound.size > KEY_SIZE_MAX)
        bound.size = KEY_SIZE_MAX + 1;
    return arena_copy(&unary->arena, bound);
}

static void start(struct unary *unary, struct kv_range range)
{
    struct range_stream *stream = unary->user = ARENA_NEW(&unary->arena, struct range_stream);
    range.key = keep_bound(unary, range.key);
    range.range_end = keep_bound(unary, range.range_end);
    /* As in etcd, a negative number counts as none. */
    if (range.revision < 0)
        range.revision = 0;
    if (range.limit < 0)
        range.limit = 0;
    stream->range = range;
    unary->request.range = next_read(stream, BYTES_EMPTY);
    unary_submit(unary);
}

void range_stream_begin(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, BYTES_EMPTY, KV_RANGE, on_read);
    struct kv_range range = {0};
    struct err err;
    struct decoder decoder = decoder_of_client(&unary->arena, &err);
    if (range_decode(&decoder, message, &range) != ERR_OK)
        unary_malformed(unary, err.text);
    else if (kv_validate_range(&range, &err) != ERR_OK)
        unary_fail(unary, &err);
    else if (!range_is_in_key_order(&range))
        unary_end(unary, GRPC_UNIMPLEMENTED, "RangeStream does not support custom sort orders");
    else if (range_has_filter(&range))
        unary_end(unary, GRPC_UNIMPLEMENTED, "RangeStream does not support revision filters");
    else
        start(unary, range);
}
