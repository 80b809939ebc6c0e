/* Generated protobuf messages (proto/schema) in arenas and buffers. Any thread. */
#ifndef PROTO_MESSAGE_PB_H
#define PROTO_MESSAGE_PB_H

#include <protobuf-c/protobuf-c.h>

#include "proto/base/arena.h"
#include "proto/base/bytes.h"

/* Returns a message of that type, which lives in arena; NULL: from is malformed. */
void *message_unpack(const ProtobufCMessageDescriptor *type, struct bytes from,
                     struct arena *arena);
/* The same for a client's request, which is also rejected if it consists of so many small fields
 * that it would take far more memory than its size. */
void *message_unpack_request(const ProtobufCMessageDescriptor *type, struct bytes from,
                             struct arena *arena);
/* Writes message, whose packed size is size. */
void message_pack(const ProtobufCMessage *message, size_t size, uint8_t *to);
void message_append(const ProtobufCMessage *message, struct buf *ret);

/* These two borrow. */
static inline struct bytes message_bytes(ProtobufCBinaryData field)
{
    return bytes_of(field.data, field.len);
}

static inline ProtobufCBinaryData message_field(struct bytes bytes)
{
    return (ProtobufCBinaryData){bytes.size, (uint8_t *)bytes.data};
}

#endif
