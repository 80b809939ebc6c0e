#include "proto/message_pb.h"

#include "proto/base/check.h"
#include "proto/base/limits.h"

#define REQUEST_OVERHEAD_MAX (256 * KIB)
#define STREAMED_SIZE_MIN (64 * KIB)

/* An allocator for protobuf-c that fails after "left" bytes, which makes the unpacking fail. */
struct allowance {
    struct arena *arena;
    size_t left;
};

static void *allocate(void *context, size_t size)
{
    struct allowance *allowance = context;
    if (size > allowance->left)
        return NULL;
    allowance->left -= size;
    return arena_alloc(allowance->arena, size ? size : 1);
}

/* The free function for protobuf-c. The arena frees everything at once. */
static void keep(void *context, void *memory)
{
    (void)context;
    (void)memory;
}

static void *unpack(const ProtobufCMessageDescriptor *type, struct bytes from,
                    struct allowance allowance)
{
    ProtobufCAllocator allocator = {allocate, keep, &allowance};
    return protobuf_c_message_unpack(type, &allocator, from.size, from.data);
}

void *message_unpack(const ProtobufCMessageDescriptor *type, struct bytes from, struct arena *arena)
{
    return unpack(type, from, (struct allowance){arena, SIZE_MAX});
}

void *message_unpack_request(const ProtobufCMessageDescriptor *type, struct bytes from,
                             struct arena *arena)
{
    return unpack(type, from, (struct allowance){arena, from.size + REQUEST_OVERHEAD_MAX});
}

/* protobuf_c_message_pack moves a nested message once for each level, to make space for its size.
 * The streaming form computes those sizes first, which is cheaper if values are large. */
void message_pack(const ProtobufCMessage *message, size_t size, uint8_t *to)
{
    if (size < STREAMED_SIZE_MIN) {
        protobuf_c_message_pack(message, to);
        return;
    }
    ProtobufCBufferSimple buffer = {
        .base.append = protobuf_c_buffer_simple_append, .alloced = size, .data = to};
    protobuf_c_message_pack_to_buffer(message, &buffer.base);
    CHECK(buffer.data == to && buffer.len == size);
}

void message_append(const ProtobufCMessage *message, struct buf *ret)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    if (size)
        protobuf_c_message_pack(message, buf_extend(ret, size));
}
