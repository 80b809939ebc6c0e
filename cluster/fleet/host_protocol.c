#include "cluster/fleet/host_protocol.h"

#include "cluster/fleet/fields.h"

enum hello_field {
    HELLO_VERSION = 1,
    HELLO_POSITION,
    HELLO_SECRET,
    HELLO_MACHINE,
    HELLO_NAME,
    HELLO_MOUNTPOINT,
    HELLO_DISPLACED,
};
enum request_field { REQUEST_HELLO = 1, REQUEST_REPORT, REQUEST_BARRIER, REQUEST_SUSPENDS };
enum response_field { RESPONSE_GROUP = 1, RESPONSE_DIRECTORY, RESPONSE_WAITING, RESPONSE_FEED };

/* Appends message as a field, and releases it. */
static void put_message(struct buf *to, uint32_t number, struct buf *message)
{
    wire_put_bytes(to, number, buf_bytes(message));
    buf_release(message);
}

static void hello_encode(const struct host_hello *hello, struct buf *ret)
{
    struct buf position = {0};
    feed_position_encode(&hello->position, &position);
    wire_put_u64(ret, HELLO_VERSION, hello->version);
    put_message(ret, HELLO_POSITION, &position);
    wire_put_bytes(ret, HELLO_SECRET, bytes_of(hello->secret, sizeof hello->secret));
    wire_put_bytes(ret, HELLO_MACHINE, bytes_of(hello->machine, sizeof hello->machine));
    wire_put_bytes(ret, HELLO_NAME, bytes_of_text(hello->name));
    wire_put_some_bytes(ret, HELLO_MOUNTPOINT, bytes_of_text(hello->mountpoint));
    wire_put_some_u64(ret, HELLO_DISPLACED, hello->was_displaced);
}

static bool hello_decode(struct bytes from, struct host_hello *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct host_hello){.version = wire_find_u64(from, HELLO_VERSION)};
    if (ret->version != FEED_VERSION)
        return true;
    while (wire_next(&cursor, &field)) {
        if (field.number == HELLO_POSITION &&
            !feed_position_decode(wire_bytes(&cursor, &field), &ret->position))
            return false;
        if (field.number == HELLO_SECRET)
            field_array(&cursor, &field, ret->secret, sizeof ret->secret);
        else if (field.number == HELLO_MACHINE)
            field_array(&cursor, &field, ret->machine, sizeof ret->machine);
        else if (field.number == HELLO_NAME)
            field_text(&cursor, &field, ret->name, sizeof ret->name);
        else if (field.number == HELLO_MOUNTPOINT)
            field_text(&cursor, &field, ret->mountpoint, sizeof ret->mountpoint);
        else if (field.number == HELLO_DISPLACED)
            ret->was_displaced = wire_bool(&cursor, &field);
    }
    return !cursor.failed && fleet_name_is_valid(bytes_of_text(ret->name));
}

void host_request_encode(const struct host_request *request, struct buf *ret)
{
    struct buf message = {0};
    if (request->has_hello) {
        hello_encode(&request->hello, &message);
        put_message(ret, REQUEST_HELLO, &message);
    }
    if (request->has_report) {
        host_report_encode(&request->report, &message);
        put_message(ret, REQUEST_REPORT, &message);
    }
    wire_put_some_u64(ret, REQUEST_BARRIER, request->barrier);
    wire_put_some_u64(ret, REQUEST_SUSPENDS, request->suspends);
}

bool host_request_decode(struct bytes from, struct host_request *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    bool is_valid = from.size <= HOST_REQUEST_SIZE_MAX;
    *ret = (struct host_request){0};
    while (is_valid && wire_next(&cursor, &field)) {
        if (field.number == REQUEST_HELLO)
            is_valid = ret->has_hello = hello_decode(wire_bytes(&cursor, &field), &ret->hello);
        else if (field.number == REQUEST_REPORT)
            is_valid = ret->has_report =
                host_report_decode(wire_bytes(&cursor, &field), &ret->report);
        else if (field.number == REQUEST_BARRIER)
            ret->barrier = wire_u64(&cursor, &field);
        else if (field.number == REQUEST_SUSPENDS)
            ret->suspends = wire_bool(&cursor, &field);
    }
    return is_valid && !cursor.failed;
}

void host_response_encode_head(const struct host_response *response, struct buf *ret)
{
    wire_put_some_bytes(ret, RESPONSE_GROUP, bytes_of_text(response->group));
    wire_put_some_bytes(ret, RESPONSE_DIRECTORY, response->directory);
    wire_put_some_bytes(ret, RESPONSE_WAITING, response->waiting);
    if (response->feed.size)
        wire_put_head(ret, RESPONSE_FEED, response->feed.size);
}

bool host_response_decode(struct bytes from, struct host_response *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct host_response){0};
    while (wire_next(&cursor, &field)) {
        if (field.number == RESPONSE_GROUP)
            field_text(&cursor, &field, ret->group, sizeof ret->group);
        else if (field.number == RESPONSE_DIRECTORY)
            ret->directory = wire_bytes(&cursor, &field);
        else if (field.number == RESPONSE_WAITING)
            ret->waiting = wire_bytes(&cursor, &field);
        else if (field.number == RESPONSE_FEED)
            ret->feed = wire_bytes(&cursor, &field);
    }
    return !cursor.failed && (!ret->group[0] || fleet_name_is_valid(bytes_of_text(ret->group)));
}
