/* Both ends of gRPC, joined without I/O: what a client asks is answered, in pieces of any size. */
#include "tests/test.h"

#include <stdlib.h>

#include "cluster/rpc/rpc.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/mem.h"

/* ---- the server: it answers each message with itself, twice if it is a stream ---- */

static void on_begin(struct rpc_call *call)
{
    (void)call;
}

static void on_echo(struct rpc_call *call, struct bytes message)
{
    rpc_send(call, message, NULL);
    if (message.size == 3)
        rpc_finish(call, GRPC_NOT_FOUND, "three bytes");
    else
        rpc_finish(call, GRPC_OK, NULL);
}

static void on_chat(struct rpc_call *call, struct bytes message)
{
    rpc_send(call, message, NULL);
    rpc_send(call, message, NULL);
}

static void on_chat_over(struct rpc_call *call)
{
    rpc_finish(call, GRPC_OK, NULL);
}

static const struct rpc_method methods[] = {
    {.path = "/t/Echo", .begin = on_begin, .message = on_echo, .ended = on_begin, .is_unary = true},
    {.path = "/t/Chat",
     .begin = on_begin,
     .message = on_chat,
     .half_closed = on_chat_over,
     .ended = on_begin},
};

static const struct rpc_method *find(void *context, struct bytes path)
{
    (void)context;
    for (size_t i = 0; i < ARRAY_COUNT(methods); i++)
        if (bytes_equal(path, bytes_of_text(methods[i].path)))
            return &methods[i];
    return NULL;
}

/* ---- the client ---- */

/* One call, and what the client has received for it. ended counts the callbacks. */
struct heard {
    struct rpc_ask ask;
    struct buf got;
    int messages, ended;
    enum grpc_status status;
    char text[64];
};

struct joined {
    struct rpc *server;
    struct rpc_client *client;
    size_t piece; /* pump delivers at most so many bytes at once */
};

static void on_message(struct rpc_ask *ask, struct bytes message)
{
    struct heard *heard = container_of(ask, struct heard, ask);
    heard->messages++;
    buf_append(&heard->got, message);
}

static void on_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    struct heard *heard = container_of(ask, struct heard, ask);
    heard->ended++;
    heard->status = status;
    snprintf(heard->text, sizeof(heard->text), "%.*s", (int)text.size,
             text.data ? (const char *)text.data : "");
}

static int setup(void **state)
{
    struct joined *joined = mem_xzalloc(sizeof(*joined));
    joined->server = rpc_new(&(struct rpc_host){.find = find}, "client", 1);
    joined->client = rpc_client_new("server:1");
    joined->piece = SIZE_MAX;
    *state = joined;
    return 0;
}

static int teardown(void **state)
{
    struct joined *joined = *state;
    rpc_client_free(joined->client);
    rpc_free(joined->server);
    free(joined);
    return 0;
}

/* Moves bytes both ways until nobody has any. */
static void pump(struct joined *joined)
{
    struct err err;
    for (bool any = true; any;) {
        struct buf up = {0}, down = {0};
        any = rpc_client_take(joined->client, &up);
        for (struct bytes from = buf_bytes(&up), part; from.size;
             from = bytes_skip(from, part.size)) {
            part = bytes_of(from.data, from.size < joined->piece ? from.size : joined->piece);
            assert_ok(rpc_receive(joined->server, part, 1, &err));
        }
        any |= rpc_take(joined->server, &down, 100000);
        for (struct bytes from = buf_bytes(&down), part; from.size;
             from = bytes_skip(from, part.size)) {
            part = bytes_of(from.data, from.size < joined->piece ? from.size : joined->piece);
            assert_ok(rpc_client_receive(joined->client, part, &err));
        }
        buf_release(&up);
        buf_release(&down);
    }
}

static struct heard ask_new(void)
{
    return (struct heard){.ask = {.message = on_message, .ended = on_ended}};
}

/* ---- tests ---- */

static void test_unary(void **state)
{
    struct joined *joined = *state;
    struct buf large = {0};
    for (int i = 0; i < 1000000; i++)
        buf_append_u8(&large, (uint8_t)(i * i));
    for (joined->piece = 1000003; joined->piece > 100; joined->piece /= 11) {
        struct heard small = ask_new(), big = ask_new();
        rpc_client_call(joined->client, &small.ask, "/t/Echo");
        rpc_client_send(joined->client, &small.ask, BYTES_LITERAL("hello"), true);
        rpc_client_call(joined->client, &big.ask, "/t/Echo");
        rpc_client_send(joined->client, &big.ask, buf_bytes(&large), true);
        pump(joined);
        assert_int_equal(small.ended, 1);
        assert_int_equal(small.status, GRPC_OK);
        assert_bytes_equal(buf_bytes(&small.got), BYTES_LITERAL("hello"));
        assert_int_equal(big.status, GRPC_OK);
        assert_int_equal(big.messages, 1);
        assert_bytes_equal(buf_bytes(&big.got), buf_bytes(&large));
        buf_release(&small.got);
        buf_release(&big.got);
    }
    buf_release(&large);
}

static void test_failures(void **state)
{
    struct joined *joined = *state;
    struct heard refused = ask_new(), unknown = ask_new(), canceled = ask_new(), left = ask_new();
    rpc_client_call(joined->client, &refused.ask, "/t/Echo");
    rpc_client_send(joined->client, &refused.ask, BYTES_LITERAL("123"), true);
    rpc_client_call(joined->client, &unknown.ask, "/t/Nothing");
    rpc_client_send(joined->client, &unknown.ask, BYTES_LITERAL("x"), true);
    rpc_client_call(joined->client, &canceled.ask, "/t/Chat");
    rpc_client_call(joined->client, &left.ask, "/t/Chat");
    pump(joined);
    assert_int_equal(refused.status, GRPC_NOT_FOUND);
    assert_string_equal(refused.text, "three bytes");
    assert_int_equal(unknown.status, GRPC_UNIMPLEMENTED);
    assert_int_equal(canceled.ended, 0);
    rpc_client_cancel(joined->client, &canceled.ask);
    pump(joined);
    assert_int_equal(canceled.ended, 1);
    assert_int_equal(canceled.status, GRPC_CANCELLED);
    rpc_client_free(joined->client);
    joined->client = NULL;
    assert_int_equal(left.ended, 1);
    assert_int_equal(left.status, GRPC_UNAVAILABLE);
    buf_release(&refused.got);
}

static void test_a_stream(void **state)
{
    struct joined *joined = *state;
    struct heard heard = ask_new();
    rpc_client_call(joined->client, &heard.ask, "/t/Chat");
    for (int i = 1; i <= 50; i++) {
        rpc_client_send(joined->client, &heard.ask, BYTES_LITERAL("word"), i == 50);
        pump(joined);
        assert_int_equal(heard.messages, 2 * i);
    }
    assert_int_equal(heard.ended, 1);
    assert_int_equal(heard.status, GRPC_OK);
    buf_release(&heard.got);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_unary, setup, teardown),
        cmocka_unit_test_setup_teardown(test_failures, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_stream, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
