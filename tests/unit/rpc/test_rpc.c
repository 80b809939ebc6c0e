/* Calls of an nghttp2 client: unary calls and streams, their ends, and what is refused. The methods
 * are those of rpc_fixture.h.
 *
 * Values of grpc-status: 0 OK, 5 NOT_FOUND, 7 PERMISSION_DENIED, 8 RESOURCE_EXHAUSTED, 12
 * UNIMPLEMENTED, 13 INTERNAL, 16 UNAUTHENTICATED. */
#include "tests/unit/rpc/rpc_fixture.h"

#include <zlib.h>

static void test_unary(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    for (size_t i = 0; i < 3; i++) {
        struct answer *answer = client_call(&client, "/t/Echo", BYTES_LITERAL("hello"));
        assert_string_equal(answer->status, "200");
        assert_string_equal(answer->type, "application/grpc");
        assert_string_equal(answer->grpc_status, "0");
        assert_string_equal(answer->text, "");
        assert_message(answer, BYTES_LITERAL("hello"));
        assert_int_equal(answer->header_frames, 2); /* headers and trailers */
        assert_true(answer->is_closed);
        assert_int_equal(answer->error, NGHTTP2_NO_ERROR);
        assert_int_equal(seen.ended, i + 1);
    }
    client_close(&client);
}

/* The status comes alone, and its text is percent-encoded. */
static void test_error(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    struct answer *answer = client_call(&client, "/t/Refuse", BYTES_EMPTY);
    assert_string_equal(answer->grpc_status, "5");
    assert_string_equal(answer->text, "100%25 %C3%A4%0A");
    assert_int_equal(answer->header_frames, 1);
    assert_int_equal(answer->data.size, 0);
    client_close(&client);
}

static void test_stream(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Chat", "token", "abc");
    pump(&client);
    assert_int_equal(seen.begun, 1);
    assert_string_equal(seen.token, "abc");
    client_send(&client, id, BYTES_LITERAL("one"), false);
    client_send(&client, id, BYTES_LITERAL(""), false);
    pump(&client);
    assert_int_equal(seen.messages, 2);
    /* Each has a prefix of 5 bytes and a ">". */
    assert_int_equal(answer_of(&client, id)->data.size, 5 + 4 + 5 + 1);
    client_send(&client, id, BYTES_LITERAL("three"), false);
    pump(&client);
    assert_int_equal(seen.messages, 3);
    assert_false(answer_of(&client, id)->is_closed);
    client_end(&client, id);
    pump(&client);
    assert_int_equal(seen.half_closed, 1);
    assert_int_equal(seen.ended, 1);
    assert_string_equal(answer_of(&client, id)->grpc_status, "0");
    client_close(&client);
}

/* ---- what is refused ---- */

static void test_unknown_method(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    struct answer *answer = client_call(&client, "/t/Nothing", BYTES_LITERAL("x"));
    assert_string_equal(answer->status, "200");
    assert_string_equal(answer->grpc_status, "12");
    assert_string_equal(answer->text, "unknown method /t/Nothing");
    assert_int_equal(seen.begun, 0);
    client_close(&client);
}

static struct answer *call_with(struct client *client, const char *path, const char *name,
                                const char *value)
{
    int32_t id = client_begin(client, path, name, value);
    client_send(client, id, BYTES_LITERAL("x"), true);
    pump(client);
    return answer_of(client, id);
}

static void test_compression(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    struct answer *answer = call_with(&client, "/t/Echo", "grpc-encoding", "snappy");
    assert_string_equal(answer->grpc_status, "12");
    assert_string_equal(answer->text,
                        "grpc: Decompressor is not installed for grpc-encoding \"snappy\"");
    assert_string_equal(answer->encodings, "identity,gzip");
    assert_string_equal(call_with(&client, "/t/Echo", "grpc-encoding", "identity")->grpc_status,
                        "0");

    int32_t id = client_begin(&client, "/t/Echo", NULL, NULL);
    client_send(&client, id, BYTES_LITERAL("x"), true);
    answer_of(&client, id)->request.data[0] = 1; /* flagged as compressed, without an encoding */
    pump(&client);
    assert_string_equal(answer_of(&client, id)->grpc_status, "13");
    client_close(&client);
}

/* Sends size zeros with gzip, without the last cut bytes. */
static struct answer *call_gzip(struct client *client, const char *path, size_t size, size_t cut)
{
    uint8_t *plain = mem_xzalloc(size), packed[16384];
    z_stream stream = {
        .next_in = plain, .avail_in = (uInt)size, .next_out = packed, .avail_out = sizeof(packed)};
    assert_int_equal(deflateInit2(&stream, 6, Z_DEFLATED, 16 + MAX_WBITS, 8, 0), Z_OK);
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    int32_t id = client_begin(client, path, "grpc-encoding", "gzip");
    client_send(client, id, bytes_of(packed, stream.total_out - cut), true);
    answer_of(client, id)->request.data[0] = 1; /* the flag "compressed" */
    deflateEnd(&stream);
    free(plain);
    pump(client);
    return answer_of(client, id);
}

static void test_gzip(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    assert_message(call_gzip(&client, "/t/Echo", 3, 0), BYTES_LITERAL("\0\0\0"));
    assert_string_equal(call_gzip(&client, "/t/Chat", RPC_MESSAGE_SIZE_MAX, 0)->grpc_status, "0");
    assert_int_equal(seen.last.size, RPC_MESSAGE_SIZE_MAX);
    assert_string_equal(call_gzip(&client, "/t/Echo", RPC_MESSAGE_SIZE_MAX + 1, 0)->grpc_status,
                        "8");
    assert_string_equal(call_gzip(&client, "/t/Echo", 100, 1)->grpc_status, "13");
    assert_int_equal(seen.messages, 2);
    client_close(&client);
}

/* A unary call has one message. */
static void test_message_count(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    int32_t none = client_begin(&client, "/t/Echo", NULL, NULL),
            two = client_begin(&client, "/t/Echo", NULL, NULL);
    int32_t half = client_begin(&client, "/t/Chat", NULL, NULL);
    client_end(&client, none);
    client_send(&client, two, BYTES_LITERAL("1"), false);
    client_send(&client, two, BYTES_LITERAL("2"), true);
    client_send(&client, half, BYTES_LITERAL("cut"), true);
    answer_of(&client, half)->request.size--;
    pump(&client);
    assert_string_equal(answer_of(&client, none)->grpc_status, "13");
    assert_string_equal(answer_of(&client, two)->grpc_status, "13");
    assert_string_equal(answer_of(&client, half)->grpc_status, "13");
    assert_int_equal(seen.messages, 0);
    client_close(&client);
}

static const char *http_status(struct client *client, const char *method, const char *type)
{
    nghttp2_nv headers[] = {header_of(":method", method), header_of(":scheme", "http"),
                            header_of(":path", "/t/Echo"), header_of(":authority", "member"),
                            header_of("content-type", type)};
    int32_t id =
        nghttp2_submit_request(client->session, NULL, headers, ARRAY_COUNT(headers), NULL, NULL);
    pump(client);
    return answer_of(client, id)->status;
}

static void test_no_grpc(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    assert_string_equal(http_status(&client, "GET", "application/grpc"), "405");
    assert_string_equal(http_status(&client, "POST", "application/json"), "415");
    assert_string_equal(http_status(&client, "POST", "application/grpcx"), "415");
    assert_string_equal(http_status(&client, "POST", "application/grpc+proto"), "200");
    client_close(&client);
}

static void test_header_validation(void **state)
{
    (void)state;
    struct client client;
    nghttp2_nv headers[] = {header_of(":path", "/t/Echo"), header_of(":method", "POST"),
                            header_of(":scheme", "http"),
                            header_of(":authority", "#initially=[http://a:2379;http://b:2379]"),
                            header_of("content-type", "application/grpc")};
    size_t count = ARRAY_COUNT(headers);
    client_open(&client, NULL);
    int32_t whole = nghttp2_submit_request(client.session, NULL, headers, count, NULL, NULL);
    int32_t pathless =
        nghttp2_submit_request(client.session, NULL, headers + 1, count - 1, NULL, NULL);
    pump(&client);
    assert_string_equal(answer_of(&client, whole)->status, "200");
    assert_string_equal(answer_of(&client, pathless)->status, "400");
    assert_int_equal(call_with(&client, "/t/Echo", "token", "a\nb")->error, NGHTTP2_PROTOCOL_ERROR);
    assert_int_equal(call_with(&client, "/t/Echo", "a b", "c")->error, NGHTTP2_PROTOCOL_ERROR);
    assert_string_equal(call_with(&client, "/t/Echo", "token", "a")->grpc_status, "0");
    client_close(&client);
}

static void test_many_headers(void **state)
{
    (void)state;
    struct client client;
    char value[RPC_HEADERS_SIZE_MAX + 1];
    memset(value, 'x', sizeof(value) - 1);
    value[sizeof(value) - 1] = '\0';
    client_open(&client, NULL);
    struct answer *answer = call_with(&client, "/t/Echo", "token", value);
    assert_true(answer->is_closed);
    assert_int_not_equal(answer->error, NGHTTP2_NO_ERROR);
    assert_int_equal(seen.begun, 0);
    assert_string_equal(call_with(&client, "/t/Echo", "token", "short")->grpc_status, "0");
    client_close(&client);
}

/* ---- calls that are held ---- */

static struct rpc_call *held;
static bool refuses;

/* The server's admit callback. It denies the call if refuses is set, and otherwise holds it until
 * the test calls rpc_admit. */
static bool hold(void *context, struct rpc_call *call, const struct rpc_method *method)
{
    (void)context, (void)method;
    if (refuses)
        rpc_finish(call, GRPC_PERMISSION_DENIED, "no");
    else
        held = call;
    return refuses;
}

static void leave(void *context, struct rpc_call *call)
{
    (void)context;
    assert_ptr_equal(call, held);
    held = NULL;
}

/* What arrives for a held call is delivered in order after its admission, including the end of the
 * stream. The second round feeds the server 7 bytes at a time. */
static void test_held(void **state)
{
    static const struct rpc_host host = {.find = find_method, .admit = hold, .left = leave};
    struct client client;
    (void)state;
    for (size_t piece = 0; piece < 8; piece += 7) {
        refuses = false;
        client_open(&client, &host);
        client.piece = piece;
        int32_t id = client_begin(&client, "/t/Echo", NULL, NULL);
        client_send(&client, id, BYTES_LITERAL("hello"), true);
        pump(&client);
        assert_int_equal(seen.begun, 0);
        rpc_admit(held);
        pump(&client);
        assert_int_equal(seen.begun, 1);
        assert_message(answer_of(&client, id), BYTES_LITERAL("hello"));
        id = client_begin(&client, "/t/Chat", NULL, NULL);
        client_send(&client, id, BYTES_LITERAL("one"), false);
        client_send(&client, id, BYTES_LITERAL("two"), true);
        pump(&client);
        rpc_admit(held);
        pump(&client);
        assert_int_equal(answer_of(&client, id)->data.size, 2 * (4 + 5));
        /* finished while it is held: it does not begin */
        id = client_begin(&client, "/t/Echo", NULL, NULL);
        client_send(&client, id, BYTES_LITERAL("x"), true);
        pump(&client);
        rpc_finish(held, GRPC_UNAUTHENTICATED, "who");
        rpc_admit(held);
        pump(&client);
        assert_int_equal(seen.begun, 2);
        assert_string_equal(answer_of(&client, id)->grpc_status, "16");
        refuses = true;
        assert_string_equal(client_call(&client, "/t/Echo", BYTES_LITERAL("x"))->grpc_status, "7");
        refuses = false;
        (void)client_begin(&client, "/t/Echo", NULL, NULL);
        pump(&client);
        assert_non_null(held);
        client_close(&client);
        assert_null(held);
    }
}

/* The client is never more than a window ahead, also with a message that is larger than one. */
static void test_paused(void **state)
{
    enum { COUNT = 300, WINDOW = 65535 };
    static uint8_t message[100000];
    struct client client;
    (void)state;
    for (size_t piece = 0; piece < 800; piece += 777) {
        client_open(&client, NULL);
        client.piece = piece;
        int32_t id = client_begin(&client, "/t/Pause", NULL, NULL);
        size_t ends[COUNT];
        for (size_t i = 0; i < COUNT; i++) {
            put_le64(message, i);
            client_send(&client, id, bytes_of(message, i == 100 ? sizeof(message) : 1000),
                        i == COUNT - 1);
            ends[i] = answer_of(&client, id)->request.size;
        }
        for (size_t i = 0; i < COUNT; i++) {
            pump(&client);
            assert_int_equal(seen.messages, i + 1);
            assert_int_equal(get_le64(seen.last.data), i);
            assert_true(answer_of(&client, id)->sent <= ends[i] + WINDOW);
            assert_int_equal(seen.half_closed, 0);
            rpc_resume(seen.call);
        }
        pump(&client);
        assert_int_equal(seen.half_closed, 1);
        assert_string_equal(answer_of(&client, id)->grpc_status, "0");
        client_close(&client);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_held),           cmocka_unit_test(test_unary),
        cmocka_unit_test(test_error),          cmocka_unit_test(test_stream),
        cmocka_unit_test(test_unknown_method), cmocka_unit_test(test_compression),
        cmocka_unit_test(test_gzip),           cmocka_unit_test(test_message_count),
        cmocka_unit_test(test_no_grpc),        cmocka_unit_test(test_header_validation),
        cmocka_unit_test(test_many_headers),   cmocka_unit_test(test_paused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
