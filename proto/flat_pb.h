/* Encodes and decodes flat messages: generated structs (proto/schema) whose fields are all uint64,
 * int64, bool or bytes. Decoding neither allocates nor recurses, so it suits untrusted input.
 *
 * Rules for the schema, which has the syntax proto2:
 *   - A required field is always written, and must occur exactly once. A field that is added to a
 *     released message must therefore be optional.
 *   - An optional field is written if it is not zero or empty, or if its has_ flag is set. If it
 *     occurs more than once, the last value counts.
 *   - An embedded message is declared as bytes, which has the same encoding, and is decoded by a
 *     separate call.
 *   - Repeated and unknown fields are skipped when decoding.
 *
 * Pure.
 */
#ifndef PROTO_FLAT_PB_H
#define PROTO_FLAT_PB_H

#include "proto/base/err.h"
#include "proto/message_pb.h"

/* Sets the has_ flags of the fields that have a value, and appends message. */
void flat_encode(ProtobufCMessage *message, struct buf *ret);
/* Fills ret, which the caller has initialized with its __INIT macro. Its bytes borrow from the
 * input. Returns false if that is malformed. */
bool flat_decode(struct bytes from, ProtobufCMessage *ret) MUST_USE;

/* Copies field. Returns false unless it has exactly this size. */
bool flat_copy_array(ProtobufCBinaryData field, uint8_t *to, size_t size) MUST_USE;
/* Copies field and appends a NUL. Returns false if that exceeds size, or if field has a NUL. */
bool flat_copy_text(ProtobufCBinaryData field, char *to, size_t size) MUST_USE;

/* These two borrow. */
static inline ProtobufCBinaryData flat_array(const uint8_t *data, size_t size)
{
    return message_field(bytes_of(data, size));
}

static inline ProtobufCBinaryData flat_text(const char *text)
{
    return message_field(bytes_of_text(text));
}

#endif
