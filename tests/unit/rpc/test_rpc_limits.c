/* Large messages, slow clients, deadlines, and clients that flood. The methods are those of
 * rpc_fixture.h.
 *
 * A message has a prefix of 5 bytes, and /t/Chat adds one byte to each. Values of grpc-status: 0
 * OK, 4 DEADLINE_EXCEEDED, 8 RESOURCE_EXHAUSTED. */
#include "tests/unit/rpc/rpc_fixture.h"

static struct buf text_of(size_t size)
{
    struct buf text = {0};
    for (uint8_t *at = buf_extend(&text, size); size; size--)
        *at++ = (uint8_t)('a' + size % 23);
    return text;
}

/* ---- sizes ---- */

static void test_every_byte_alone(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    client.piece = 1;
    assert_message(client_call(&client, "/t/Echo", BYTES_LITERAL("hello")), BYTES_LITERAL("hello"));
    assert_int_equal(client_call(&client, "/t/Chat", BYTES_LITERAL("hello"))->data.size, 11);
    client_close(&client);
}

/* Many messages at once that no window holds: each gets its turn, and all are answered. */
static void test_large_messages(void **state)
{
    (void)state;
    struct client client;
    struct buf text = text_of(RPC_MESSAGE_SIZE_MAX);
    int32_t ids[30];
    client_open(&client, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(ids); i++) {
        ids[i] = client_begin(&client, "/t/Echo", NULL, NULL);
        client_send(&client, ids[i], buf_bytes(&text), true);
    }
    pump(&client);
    for (size_t i = 0; i < ARRAY_COUNT(ids); i++)
        assert_message(answer_of(&client, ids[i]), buf_bytes(&text));
    client_close(&client);
    buf_release(&text);
}

/* A large message gets through, however much of the window the earlier ones have left. */
static void test_large_messages_of_a_stream(void **state)
{
    (void)state;
    struct client client;
    struct buf text = text_of(70000);
    size_t expected = 0;
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Chat", NULL, NULL);
    for (size_t size = 1; size <= text.size; size += 3331) {
        client_send(&client, id, bytes_of(text.data, size), false);
        expected += size + 6;
        if (size % 2)
            pump(&client);
    }
    pump(&client);
    assert_int_equal(answer_of(&client, id)->data.size, expected);
    client_close(&client);
    buf_release(&text);
}

static void test_too_large(void **state)
{
    (void)state;
    struct client client;
    struct buf text = text_of(RPC_MESSAGE_SIZE_MAX + 1);
    client_open(&client, NULL);
    struct answer *answer = client_call(&client, "/t/Echo", buf_bytes(&text));
    assert_string_equal(answer->grpc_status, "8");
    assert_string_equal(answer->text,
                        "grpc: received message larger than max (2097153 vs. 2097152)");
    assert_int_equal(seen.messages, 0);
    assert_message(client_call(&client, "/t/Echo", BYTES_LITERAL("next")), BYTES_LITERAL("next"));
    client_close(&client);
    buf_release(&text);
}

/* ---- clients that do not read ---- */

/* Flow control stops the requests of a client that does not read, and drained runs when it reads
 * again. */
static void test_deaf_client(void **state)
{
    (void)state;
    struct client client;
    struct buf text = text_of(100);
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Chat", NULL, NULL);
    pump(&client);
    client.is_deaf = true;
    for (size_t i = 0; i < 10000; i++)
        client_send(&client, id, buf_bytes(&text), false);
    pump(&client);
    assert_true(seen.messages < 1300);
    assert_int_equal(seen.drained, 0);
    client.is_deaf = false;
    pump(&client);
    assert_int_equal(seen.messages, 10000);
    assert_true(seen.drained > 0);
    assert_int_equal(answer_of(&client, id)->data.size, 10000 * 106);
    client_close(&client);
    buf_release(&text);
}

/* While so much is unsent on a connection, a new call on it is refused. */
static void test_unread_answers(void **state)
{
    (void)state;
    struct client client;
    struct buf text = text_of(RPC_MESSAGE_SIZE_MAX);
    struct blob *body = blob_copy(buf_bytes(&text));
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Silent", NULL, NULL);
    pump(&client);
    struct rpc_call *call = seen.call;
    for (size_t i = 0; i < 40; i++)
        rpc_send(call, BYTES_EMPTY, body);
    assert_int_equal(rpc_unsent(call), 40 * (RPC_MESSAGE_SIZE_MAX + 5));
    client.is_deaf = true;
    int32_t other = client_begin(&client, "/t/Echo", NULL, NULL);
    client_send(&client, other, BYTES_LITERAL("x"), true);
    pump(&client);
    client.is_deaf = false;
    pump(&client);
    assert_string_equal(answer_of(&client, other)->grpc_status, "8");
    assert_int_equal(answer_of(&client, id)->data.size, 40 * (RPC_MESSAGE_SIZE_MAX + 5));
    client_close(&client);
    buf_release(&text);
    blob_unref(body);
}

static void test_message_in_parts(void **state)
{
    (void)state;
    struct client client;
    struct blob *part = blob_copy(BYTES_LITERAL("part"));
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Silent", NULL, NULL);
    pump(&client);
    rpc_send_long(seen.call, 8);
    rpc_send_part(seen.call, part);
    pump(&client);
    assert_int_equal(seen.drained, 1);
    rpc_send_part(seen.call, part);
    rpc_finish(seen.call, GRPC_OK, NULL);
    pump(&client);
    assert_message(answer_of(&client, id), BYTES_LITERAL("partpart"));
    assert_string_equal(answer_of(&client, id)->grpc_status, "0");

    id = client_begin(&client, "/t/Silent", NULL, NULL);
    pump(&client);
    rpc_send_long(seen.call, 8);
    rpc_send_part(seen.call, part);
    pump(&client);
    /* no status can follow half a message */
    rpc_finish(seen.call, GRPC_INTERNAL, "it cannot be read");
    pump(&client);
    assert_true(answer_of(&client, id)->is_closed);
    assert_int_equal(answer_of(&client, id)->error, NGHTTP2_CANCEL);
    client_close(&client);
    blob_unref(part);
}

/* ---- ends ---- */

/* Returns the milliseconds that a call with this grpc-timeout has. INT64_MAX: it was ignored. */
static int64_t left_of(const char *timeout)
{
    struct client client;
    client_open(&client, NULL);
    (void)client_begin(&client, "/t/Silent", "grpc-timeout", timeout);
    pump(&client);
    int64_t left = seen.time_left;
    client_close(&client);
    return left;
}

static void test_timeouts(void **state)
{
    (void)state;
    assert_int_equal(left_of("50m"), 50);
    assert_int_equal(left_of("2S"), 2000);
    assert_int_equal(left_of("1500u"), 2);
    assert_int_equal(left_of("1n"), 1);
    assert_int_equal(left_of("99999999H"), 99999999LL * 3600 * 1000);
    assert_int_equal(left_of("999999999H"), INT64_MAX);
    assert_int_equal(left_of("5"), INT64_MAX);
    assert_int_equal(left_of("-5S"), INT64_MAX);
    assert_int_equal(left_of("5X"), INT64_MAX);
}

static void test_deadline(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Silent", "grpc-timeout", "50m");
    pump(&client);
    assert_int_equal(rpc_tick(client.rpc, client.now_ms + 49), client.now_ms + 50);
    pump(&client);
    assert_int_equal(seen.ended, 0);
    (void)rpc_tick(client.rpc, client.now_ms + 50);
    pump(&client);
    assert_int_equal(seen.ended, 1);
    assert_string_equal(answer_of(&client, id)->grpc_status, "4");
    client_close(&client);
}

static void test_cancel(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Silent", NULL, NULL);
    pump(&client);
    assert_int_equal(
        nghttp2_submit_rst_stream(client.session, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL), 0);
    pump(&client);
    assert_int_equal(seen.ended, 1);
    (void)client_begin(&client, "/t/Silent", NULL, NULL);
    pump(&client);
    client_close(&client); /* checks that the other one has ended, too */
}

static void test_shut_down(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Chat", NULL, NULL);
    pump(&client);
    rpc_shut_down(client.rpc);
    pump(&client);
    assert_true(client.is_gone_away);
    assert_int_equal(client.goaway_error, NGHTTP2_NO_ERROR);
    assert_false(rpc_is_over(client.rpc));
    client_send(&client, id, BYTES_LITERAL("last"), true);
    pump(&client);
    assert_string_equal(answer_of(&client, id)->grpc_status, "0");
    assert_true(rpc_is_over(client.rpc));
    client_close(&client);
}

/* A client that is silent for hours is pinged, and given up when it does not answer. */
static void test_silence(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    (void)client_begin(&client, "/t/Silent", NULL, NULL);
    pump(&client);
    client.now_ms = rpc_tick(client.rpc, client.now_ms);
    assert_true(client.now_ms > 3600 * 1000);
    assert_true(rpc_tick(client.rpc, client.now_ms) > client.now_ms);
    pump(&client);
    assert_int_equal(client.pings, 1);
    client.is_deaf = true;
    client.now_ms = rpc_tick(client.rpc, client.now_ms);
    int64_t due_ms = rpc_tick(client.rpc, client.now_ms);
    /* The ping may fall into an outage of the network. */
    assert_int_equal(rpc_tick(client.rpc, client.now_ms + (int64_t)15 * 60 * 1000), due_ms);
    assert_false(rpc_is_over(client.rpc));
    assert_int_equal(rpc_tick(client.rpc, due_ms), INT64_MAX);
    struct buf rest = {0};
    while (rpc_take(client.rpc, &rest, 1000)) {
    }
    buf_release(&rest);
    assert_true(rpc_is_over(client.rpc));
    client_close(&client);
}

static void test_client_that_says_nothing(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    int64_t due_ms = rpc_tick(client.rpc, client.now_ms);
    assert_false(rpc_is_over(client.rpc));
    (void)rpc_tick(client.rpc, due_ms);
    assert_true(rpc_is_over(client.rpc));
    client_close(&client);
}

/* ---- large answers ---- */

static void test_large_answers_take_turns(void **state)
{
    (void)state;
    struct client client;
    int32_t ids[3 * RPC_LARGE_MAX];
    client_open(&client, NULL);
    client.is_deaf = true;
    for (size_t i = 0; i < ARRAY_COUNT(ids); i++) {
        ids[i] = client_begin(&client, "/t/Large", NULL, NULL);
        client_send(&client, ids[i], BYTES_LITERAL("?"), true);
    }
    pump(&client);
    assert_int_equal(seen.messages, ARRAY_COUNT(ids));
    assert_int_equal(seen.served, RPC_LARGE_FIRST_MAX);
    /* Canceling a waiting call frees no place. Canceling one that is served admits the next. */
    assert_int_equal(nghttp2_submit_rst_stream(client.session, NGHTTP2_FLAG_NONE,
                                               ids[RPC_LARGE_MAX], NGHTTP2_CANCEL),
                     0);
    pump(&client);
    assert_int_equal(seen.served, RPC_LARGE_FIRST_MAX);
    assert_int_equal(
        nghttp2_submit_rst_stream(client.session, NGHTTP2_FLAG_NONE, ids[0], NGHTTP2_CANCEL), 0);
    pump(&client);
    assert_int_equal(seen.served, RPC_LARGE_FIRST_MAX + 1);
    client.is_deaf = false;
    pump(&client);
    assert_int_equal(seen.served, ARRAY_COUNT(ids) - 1);
    assert_string_equal(answer_of(&client, ids[ARRAY_COUNT(ids) - 1])->grpc_status, "0");
    client_close(&client);
}

static void test_reader_gets_all_places(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    assert_string_equal(client_call(&client, "/t/Large", BYTES_LITERAL("?"))->grpc_status, "0");
    client.is_deaf = true;
    for (size_t i = 0; i < (size_t)3 * RPC_LARGE_MAX; i++)
        client_send(&client, client_begin(&client, "/t/Large", NULL, NULL), BYTES_LITERAL("?"),
                    true);
    pump(&client);
    assert_int_equal(seen.served, 1 + RPC_LARGE_MAX);
    client_close(&client);
}

static void test_waiting_ends_with_the_connection(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    client.is_deaf = true;
    for (size_t i = 0; i < 3 * RPC_LARGE_MAX; i++)
        client_send(&client, client_begin(&client, "/t/Large", NULL, NULL), BYTES_LITERAL("?"),
                    true);
    pump(&client);
    client_close(&client);
    assert_int_equal(seen.served, RPC_LARGE_FIRST_MAX);
}

/* ---- floods ---- */

static void append_frame(struct buf *to, size_t size, uint8_t type, uint8_t flags, uint8_t stream)
{
    uint8_t head[9] = {0, 0, (uint8_t)size, type, flags, 0, 0, 0, stream};
    buf_append(to, bytes_of(head, sizeof(head)));
    memset(buf_extend(to, size), 0, size);
}

static void begin_flood(struct client *client, struct buf *to)
{
    client_open(client, NULL);
    buf_append(to, BYTES_LITERAL(NGHTTP2_CLIENT_MAGIC));
    append_frame(to, 0, NGHTTP2_SETTINGS, 0, 0);
}

/* Sends the frame again and again, and takes what is answered; the connection has to end. */
static void flood(size_t size, uint8_t type, uint8_t stream, bool needs_headers)
{
    struct client client;
    struct buf bytes = {0}, answers = {0};
    begin_flood(&client, &bytes);
    if (needs_headers) {
        /* :method POST, :scheme http, :path, :authority, content-type */
        static const char request[] = "\x83\x86\x44\x09/t/Silent\x41\x01m\x5f\x10"
                                      "application/grpc";
        append_frame(&bytes, sizeof(request) - 1, NGHTTP2_HEADERS,
                     type == NGHTTP2_DATA ? NGHTTP2_FLAG_END_HEADERS : 0, 1);
        memcpy(bytes.data + bytes.size - (sizeof(request) - 1), request, sizeof(request) - 1);
    }
    client_feed(&client, buf_bytes(&bytes));
    assert_int_equal(client.code, ERR_OK);
    size_t count = 0;
    for (; client.code == ERR_OK && !rpc_is_over(client.rpc) && count < 20000; count++) {
        buf_clear(&bytes);
        append_frame(&bytes, size, type, 0, stream);
        client_feed(&client, buf_bytes(&bytes));
        buf_clear(&answers);
        (void)rpc_take(client.rpc, &answers, 1000);
    }
    if (count == 20000)
        fail_msg("frames of type %u do not end the connection", type);
    buf_release(&bytes);
    buf_release(&answers);
    client_close(&client);
}

static void test_floods(void **state)
{
    (void)state;
    flood(8, NGHTTP2_PING, 0, false);
    flood(0, NGHTTP2_SETTINGS, 0, false);
    flood(5, NGHTTP2_PRIORITY, 1, false);
    flood(0, NGHTTP2_CONTINUATION, 1, true);
    flood(0, NGHTTP2_DATA, 1, true);
}

/* The client ignores the server's limit of concurrent streams. request is as in flood. */
static void test_too_many_calls(void **state)
{
    (void)state;
    static const char request[] = "\x83\x86\x44\x09/t/Silent\x41\x01m\x5f\x10"
                                  "application/grpc";
    struct client client;
    struct buf bytes = {0};
    begin_flood(&client, &bytes);
    client_feed(&client, buf_bytes(&bytes));
    for (uint32_t id = 1; id < 40000 && client.code == ERR_OK; id += 2) {
        buf_clear(&bytes);
        append_frame(&bytes, sizeof(request) - 1, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 0);
        bytes.data[7] = (uint8_t)(id >> 8);
        bytes.data[8] = (uint8_t)id;
        memcpy(bytes.data + 9, request, sizeof(request) - 1);
        client_feed(&client, buf_bytes(&bytes));
    }
    assert_int_equal(client.code, ERR_INVALID);
    assert_int_equal(seen.begun, RPC_CALLS_MAX);
    buf_release(&bytes);
    client_close(&client);
}

/* Calls that are ended as soon as they have begun. */
static void test_resets(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    pump(&client);
    size_t count = 0;
    while (!client.code && !client.is_gone_away && count < 20000) {
        int32_t id = client_begin(&client, "/t/Silent", NULL, NULL);
        if (id / 2 >= ANSWERS_MAX - 1)
            break;
        const uint8_t *data;
        ssize_t size = nghttp2_session_mem_send(client.session, &data);
        client_feed(&client, bytes_of(data, (size_t)size));
        (void)nghttp2_submit_rst_stream(client.session, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
        while ((size = nghttp2_session_mem_send(client.session, &data)) > 0)
            client_feed(&client, bytes_of(data, (size_t)size));
        count++;
    }
    assert_true(client.code || client.is_gone_away);
    client_close(&client);
}

/* gRPC clients ping after what they get, to measure the way: as often as they are answered, it is
 * fine. */
static void test_pings_between_answers(void **state)
{
    (void)state;
    struct client client;
    client_open(&client, NULL);
    int32_t id = client_begin(&client, "/t/Chat", NULL, NULL);
    for (size_t i = 0; i < 20000; i++) {
        client_send(&client, id, BYTES_LITERAL("x"), false);
        assert_int_equal(nghttp2_submit_ping(client.session, NGHTTP2_FLAG_NONE, NULL), 0);
        pump(&client);
    }
    assert_int_equal(client.code, ERR_OK);
    assert_int_equal(seen.messages, 20000);
    client_close(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_byte_alone),
        cmocka_unit_test(test_large_messages),
        cmocka_unit_test(test_large_messages_of_a_stream),
        cmocka_unit_test(test_too_large),
        cmocka_unit_test(test_deaf_client),
        cmocka_unit_test(test_unread_answers),
        cmocka_unit_test(test_message_in_parts),
        cmocka_unit_test(test_timeouts),
        cmocka_unit_test(test_deadline),
        cmocka_unit_test(test_cancel),
        cmocka_unit_test(test_shut_down),
        cmocka_unit_test(test_silence),
        cmocka_unit_test(test_client_that_says_nothing),
        cmocka_unit_test(test_floods),
        cmocka_unit_test(test_too_many_calls),
        cmocka_unit_test(test_large_answers_take_turns),
        cmocka_unit_test(test_reader_gets_all_places),
        cmocka_unit_test(test_waiting_ends_with_the_connection),
        cmocka_unit_test(test_resets),
        cmocka_unit_test(test_pings_between_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
