/* Messages of etcd's API as JSON, both ways. */
#include "cluster/api/gateway/json.h"
#include "proto/schema/api.pb-c.h"
#include "tests/test.h"

/* Reads text as a message and writes it again. */
static void assert_turns_into(const ProtobufCMessageDescriptor *schema, const char *text,
                              const char *wanted)
{
    struct buf message = {0}, again = {0};
    struct bytes rest = bytes_of_text(text);
    struct err err = {0};
    if (json_read(schema, &rest, &message, &err) != ERR_OK)
        fail_msg("%s: %s", text, err.text);
    json_write(schema, buf_bytes(&message), JSON_GATEWAY, &again);
    buf_append_u8(&again, 0);
    assert_string_equal((char *)again.data, wanted);
    buf_release(&message);
    buf_release(&again);
}

static void assert_refused(const ProtobufCMessageDescriptor *schema, const char *text,
                           const char *why)
{
    struct buf message = {0};
    struct bytes rest = bytes_of_text(text);
    struct err err = {0};
    assert_err(json_read(schema, &rest, &message, &err), INVALID);
    if (!strstr(err.text, why))
        fail_msg("%s: \"%s\" has no \"%s\"", text, err.text, why);
    buf_release(&message);
}

static void test_names_are_those_of_the_proto_or_in_camel_case(void **state)
{
    (void)state;
    assert_turns_into(&kv__range_request__descriptor, "{\"key\":\"YQ==\",\"range_end\":\"Yg==\"}",
                      "{\"key\":\"YQ==\",\"range_end\":\"Yg==\"}");
    assert_turns_into(&kv__range_request__descriptor, "{\"key\":\"YQ==\",\"rangeEnd\":\"Yg\"}",
                      "{\"key\":\"YQ==\",\"range_end\":\"Yg==\"}");
    /* Unknown names and null values are ignored. */
    assert_turns_into(&kv__range_request__descriptor,
                      "{\"rangeend\":\"Yg\",\"other\":[{}],\"key\":null}", "{}");
    assert_turns_into(&api__member_update_request__descriptor,
                      "{\"ID\":\"18446744073709551615\",\"peerURLs\":[\"a\",\"\\u00fc\"]}",
                      "{\"ID\":\"18446744073709551615\",\"peerURLs\":[\"a\",\"\xc3\xbc\"]}");
}

static void test_numbers_come_as_numbers_or_text(void **state)
{
    (void)state;
    assert_turns_into(&kv__lease_revoke_request__descriptor, "{\"ID\":\"-9223372036854775808\"}",
                      "{\"ID\":\"-9223372036854775808\"}");
    /* This is 2^53 + 1, which a double would round. */
    assert_turns_into(&kv__lease_revoke_request__descriptor, "{\"ID\":9007199254740993}",
                      "{\"ID\":\"9007199254740993\"}");
    assert_turns_into(&kv__lease_revoke_request__descriptor, "{\"ID\":1e3}", "{\"ID\":\"1000\"}");
    assert_refused(&kv__lease_revoke_request__descriptor, "{\"ID\":1.5}",
                   "invalid value for int64 field ID");
    assert_refused(&kv__lease_revoke_request__descriptor, "{\"ID\":\"1 \"}", "field ID");
    assert_refused(&kv__lease_revoke_request__descriptor, "{\"ID\":\"\"}", "field ID");
    assert_refused(&kv__lease_revoke_request__descriptor, "{\"ID\":\"9223372036854775808\"}",
                   "field ID");
    assert_refused(&api__member_remove_request__descriptor, "{\"ID\":-1}",
                   "invalid value for uint64 field ID");
    assert_refused(&kv__lease_revoke_request__descriptor, "{\"ID\":99999999999999999999}",
                   "too big");
}

static void test_enums_have_names_and_numbers(void **state)
{
    (void)state;
    assert_turns_into(&kv__range_request__descriptor,
                      "{\"sort_order\":\"DESCEND\",\"sort_target\":3}",
                      "{\"sort_order\":\"DESCEND\",\"sort_target\":\"MOD\"}");
    /* An unknown name is ignored, but an unknown number is kept. */
    assert_turns_into(&kv__range_request__descriptor, "{\"sort_order\":\"UPWARDS\"}", "{}");
    assert_turns_into(&kv__range_request__descriptor, "{\"sort_order\":7}", "{\"sort_order\":7}");
    /* In a list, it must not become the filter that has the number 0. */
    assert_turns_into(&kv__watch_create_request__descriptor,
                      "{\"filters\":[\"nodelete\",\"NODELETE\"]}", "{\"filters\":[\"NODELETE\"]}");
    assert_refused(&kv__range_request__descriptor, "{\"sort_order\":true}",
                   "enum field sort_order");
}

static void test_bytes_are_base64(void **state)
{
    (void)state;
    /* The alphabet for URLs is accepted too, but the standard one is written. */
    assert_turns_into(&kv__put_request__descriptor, "{\"value\":\"-_-_\"}", "{\"value\":\"+/+/\"}");
    assert_refused(&kv__put_request__descriptor, "{\"value\":\"a\"}", "bytes field value");
    assert_refused(&kv__put_request__descriptor, "{\"value\":\"a b=\"}", "bytes field value");
    assert_refused(&kv__put_request__descriptor, "{\"value\":1}", "bytes field value");
}

static void test_txns_nest(void **state)
{
    static const char txn[] =
        "{\"compare\":[{\"target\":\"CREATE\",\"key\":\"YQ==\"}],"
        "\"success\":[{\"request_txn\":{\"success\":[{\"request_put\":{\"key\":\"YQ==\"}}]}}]}";
    (void)state;
    assert_turns_into(&kv__txn_request__descriptor, txn, txn);
    assert_refused(&kv__txn_request__descriptor, "{\"success\":{}}", "message field success");
}

static void test_what_is_no_json_or_too_much_is_refused(void **state)
{
    struct buf deep = {0}, wide = {0};
    (void)state;
    assert_refused(&kv__put_request__descriptor, "", "'[' or '{' expected");
    assert_refused(&kv__put_request__descriptor, "{\"key\":", "");
    assert_refused(&kv__put_request__descriptor, "[]", "is not an object");
    assert_refused(&kv__put_request__descriptor, "{\"key\":\"\",\"key\":\"\"}", "duplicate");
    for (int i = 0; i < 100000; i++) {
        buf_append(&deep, BYTES_LITERAL("{\"a\":"));
        buf_append_u8(&wide, i ? ',' : '[');
    }
    buf_append_u8(&deep, 0);
    buf_append_u8(&wide, 0);
    assert_refused(&kv__put_request__descriptor, (char *)deep.data, "nested deeper");
    assert_refused(&kv__put_request__descriptor, (char *)wide.data, "more than");
    buf_release(&deep);
    buf_release(&wide);
}

/* etcdctl prints the structures of Go, in which a oneof is a further level, and numbers have no
 * quotes. */
static void test_etcdctl_writes_go_s_choices(void **state)
{
    /* succeeded, and one range with a count of 5 and no keys */
    static const char answer[] = "\x10\x01\x1a\x04\x0a\x02\x20\x05";
    struct buf text = {0};
    (void)state;
    json_write(&kv__txn_response__descriptor, bytes_of(answer, sizeof(answer) - 1), JSON_ETCDCTL,
               &text);
    buf_append_u8(&text, 0);
    assert_string_equal(
        (char *)text.data,
        "{\"succeeded\":true,\"responses\":[{\"Response\":{\"ResponseRange\":{\"count\":5}}}]}");
    buf_release(&text);
}

/* The fields that concordfs adds to etcd's messages count as unknown. */
static void test_own_fields_are_hidden(void **state)
{
    (void)state;
    assert_turns_into(&kv__put_request__descriptor, "{\"is_list\":true,\"toAllLinks\":7}", "{}");
    assert_turns_into(&kv__request_op__descriptor, "{\"request_rename\":{}}", "{}");
}

/* A role is text, and stays as it is. Keys are bytes, so their base64 gets its padding. */
static void test_auth_has_text_and_binary_keys(void **state)
{
    (void)state;
    assert_turns_into(&api__auth_role_revoke_permission_request__descriptor,
                      "{\"role\":\"YQ\",\"key\":\"YQ\",\"range_end\":\"Yg\"}",
                      "{\"role\":\"YQ\",\"key\":\"YQ==\",\"range_end\":\"Yg==\"}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_own_fields_are_hidden),
        cmocka_unit_test(test_auth_has_text_and_binary_keys),
        cmocka_unit_test(test_names_are_those_of_the_proto_or_in_camel_case),
        cmocka_unit_test(test_numbers_come_as_numbers_or_text),
        cmocka_unit_test(test_enums_have_names_and_numbers),
        cmocka_unit_test(test_bytes_are_base64),
        cmocka_unit_test(test_txns_nest),
        cmocka_unit_test(test_what_is_no_json_or_too_much_is_refused),
        cmocka_unit_test(test_etcdctl_writes_go_s_choices),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
