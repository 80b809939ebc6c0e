#include "cluster/command/keys/cmd_print.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/api/gateway/json.h"
#include "cluster/client/kv_fields.h"
#include "cluster/command/output/pack.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/base64.h"
#include "proto/base/wire.h"

void print_bytes(struct bytes bytes)
{
    terminal_write(stdout, bytes, TERMINAL_TEXT);
}

void print_line(struct bytes bytes)
{
    print_bytes(bytes);
    putchar('\n');
}

void print_name(struct bytes name)
{
    terminal_write(stdout, name, TERMINAL_NAME);
}

void print_name_line(struct bytes name)
{
    print_name(name);
    putchar('\n');
}

void print_json_text(struct bytes json)
{
    terminal_write(stdout, json, TERMINAL_JSON);
}

static void print_base64(struct bytes bytes)
{
    struct buf text = {0};
    base64_encode(bytes, &text);
    print_bytes(buf_bytes(&text));
    buf_release(&text);
}

void print_json_header(const struct client_header *header)
{
    pack_print(pack("{s{so so sI so}}", "header", "cluster_id", pack_unsigned(header->cluster_id),
                    "member_id", pack_unsigned(header->member_id), "revision", (long long)header->revision,
                    "raft_term", pack_unsigned(header->raft_term)), PACK_MEMBERS);
}

static void print_base64_field(const char *name, struct bytes bytes)
{
    if (!bytes.size)
        return;
    printf(",\"%s\":\"", name);
    print_base64(bytes);
    putchar('"');
}

static void print_number_field(const char *name, int64_t number)
{
    if (number)
        printf(",\"%s\":%" PRId64, name, number);
}

void print_json_item(const struct kv_item *item)
{
    fputs("{\"key\":\"", stdout);
    print_base64(item->key);
    putchar('"');
    print_number_field("create_revision", item->create_revision);
    print_number_field("mod_revision", item->mod_revision);
    print_number_field("version", item->version);
    print_base64_field("value", item->value);
    print_number_field("lease", item->lease);
    putchar('}');
}

struct client_header print_header_of(const struct socket_response *response)
{
    return (struct client_header){.cluster_id = response->cluster_id,
                                  .member_id = response->member_id,
                                  .raft_term = response->raft_term,
                                  .revision = response->revision};
}

/* ---- answers of etcd's API, as etcdctl prints them ---- */

void answer_print_pair(struct bytes key_value)
{
    print_name_line(wire_find_bytes(key_value, KEY_VALUE_KEY));
    print_line(wire_find_bytes(key_value, KEY_VALUE_VALUE));
}

/* ---- fields: "Name" : value ---- */

/* "create_revision" is CreateRevision. */
static void put_name(const char *prefix, const char *name, struct buf *to)
{
    bool is_first = true;
    buf_append_format(to, "\"%s", prefix);
    for (; *name; name++) {
        if (*name != '_')
            buf_append_u8(to, is_first ? (uint8_t)toupper((unsigned char)*name) : (uint8_t)*name);
        is_first = *name == '_';
    }
    buf_append(to, BYTES_LITERAL("\" : "));
}

/* As Go's %q has it, but for what is printable above ASCII, which stays. */
void answer_quote(struct bytes from, struct buf *to)
{
    buf_append_u8(to, '"');
    while (from.size) {
        size_t size = bytes_utf8_size(from);
        uint8_t first = from.data[0];
        if (first == '"' || first == '\\')
            buf_append_format(to, "\\%c", first);
        else if (first == '\n' || first == '\t' || first == '\r')
            buf_append_format(to, "\\%c", first == '\n' ? 'n' : first == '\t' ? 't' : 'r');
        else if (size == 0 || first < ' ' || first == 0x7f)
            buf_append_format(to, "\\x%02x", first);
        else
            buf_append(to, bytes_of(from.data, size));
        from = bytes_skip(from, size ? size : 1);
    }
    buf_append_u8(to, '"');
}

static void put_header(struct bytes header, struct buf *to)
{
    uint64_t revision = wire_find_u64(header, HEADER_REVISION);
    buf_append_format(to, "\"ClusterID\" : %" PRIu64 "\n\"MemberID\" : %" PRIu64 "\n", wire_find_u64(header, HEADER_CLUSTER_ID),
                      wire_find_u64(header, HEADER_MEMBER_ID));
    if (revision)
        buf_append_format(to, "\"Revision\" : %" PRIu64 "\n", revision);
    buf_append_format(to, "\"RaftTerm\" : %" PRIu64 "\n", wire_find_u64(header, HEADER_RAFT_TERM));
}

static void put_fields(const struct ProtobufCMessageDescriptor *schema, struct bytes message, const char *prefix, struct buf *to);

static void put_value(const struct schema_field *field, const struct wire_field *value, const char *prefix, struct buf *to)
{
    if (field->type == SCHEMA_MESSAGE && field->message == schema_header) {
        put_header(value->bytes, to);
        return;
    }
    if (field->type == SCHEMA_MESSAGE) {
        put_fields(field->message, value->bytes, strncmp(field->name, "prev_", 5) == 0 ? "Prev" : "", to);
        return;
    }
    put_name(prefix, field->name, to);
    if (field->is_repeated && to->data[to->size - 5] == 's')
        to->size -= 5, buf_append(to, BYTES_LITERAL("\" : "));      /* one line for each of them: "Key", not "Keys" */
    switch (field->type) {
    case SCHEMA_BOOL: buf_append_format(to, "%s", value->value ? "true" : "false"); break;
    case SCHEMA_ENUM: {
        const char *name = schema_enum_name(field, value->value);
        buf_append_format(to, "%s", name ? name : "?");
        break;
    }
    case SCHEMA_INT64: buf_append_format(to, "%" PRId64, (int64_t)value->value); break;
    case SCHEMA_BYTES:
    case SCHEMA_TEXT: answer_quote(value->bytes, to); break;
    default: buf_append_format(to, "%" PRIu64, value->value); break;
    }
    buf_append_u8(to, '\n');
}

static void put_fields(const struct ProtobufCMessageDescriptor *schema, struct bytes message, const char *prefix, struct buf *to)
{
    struct schema_field field;
    for (size_t i = 0; schema_field_at(schema, i, &field); i++) {
        struct cursor cursor = cursor_of(message);
        struct wire_field value;
        bool any = field.is_repeated || field.type == SCHEMA_MESSAGE;     /* these are not printed where there is none */
        while (wire_next(&cursor, &value))
            if (value.number == field.number && (value.type == WIRE_BYTES) == (field.type >= SCHEMA_BYTES)) {
                put_value(&field, &value, prefix, to);
                any = true;
            }
        if (!any)
            put_value(&field, &(struct wire_field){.number = field.number}, prefix, to);
    }
}

void print_fields_header(const struct client_header *header)
{
    printf("\"ClusterID\" : %" PRIu64 "\n\"MemberID\" : %" PRIu64 "\n\"Revision\" : %" PRId64 "\n\"RaftTerm\" : %" PRIu64
           "\n", header->cluster_id, header->member_id, header->revision, header->raft_term);
}

void print_fields_item(const char *prefix, const struct kv_item *item)
{
    struct buf text = {0};
    buf_append_format(&text, "\"%sKey\" : ", prefix);
    answer_quote(item->key, &text);
    buf_append_format(&text, "\n\"%sCreateRevision\" : %" PRId64 "\n\"%sModRevision\" : %" PRId64 "\n\"%sVersion\" : %" PRId64
                      "\n\"%sValue\" : ", prefix, item->create_revision, prefix, item->mod_revision, prefix, item->version,
                      prefix);
    answer_quote(item->value, &text);
    buf_append_format(&text, "\n\"%sLease\" : %" PRId64 "\n", prefix, item->lease);
    print_bytes(buf_bytes(&text));
    buf_release(&text);
}

void answer_print(const struct ProtobufCMessageDescriptor *schema, struct bytes message, enum cmd_format format)
{
    struct buf text = {0};
    if (format == CMD_FIELDS) {
        put_fields(schema, message, "", &text);
    } else {
        json_write(schema, message, JSON_ETCDCTL, &text);
        buf_append_u8(&text, '\n');
    }
    terminal_write(stdout, buf_bytes(&text), format == CMD_FIELDS ? TERMINAL_TEXT : TERMINAL_JSON);
    buf_release(&text);
}
