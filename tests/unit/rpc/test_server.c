/* A server and its clients on a simulated net: whatever breaks or stops, each call ends once on
 * both sides. */
#include "tests/test.h"

#include "cluster/rpc/rpc_client.h"
#include "cluster/rpc/server.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "tests/sim/door/sim_net.h"

#define CLIENTS 3
#define ASKS 4

/* Client i is host i + 2 of the simulated network, and the server is host 1. */
static struct client {
    struct net *net;
    struct net_stream *stream; /* NULL: closed */
    struct rpc_client *rpc;    /* NULL: it says nothing */
    struct rpc_ask asks[ASKS];
    size_t ended[ASKS], bytes; /* how often each call has ended; bytes received */
    enum grpc_status status[ASKS];
} clients[CLIENTS];

static struct sim_net *sim;
static struct rpc_server *server;
static int64_t now_ns, alarm_ms;
static bool wants_flush, is_closed;
static size_t begun, ended;   /* calls, as the server counts them */
static struct rpc_call *held; /* the last call of Hold */

/* ---- the server ---- */

static void on_begin(struct rpc_call *call)
{
    begun++, held = call;
}

static void on_ended(struct rpc_call *call)
{
    ended++;
    held = held == call ? NULL : held;
}

static void on_echo(struct rpc_call *call, struct bytes message)
{
    rpc_send(call, message, NULL);
    rpc_finish(call, GRPC_OK, NULL);
}

static void on_held(struct rpc_call *call, struct bytes message)
{
    (void)call, (void)message;
}

static const struct rpc_method *find(void *context, struct bytes path)
{
    static const struct rpc_method echo = {
        .begin = on_begin, .message = on_echo, .ended = on_ended, .is_unary = true};
    static const struct rpc_method hold = {
        .begin = on_begin, .message = on_held, .ended = on_ended};
    (void)context;
    return bytes_equal(path, BYTES_LITERAL("/t/Echo")) ? &echo : &hold;
}

static int64_t now_ms(void)
{
    return now_ns / NS_PER_MS;
}
static void set_alarm(void *context, int64_t at_ms)
{
    (void)context, alarm_ms = at_ms;
}
static void want_flush(void *context)
{
    (void)context, wants_flush = true;
}

static void on_server_closed(void *context)
{
    (void)context;
    is_closed = true;
    server = NULL;
}

/* ---- the clients ---- */

static void client_flush(struct client *client)
{
    struct buf out = {0};
    while (client->stream && rpc_client_take(client->rpc, &out)) {
    }
    if (out.size)
        assert_ok(net_write(client->net, client->stream, &out));
    buf_release(&out);
}

static void on_connected(void *context)
{
    (void)context;
}

static void on_read(void *context, struct bytes from)
{
    struct client *client = context;
    client->bytes += from.size;
    enum err_code code = client->rpc ? rpc_client_receive(client->rpc, from, NULL) : ERR_OK;
    assert_true(code == ERR_OK || code == ERR_CLOSING);
}

static void on_stream_closed(void *context, const struct err *why)
{
    (void)why;
    ((struct client *)context)->stream = NULL;
}

static void on_message(struct rpc_ask *ask, struct bytes message)
{
    (void)ask, (void)message;
}

static void on_ask_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    (void)text;
    for (size_t i = 0; i < CLIENTS; i++)
        for (size_t j = 0; j < ASKS; j++)
            if (ask == &clients[i].asks[j]) {
                clients[i].ended[j]++;
                clients[i].status[j] = status;
            }
}

/* Begins call j of client i, and sends one message. */
static void ask(size_t i, size_t j, const char *path, bool is_last)
{
    clients[i].asks[j] = (struct rpc_ask){.message = on_message, .ended = on_ask_ended};
    rpc_client_call(clients[i].rpc, &clients[i].asks[j], path);
    rpc_client_send(clients[i].rpc, &clients[i].asks[j], BYTES_LITERAL("hello"), is_last);
}

/* ---- time ---- */

static void turn(void)
{
    (void)sim_net_advance(sim, now_ns);
    if (server && now_ms() >= alarm_ms) {
        alarm_ms = INT64_MAX;
        rpc_server_tick(server);
    }
    if (server && wants_flush) {
        wants_flush = false;
        rpc_server_flush(server);
    }
    for (size_t i = 0; i < CLIENTS; i++)
        client_flush(&clients[i]);
}

static void run_for(int64_t ms)
{
    for (int64_t until_ns = now_ns + ms * NS_PER_MS; now_ns < until_ns; now_ns += NS_PER_MS)
        turn();
}

static void open_all(void)
{
    static const struct net_events events = {
        .connected = on_connected, .read = on_read, .closed = on_stream_closed};
    sim = sim_net_new(1);
    now_ns = NS_PER_S;
    begun = ended = 0;
    wants_flush = is_closed = false;
    alarm_ms = INT64_MAX;
    struct rpc_server_options options = {.net = sim_net_host(sim, 1),
                                         .address = "member",
                                         .host = {.find = find},
                                         .now_ms = now_ms,
                                         .set_alarm = set_alarm,
                                         .want_flush = want_flush};
    assert_ok(rpc_server_open(&server, &options, NULL));
    for (size_t i = 0; i < CLIENTS; i++) {
        clients[i] =
            (struct client){.net = sim_net_host(sim, i + 2), .rpc = rpc_client_new("member")};
        struct net_handler handler = {&events, &clients[i]};
        assert_ok(net_connect(clients[i].net, "member", &handler, &clients[i].stream, NULL));
    }
}

static int setup(void **state)
{
    (void)state;
    open_all();
    run_for(10);
    return 0;
}

/* Closes what a test has left, and wants all to have ended. */
static int teardown(void **state)
{
    (void)state;
    if (server)
        rpc_server_close(server, 100, on_server_closed);
    run_for(5000);
    assert_true(is_closed);
    assert_int_equal(begun, ended);
    for (size_t i = 0; i < CLIENTS; i++)
        rpc_client_free(clients[i].rpc);
    sim_net_free(sim);
    return 0;
}

static size_t count_connected(void)
{
    size_t count = 0;
    for (size_t i = 0; i < CLIENTS; i++)
        count += clients[i].stream != NULL;
    return count;
}

/* ---- tests ---- */

static void test_calls(void **state)
{
    (void)state;
    assert_int_equal(count_connected(), CLIENTS);
    for (size_t i = 0; i < CLIENTS; i++)
        for (size_t j = 0; j < ASKS; j++)
            ask(i, j, "/t/Echo", true);
    run_for(100);
    for (size_t i = 0; i < CLIENTS; i++)
        for (size_t j = 0; j < ASKS; j++) {
            assert_int_equal(clients[i].ended[j], 1);
            assert_int_equal(clients[i].status[j], GRPC_OK);
        }
}

static void test_client_vanishes(void **state)
{
    (void)state;
    ask(0, 0, "/t/Hold", false);
    ask(1, 0, "/t/Hold", false);
    run_for(100);
    assert_int_equal(begun, 2);
    sim_net_reset(sim, 2, 1);
    run_for(100);
    assert_int_equal(ended, 1);
    assert_int_equal(count_connected(), CLIENTS - 1);
}

/* What is sent outside of a callback leaves with the next flush; a client that does not take it
 * costs the server no more than is sent. */
static void test_client_that_does_not_take(void **state)
{
    (void)state;
    struct blob *body = blob_new(MIB);
    memset(body->data, 'x', MIB);
    ask(0, 0, "/t/Hold", false);
    run_for(100);
    sim_net_set_faults(sim, &(struct sim_net_faults){.unsent_bytes = 100000});
    sim_net_cut(sim, 1, 2);
    for (size_t i = 0; i < 10; i++)
        rpc_send(held, BYTES_EMPTY, body);
    assert_true(wants_flush);
    run_for(1000);
    assert_true(rpc_unsent(held) > 9 * MIB);
    sim_net_mend(sim, 1, 2);
    run_for(1000);
    assert_int_equal(rpc_unsent(held), 0);
    assert_true(clients[0].bytes > 10 * MIB);
    blob_unref(body);
}

/* Calls that go on are given some time, then they end, too. */
static void test_stop(void **state)
{
    (void)state;
    ask(0, 0, "/t/Hold", false);
    ask(1, 0, "/t/Hold", false);
    run_for(100);
    struct rpc_call *second = held;
    rpc_server_close(server, 500, on_server_closed);
    run_for(100);
    assert_int_equal(count_connected(), 2); /* the third has no call */
    rpc_finish(second, GRPC_OK, NULL);
    run_for(100);
    assert_int_equal(ended, 1);
    assert_false(is_closed);
    run_for(2000);
    assert_true(is_closed);
    assert_int_equal(ended, 2);
}

static void test_silent_client(void **state)
{
    (void)state;
    static const struct net_events events = {
        .connected = on_connected, .read = on_read, .closed = on_stream_closed};
    struct client silent = {.net = sim_net_host(sim, 9)};
    struct net_handler handler = {&events, &silent};
    assert_ok(net_connect(silent.net, "member", &handler, &silent.stream, NULL));
    run_for(100);
    assert_non_null(silent.stream);
    run_for(32000);
    assert_null(silent.stream);
}

static void test_starting_server_delays_handshakes(void **state)
{
    (void)state;
    open_all();
    rpc_server_set_starting(server, true);
    ask(0, 0, "/t/Echo", true);
    run_for(1000);
    assert_int_equal(clients[0].ended[0], 1);
    assert_int_equal(clients[1].bytes, 0);
    rpc_server_set_starting(server, false);
    run_for(10);
    assert_true(clients[1].bytes > 0);
}

#define SERVER_TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SERVER_TEST(test_calls),
        SERVER_TEST(test_client_vanishes),
        SERVER_TEST(test_client_that_does_not_take),
        SERVER_TEST(test_stop),
        SERVER_TEST(test_silent_client),
        cmocka_unit_test_teardown(test_starting_server_delays_handshakes, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
