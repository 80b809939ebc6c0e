/* Encodes the responses of the KV service (response.h). The literal numbers are the field numbers
 * of proto/schema/kv.proto; etcd lacks those from 100 on.
 *
 * Protobuf puts the size of a message before its content, so the *_size functions must agree with
 * those that write. The size of nested messages is recomputed at each level. Transactions are
 * nested at most TXN_DEPTH_MAX deep. */
#include "cluster/api/response.h"

#include "proto/base/wire.h"

#define CACHE_LINE_SIZE 64
#define PREFETCH_SIZE_MAX 4096

/* ---- keys and values ---- */

size_t item_size(const struct kv_item *item)
{
    return wire_some_bytes_size(1, item->key.size) +
           wire_some_u64_size(2, (uint64_t)item->create_revision) +
           wire_some_u64_size(3, (uint64_t)item->mod_revision) +
           wire_some_u64_size(4, (uint64_t)item->version) +
           wire_some_bytes_size(5, item->value.size) +
           wire_some_u64_size(6, (uint64_t)item->lease) +
           wire_some_fixed64_size(101, (uint64_t)item->create_time) +
           wire_some_fixed64_size(102, (uint64_t)item->mod_time);
}

uint8_t *item_write(uint8_t *to, const struct kv_item *item)
{
    to = wire_write_some_bytes(to, 1, item->key);
    to = wire_write_some_u64(to, 2, (uint64_t)item->create_revision);
    to = wire_write_some_u64(to, 3, (uint64_t)item->mod_revision);
    to = wire_write_some_u64(to, 4, (uint64_t)item->version);
    to = wire_write_some_bytes(to, 5, item->value);
    to = wire_write_some_u64(to, 6, (uint64_t)item->lease);
    to = wire_write_some_fixed64(to, 101, (uint64_t)item->create_time);
    return wire_write_some_fixed64(to, 102, (uint64_t)item->mod_time);
}

static size_t items_size(uint32_t number, const struct kv_item *items, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += wire_bytes_size(number, item_size(&items[i]));
    return size;
}

/* ---- any operation ----
 *
 * Inside of a txn each answer has a header with the revision as that operation saw it: the one
 * before the txn until something has changed, the txn's own from then on. The header of a nested
 * txn is empty. */

static size_t previous_count(const struct kv_op_result *result)
{
    return result->del.previous ? (size_t)result->del.deleted : 0;
}

static bool changes(const struct kv_op_result *result)
{
    switch (result->kind) {
    case KV_OP_RANGE:
        return false;
    case KV_OP_PUT:
        return true;
    case KV_OP_DELETE:
        return result->del.deleted > 0;
    case KV_OP_RENAME:
        return result->rename.moved > 0;
    case KV_OP_TXN:
        for (size_t i = 0; i < result->txn.count; i++)
            if (changes(&result->txn.results[i]))
                return true;
        return false;
    }
    return false;
}

/* Advances place over result, and returns the revision for its header. A nested txn gets 0, and its
 * own operations advance place later. */
static uint64_t place_pass(struct response_place *place, const struct kv_op_result *result)
{
    if (result->kind == KV_OP_TXN)
        return 0;
    place->has_changed |= changes(result);
    return (uint64_t)place->before + place->has_changed;
}

/* The field of a ResponseOp in which an answer of that kind stands. */
static uint32_t field_of(enum kv_op_kind kind)
{
    static const uint32_t fields[] = {[KV_OP_RANGE] = 1,
                                      [KV_OP_PUT] = 2,
                                      [KV_OP_DELETE] = 3,
                                      [KV_OP_TXN] = 4,
                                      [KV_OP_RENAME] = 100};
    return fields[kind];
}

static size_t body_size(const struct kv_op_result *result, struct response_place *place);

static size_t answer_size(const struct kv_op_result *result, struct response_place *place)
{
    size_t header = wire_bytes_size(1, wire_some_u64_size(3, place_pass(place, result)));
    return header + body_size(result, place);
}

static size_t ops_size(const struct kv_txn_result *txn, struct response_place *place)
{
    size_t size = 0;
    for (size_t i = 0; i < txn->count; i++) {
        size_t answer = answer_size(&txn->results[i], place);
        size += wire_bytes_size(3, wire_bytes_size(field_of(txn->results[i].kind), answer));
    }
    return size;
}

static size_t body_size(const struct kv_op_result *result, struct response_place *place)
{
    switch (result->kind) {
    case KV_OP_RANGE:
        return items_size(2, result->range.items, result->range.count) +
               wire_some_u64_size(3, result->range.more) +
               wire_some_u64_size(4, (uint64_t)result->range.total);
    case KV_OP_PUT:
        return items_size(2, &result->put.previous, result->put.has_previous);
    case KV_OP_DELETE:
        return wire_some_u64_size(2, (uint64_t)result->del.deleted) +
               items_size(3, result->del.previous, previous_count(result));
    case KV_OP_TXN:
        return wire_some_u64_size(2, result->txn.succeeded) + ops_size(&result->txn, place);
    case KV_OP_RENAME:
        return wire_some_u64_size(2, (uint64_t)result->rename.moved);
    }
    return 0;
}

static struct response_place place_begin(const struct kv_op_result *result, kv_rev revision)
{
    return (struct response_place){.before = revision - changes(result)};
}

size_t response_size(const struct kv_op_result *result, struct bytes header, kv_rev revision)
{
    struct response_place place = place_begin(result, revision);
    return header.size + body_size(result, &place);
}

/* ---- writing, piece by piece ---- */

/* to NULL: only counts. */
struct out {
    uint8_t *to;
    size_t size;
};

static void out_u64(struct out *out, uint32_t number, uint64_t value)
{
    out->size += wire_some_u64_size(number, value);
    if (out->to)
        out->to = wire_write_some_u64(out->to, number, value);
}

static void out_head(struct out *out, uint32_t number, size_t size)
{
    out->size += wire_bytes_size(number, size) - size;
    if (out->to)
        out->to = wire_write_head(out->to, number, size);
}

static void out_item(struct out *out, uint32_t number, const struct kv_item *item)
{
    size_t size = item_size(item);
    out_head(out, number, size);
    out->size += size;
    if (out->to)
        out->to = item_write(out->to, item);
}

/* Writes what stands before the items of an answer, and notes the rest of it. */
static void body_open(struct response_writer *writer, struct out *out,
                      const struct kv_op_result *result)
{
    switch (result->kind) {
    case KV_OP_RANGE:
        writer->items = result->range.items;
        writer->items_left = result->range.count;
        writer->items_field = 2;
        writer->tail = &result->range;
        break;
    case KV_OP_PUT:
        writer->items = &result->put.previous;
        writer->items_left = result->put.has_previous;
        writer->items_field = 2;
        break;
    case KV_OP_DELETE:
        out_u64(out, 2, (uint64_t)result->del.deleted);
        writer->items = result->del.previous;
        writer->items_left = previous_count(result);
        writer->items_field = 3;
        break;
    case KV_OP_TXN:
        out_u64(out, 2, result->txn.succeeded);
        CHECK(writer->depth < TXN_DEPTH_MAX);
        writer->frames[writer->depth++] = (struct response_frame){&result->txn, 0};
        break;
    case KV_OP_RENAME:
        out_u64(out, 2, (uint64_t)result->rename.moved);
        break;
    }
}

static void op_open(struct response_writer *writer, struct out *out,
                    const struct kv_op_result *result)
{
    struct response_place ahead = writer->place;
    size_t size = answer_size(result, &ahead);
    uint64_t revision = place_pass(&writer->place, result);
    out_head(out, 3, wire_bytes_size(field_of(result->kind), size));
    out_head(out, field_of(result->kind), size);
    out_head(out, 1, wire_some_u64_size(3, revision));
    out_u64(out, 3, revision);
    body_open(writer, out, result);
}

/* The values of a range lie in the order of their revisions, which the CPU cannot predict. Without
 * inlining, gcc may drop the call as one that has no effect. */
__attribute__((always_inline)) static inline void prefetch(struct bytes value)
{
    for (size_t at = 0; at < value.size && at < PREFETCH_SIZE_MAX; at += CACHE_LINE_SIZE)
        __builtin_prefetch(value.data + at, 0, 2);
}

/* Writes the next piece: the start of the response, one key and value, the end of a range, or the
 * start of a txn's next operation. Returns false at the end. */
static bool piece_write(struct response_writer *writer, struct out *out)
{
    struct response_frame *frame = writer->depth ? &writer->frames[writer->depth - 1] : NULL;
    if (writer->result) {
        const struct kv_op_result *result = writer->result;
        writer->result = NULL;
        out->size += writer->header.size;
        if (out->to)
            out->to = (uint8_t *)memcpy(out->to, writer->header.data, writer->header.size) +
                      writer->header.size;
        body_open(writer, out, result);
    } else if (writer->items_left) {
        if (out->to && writer->items_left > 1)
            prefetch(writer->items[1].value);
        out_item(out, writer->items_field, writer->items++);
        writer->items_left--;
    } else if (writer->tail) {
        out_u64(out, 3, writer->tail->more);
        out_u64(out, 4, (uint64_t)writer->tail->total);
        writer->tail = NULL;
    } else if (frame && frame->next < frame->txn->count) {
        op_open(writer, out, &frame->txn->results[frame->next++]);
    } else if (frame) {
        writer->depth--;
    } else {
        return false;
    }
    return true;
}

void response_begin(struct response_writer *writer, const struct kv_op_result *result,
                    struct bytes header, kv_rev revision)
{
    *writer = (struct response_writer){
        .result = result, .header = header, .place = place_begin(result, revision)};
}

struct blob *response_next(struct response_writer *writer, size_t size)
{
    /* A first pass on a copy of the writer only counts, so that the blob has the exact size. */
    struct response_writer ahead = *writer;
    struct out count = {0}, out = {0};
    while (count.size < size && piece_write(&ahead, &count))
        continue;
    struct blob *part = blob_new(count.size);
    out.to = part->data;
    while (out.size < size && piece_write(writer, &out))
        continue;
    CHECK(out.size == count.size);
    return part;
}
