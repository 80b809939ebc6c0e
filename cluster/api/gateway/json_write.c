/* Protobuf into JSON, the writing half of json.h. It walks an encoded message by its schema. */
#include <ctype.h>
#include <inttypes.h>

#include "cluster/api/gateway/json.h"
#include "proto/base/base64.h"
#include "proto/base/wire.h"
#include "proto/json_text.h"

static void put(struct buf *to, const char *text)
{
    buf_append(to, bytes_of_text(text));
}

/* ---- values ---- */

static void number_write(const struct schema_field *field, uint64_t value, enum json_style style,
                         struct buf *to)
{
    const char *quote = style == JSON_GATEWAY && field->type != SCHEMA_UINT32 ? "\"" : "";
    if (field->type == SCHEMA_INT64)
        buf_append_format(to, "%s%" PRId64 "%s", quote, (int64_t)value, quote);
    else
        buf_append_format(to, "%s%" PRIu64 "%s", quote, value, quote);
}

static void enum_write(const struct schema_field *field, uint64_t value, enum json_style style,
                       struct buf *to)
{
    const char *name = schema_enum_name(field, value);
    if (style == JSON_GATEWAY && name)
        buf_append_format(to, "\"%s\"", name);
    else
        buf_append_format(to, "%" PRIu64, value);
}

static void value_write(const struct schema_field *field, const struct wire_field *value,
                        enum json_style style, struct buf *to)
{
    switch (field->type) {
    case SCHEMA_BOOL:
        put(to, value->value ? "true" : "false");
        break;
    case SCHEMA_INT64:
    case SCHEMA_UINT64:
    case SCHEMA_UINT32:
        number_write(field, value->value, style, to);
        break;
    case SCHEMA_ENUM:
        enum_write(field, value->value, style, to);
        break;
    case SCHEMA_TEXT:
        json_text_append(value->bytes, to);
        break;
    case SCHEMA_MESSAGE:
        json_write(field->message, value->bytes, style, to);
        break;
    case SCHEMA_BYTES:
        buf_append_u8(to, '"');
        base64_encode(value->bytes, to);
        buf_append_u8(to, '"');
        break;
    }
}

/* ---- fields ---- */

/* "response_delete_range" is ResponseDeleteRange in Go. */
static void go_name_write(const char *name, struct buf *to)
{
    bool is_first = true;
    for (; *name; name++) {
        if (*name != '_')
            buf_append_u8(to, is_first ? (uint8_t)toupper((unsigned char)*name) : (uint8_t)*name);
        is_first = *name == '_';
    }
}

static void name_write(const struct schema_field *field, enum json_style style, struct buf *to)
{
    if (field->choice && style == JSON_ETCDCTL) {
        buf_append_format(to, "\"%s\":{\"", field->choice);
        go_name_write(field->name, to);
        put(to, "\":");
    } else {
        buf_append_format(to, "\"%s\":", field->name);
    }
}

/* Returns false for a value of the wrong wire type, and for a zero or empty one, which JSON omits
 * unless it is a message or an element of a list. */
static bool is_written(const struct schema_field *field, const struct wire_field *value)
{
    bool has_bytes = field->type >= SCHEMA_BYTES;
    if ((value->type == WIRE_BYTES) != has_bytes)
        return false;
    return field->is_repeated || field->type == SCHEMA_MESSAGE ||
           (has_bytes ? value->bytes.size > 0 : value->value != 0);
}

/* Writes a packed field, in which several numbers of a repeated field share one byte string. */
static void packed_write(const struct schema_field *field, struct bytes from, enum json_style style,
                         size_t *count, struct buf *to)
{
    struct cursor cursor = cursor_of(from);
    while (cursor.rest.size && !cursor.failed) {
        struct wire_field value = {.type = WIRE_VARINT, .value = cursor_varint(&cursor)};
        put(to, (*count)++ ? "," : "");
        value_write(field, &value, style, to);
    }
}

static void repeated_write(const struct schema_field *field, struct bytes message,
                           enum json_style style, struct buf *to)
{
    struct cursor cursor = cursor_of(message);
    struct wire_field value;
    size_t count = 0;
    buf_append_u8(to, '[');
    while (wire_next(&cursor, &value)) {
        if (value.number != field->number)
            continue;
        if (value.type == WIRE_BYTES && field->type < SCHEMA_BYTES) {
            packed_write(field, value.bytes, style, &count, to);
        } else if (is_written(field, &value)) {
            put(to, count++ ? "," : "");
            value_write(field, &value, style, to);
        }
    }
    buf_append_u8(to, ']');
}

/* Finds the field with this number. If it occurs several times, the last counts, as protobuf
 * demands. */
static bool find(struct bytes message, uint32_t number, struct wire_field *ret)
{
    struct cursor cursor = cursor_of(message);
    struct wire_field value;
    bool is_found = false;
    while (wire_next(&cursor, &value))
        if (value.number == number) {
            *ret = value;
            is_found = true;
        }
    return is_found;
}

void json_write(const struct ProtobufCMessageDescriptor *schema, struct bytes message,
                enum json_style style, struct buf *to)
{
    bool is_first = true;
    buf_append_u8(to, '{');
    struct schema_field field;
    for (size_t i = 0; schema_field_at(schema, i, &field); i++) {
        struct wire_field value;
        if (!find(message, field.number, &value) ||
            (!field.is_repeated && !is_written(&field, &value)))
            continue;
        put(to, is_first ? "" : ",");
        is_first = false;
        name_write(&field, style, to);
        if (field.is_repeated)
            repeated_write(&field, message, style, to);
        else
            value_write(&field, &value, style, to);
        put(to, field.choice && style == JSON_ETCDCTL ? "}" : "");
    }
    buf_append_u8(to, '}');
}
