/* What kv_pb.c and socket_pb.c share: building generated structs in an arena; and request.h. */
#ifndef PROTO_REQUEST_PB_H
#define PROTO_REQUEST_PB_H

#include "proto/kv_pb.h"
#include "proto/request.h"
#include "proto/schema/kv.pb-c.h"

/* ---- writing ---- */

/* An arena whose first allocations lie in memory of the caller's frame. */
struct scratch {
    struct arena arena;
    _Alignas(16) uint8_t memory[1024];
};

static inline struct arena *scratch_init(struct scratch *scratch)
{
    scratch->arena = (struct arena){.place = scratch->memory,
                                    .end = scratch->memory + sizeof(scratch->memory)};
    return &scratch->arena;
}

/* Declares message: a generated struct in the arena, with its defaults. */
#define BUILD(arena, type, init)                                                                   \
    type *message = arena_alloc((arena), sizeof(type));                                            \
    *message = (type)init

static inline ProtobufCBinaryData binary(struct bytes from)
{
    return (ProtobufCBinaryData){from.size, (uint8_t *)from.data};
}

Kv__RangeRequest *range_build(struct arena *arena, const struct kv_range *range);
Kv__TxnRequest *txn_build(struct arena *arena, const struct kv_txn *txn);
Kv__CompactionRequest *compact_build(struct arena *arena, const struct kv_compact *compact);
ProtobufCBinaryData change_build(struct arena *arena, const struct history_change *change);

/* Moves the content of encoded into arena. */
static inline ProtobufCBinaryData binary_take(struct arena *arena, struct buf *encoded)
{
    ProtobufCBinaryData copy = binary(arena_copy(arena, buf_bytes(encoded)));
    buf_release(encoded);
    return copy;
}

#endif
