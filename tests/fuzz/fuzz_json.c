/* What clients send to the gateway: any bytes are messages of JSON, or are refused. What was read
 * can be written, and read again with the same result. */
#include "cluster/api/gateway/json.h"
#include "proto/base/check.h"
#include "proto/schema/api.pb-c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const ProtobufCMessageDescriptor *schema, struct bytes text)
{
    struct buf first = {0}, second = {0}, again = {0}, third = {0};
    struct err err = {0};
    struct bytes rest = text;
    if (json_read(schema, &rest, &first, &err) == ERR_OK) {
        CHECK(rest.size < text.size);
        json_write(schema, buf_bytes(&first), JSON_GATEWAY, &second);
        struct bytes written = buf_bytes(&second);
        CHECK(json_read(schema, &written, &again, &err) == ERR_OK);
        CHECK(written.size == 0);
        json_write(schema, buf_bytes(&again), JSON_GATEWAY, &third);
        CHECK(bytes_equal(buf_bytes(&second), buf_bytes(&third)));
    } else {
        CHECK(err.text[0]);
    }
    buf_release(&first);
    buf_release(&second);
    buf_release(&again);
    buf_release(&third);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check(&kv__txn_request__descriptor, bytes_of(data, size));
    check(&kv__watch_request__descriptor, bytes_of(data, size));
    check(&api__auth_user_add_request__descriptor, bytes_of(data, size));
    check(&api__alarm_response__descriptor, bytes_of(data, size));
    return 0;
}
