#include "proto/flat_pb.h"

#include "proto/base/check.h"
#include "proto/base/wire.h"

#define FIELDS_MAX 64 /* the bits of a mask */

static void *member_at(ProtobufCMessage *message, unsigned offset)
{
    return (char *)message + offset;
}

static void set_present(ProtobufCMessage *message, const ProtobufCFieldDescriptor *type)
{
    *(protobuf_c_boolean *)member_at(message, type->quantifier_offset) = true;
}

static bool has_value(ProtobufCMessage *message, const ProtobufCFieldDescriptor *type)
{
    const void *value = member_at(message, type->offset);
    if (type->type == PROTOBUF_C_TYPE_BYTES)
        return ((const ProtobufCBinaryData *)value)->len > 0;
    if (type->type == PROTOBUF_C_TYPE_BOOL)
        return *(const protobuf_c_boolean *)value;
    CHECK(type->type == PROTOBUF_C_TYPE_UINT64 || type->type == PROTOBUF_C_TYPE_INT64);
    return *(const uint64_t *)value != 0;
}

void flat_encode(ProtobufCMessage *message, struct buf *ret)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *type = &message->descriptor->fields[i];
        if (type->label == PROTOBUF_C_LABEL_OPTIONAL && has_value(message, type))
            set_present(message, type);
    }
    message_append(message, ret);
}

static void read_value(struct cursor *cursor, const struct wire_field *field,
                       const ProtobufCFieldDescriptor *type, void *ret)
{
    if (type->type == PROTOBUF_C_TYPE_BYTES) {
        *(ProtobufCBinaryData *)ret = message_field(wire_bytes(cursor, field));
    } else if (type->type == PROTOBUF_C_TYPE_BOOL) {
        *(protobuf_c_boolean *)ret = wire_bool(cursor, field);
    } else {
        CHECK(type->type == PROTOBUF_C_TYPE_UINT64 || type->type == PROTOBUF_C_TYPE_INT64);
        *(uint64_t *)ret = wire_u64(cursor, field);
    }
}

bool flat_decode(struct bytes from, ProtobufCMessage *ret)
{
    const ProtobufCMessageDescriptor *descriptor = ret->descriptor;
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    CHECK(descriptor->n_fields <= FIELDS_MAX);
    /* One bit for each required field that has not occurred yet. A field whose bit is clear already
     * occurs for the second time. */
    uint64_t missing = 0;
    for (unsigned i = 0; i < descriptor->n_fields; i++)
        missing |= (uint64_t)(descriptor->fields[i].label == PROTOBUF_C_LABEL_REQUIRED) << i;
    while (wire_next(&cursor, &field)) {
        const ProtobufCFieldDescriptor *type =
            protobuf_c_message_descriptor_get_field(descriptor, field.number);
        if (!type || type->label == PROTOBUF_C_LABEL_REPEATED)
            continue;
        uint64_t bit = UINT64_C(1) << (type - descriptor->fields);
        if (type->label == PROTOBUF_C_LABEL_OPTIONAL)
            set_present(ret, type);
        else if (!(missing & bit))
            return false;
        missing &= ~bit;
        read_value(&cursor, &field, type, member_at(ret, type->offset));
    }
    return !cursor.failed && !missing;
}

bool flat_copy_array(ProtobufCBinaryData field, uint8_t *to, size_t size)
{
    if (field.len != size)
        return false;
    memcpy(to, field.data, size);
    return true;
}

bool flat_copy_text(ProtobufCBinaryData field, char *to, size_t size)
{
    if (field.len >= size || (field.len && memchr(field.data, '\0', field.len)))
        return false;
    memset(to, 0, size);
    if (field.len)
        memcpy(to, field.data, field.len);
    return true;
}
