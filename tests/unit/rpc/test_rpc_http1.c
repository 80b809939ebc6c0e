/* Requests over HTTP/1.1: whole or in pieces, one behind the other, answered now or later, and
 * those that are refused. */
#include "tests/test.h"

#include "cluster/rpc/headers.h"
#include "cluster/rpc/rpc.h"
#include "proto/base/check.h"

#define OK_HEAD "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\n"

static struct fixture {
    struct rpc *rpc;
    struct buf seen;    /* "METHOD path?query [authorization] body;" */
    bool is_late;       /* set by the test: on_http does not respond */
    uint64_t token;     /* of the last request */
    struct buf answers; /* all bytes that the server has sent */
} fixture;

static void append(struct buf *to, const char *before, struct bytes text)
{
    buf_append(to, bytes_of_text(before));
    buf_append(to, text);
}

static void on_http(void *context, struct rpc *rpc, uint64_t token, const struct rpc_http *request)
{
    (void)context;
    append(&fixture.seen, "", request->method);
    append(&fixture.seen, " ", request->path);
    append(&fixture.seen, "?", request->query);
    append(&fixture.seen, " [", headers_find(request->headers, "authorization"));
    append(&fixture.seen, "] ", request->body);
    buf_append(&fixture.seen, BYTES_LITERAL(";"));
    fixture.token = token;
    if (!fixture.is_late)
        rpc_http_answer(rpc, token, 200, "text/plain", BYTES_LITERAL("ok"));
}

static void take(void)
{
    while (rpc_take(fixture.rpc, &fixture.answers, 1000)) {
    }
}

static void begin(void)
{
    static const struct rpc_host host = {.http = on_http};
    fixture = (struct fixture){.rpc = rpc_new(&host, "client:1", 1000)};
}

static void send_pieces(const char *text, size_t piece)
{
    struct bytes from = bytes_of_text(text);
    while (from.size) {
        struct bytes part = bytes_of(from.data, piece < from.size ? piece : from.size);
        assert_ok(rpc_receive(fixture.rpc, part, 1000, NULL));
        take();
        from = bytes_skip(from, part.size);
    }
}

static void end(void)
{
    rpc_free(fixture.rpc);
    buf_release(&fixture.seen);
    buf_release(&fixture.answers);
}

static void assert_text(const struct buf *buf, const char *text)
{
    assert_bytes_equal(buf_bytes(buf), bytes_of_text(text));
}

static void test_requests(void **state)
{
    (void)state;
    for (size_t piece = 1; piece < 100; piece += 7) {
        begin();
        send_pieces("GET /he%61lth?a=%20 HTTP/1.1\r\nHost: m\r\nAuthorization:  me \r\n\r\n"
                    "POST /p HTTP/1.1\r\nContent-Length: 4\r\n\r\nbodyPUT / HTTP/1.1\r\n\r\n",
                    piece);
        assert_text(&fixture.seen, "GET /health?a=%20 [me] ;POST /p? [] body;PUT /? [] ;");
        assert_text(&fixture.answers,
                    OK_HEAD "Content-Length: 2\r\n\r\nok" OK_HEAD
                            "Content-Length: 2\r\n\r\nok" OK_HEAD "Content-Length: 2\r\n\r\nok");
        assert_false(rpc_is_over(fixture.rpc));
        end();
    }
}

static void test_head_and_close(void **state)
{
    (void)state;
    begin();
    send_pieces("HEAD / HTTP/1.1\r\nConnection: close\r\n\r\nGET /ignored HTTP/1.1\r\n\r\n", 1000);
    assert_text(&fixture.seen, "HEAD /? [] ;");
    assert_text(&fixture.answers, OK_HEAD "Content-Length: 2\r\nConnection: close\r\n\r\n");
    assert_true(rpc_is_over(fixture.rpc));
    end();
}

/* The last request has a body, too. */
static void test_last_body(void **state)
{
    (void)state;
    begin();
    send_pieces("POST / HTTP/1.1\r\nConnection: close\r\nContent-Length: 4\r\n\r\nbody", 7);
    assert_text(&fixture.seen, "POST /? [] body;");
    assert_true(rpc_is_over(fixture.rpc));
    end();
}

/* The next request waits for the response. One with a wrong or used token is ignored. */
static void test_late_answer(void **state)
{
    (void)state;
    begin();
    fixture.is_late = true;
    send_pieces("GET /1 HTTP/1.1\r\n\r\nGET /2 HTTP/1.1\r\n\r\n", 1000);
    assert_text(&fixture.seen, "GET /1? [] ;");
    rpc_http_answer(fixture.rpc, fixture.token + 1, 200, "text/plain", BYTES_EMPTY);
    rpc_http_answer(fixture.rpc, fixture.token, 503, "text/plain", BYTES_LITERAL("no"));
    rpc_http_answer(fixture.rpc, fixture.token, 200, "text/plain", BYTES_EMPTY);
    take();
    assert_text(&fixture.seen, "GET /1? [] ;GET /2? [] ;");
    assert_text(&fixture.answers, "HTTP/1.1 503 Service Unavailable\r\nContent-Type: "
                                  "text/plain\r\nContent-Length: 2\r\n\r\nno");
    end();
}

/* curl asks before it sends a large body. */
static void test_expect(void **state)
{
    (void)state;
    begin();
    send_pieces("POST / HTTP/1.1\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n", 1000);
    assert_text(&fixture.answers, "HTTP/1.1 100 Continue\r\n\r\n");
    send_pieces("ab", 1);
    assert_text(&fixture.seen, "POST /? [] ab;");
    end();
}

static void refuse(const char *request, const char *status)
{
    begin();
    send_pieces(request, 1000);
    assert_int_equal(fixture.seen.size, 0);
    assert_true(fixture.answers.size > 12);
    /* After "HTTP/1.1 ". */
    assert_bytes_equal(bytes_of(fixture.answers.data + 9, 3), bytes_of_text(status));
    assert_true(rpc_is_over(fixture.rpc));
    end();
}

static void test_refused(void **state)
{
    (void)state;
    char *many = malloc(RPC_HEADERS_SIZE_MAX + 100);
    memset(many, 'x', RPC_HEADERS_SIZE_MAX + 99);
    many[RPC_HEADERS_SIZE_MAX + 99] = '\0';
    refuse(many, "400");
    free(many);
    refuse("GET\r\n\r\n", "400");
    refuse("GET / SMTP\r\n\r\n", "400");
    refuse("GET nowhere HTTP/1.1\r\n\r\n", "400");
    refuse("POST / HTTP/1.1\r\nContent-Length: x\r\n\r\n", "400");
    refuse("POST / HTTP/1.1\r\nContent-Length: 9999999999\r\n\r\n", "413");
    refuse("POST / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab", "400");
    refuse("POST / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", "400");
    refuse("POST / HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", "501");
    refuse("POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n", "400");
    refuse("GET / HTTP/1.1\r\nA : b\r\n\r\n", "400");
    refuse("GET / HTTP/1.1\r\nA: b\r\n c\r\n\r\n", "400");
    refuse("GET / HTTP/1.1\r\nA: b\rc\r\n\r\n", "400");
}

static void test_forms(void **state)
{
    (void)state;
    for (size_t piece = 1; piece < 400; piece *= 3) {
        begin();
        send_pieces("\r\nGET http://m:1/a?b HTTP/1.1\nEmpty:\nAUTHORIZATION: me\n\n"
                    "POST /c HTTP/1.1\r\nTransfer-Encoding: Chunked\r\n\r\n"
                    "2;x=y\r\nab\r\n1\r\nc\r\n0\r\nAuthorization: late\r\n\r\n"
                    "POST /u HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n"
                    "Content-Length: 1\r\n\r\nuGET /old HTTP/1.0\n\n",
                    piece);
        assert_text(&fixture.seen, "GET /a?b [me] ;POST /c? [] abc;POST /u? [] u;GET /old? [] ;");
        assert_true(rpc_is_over(fixture.rpc));
        end();
    }
}

static void test_unread_response_stops_input(void **state)
{
    (void)state;
    size_t count = 0;
    begin();
    for (; count < 10000 && rpc_wants_input(fixture.rpc); count++)
        assert_ok(rpc_receive(fixture.rpc, BYTES_LITERAL("GET / HTTP/1.1\r\n\r\n"), 1000, NULL));
    assert_true(count < 1000);
    assert_text(&fixture.seen, "GET /? [] ;");
    take();
    assert_int_equal(fixture.seen.size, count * strlen("GET /? [] ;"));
    assert_true(rpc_wants_input(fixture.rpc));
    end();
}

static void test_idle(void **state)
{
    (void)state;
    begin();
    send_pieces("GET / HTTP/1.1\r\n\r\n", 1000);
    int64_t due_ms = rpc_tick(fixture.rpc, 1000);
    assert_false(rpc_is_over(fixture.rpc));
    (void)rpc_tick(fixture.rpc, due_ms);
    assert_true(rpc_is_over(fixture.rpc));
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests),
        cmocka_unit_test(test_head_and_close),
        cmocka_unit_test(test_last_body),
        cmocka_unit_test(test_late_answer),
        cmocka_unit_test(test_expect),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_idle),
        cmocka_unit_test(test_forms),
        cmocka_unit_test(test_unread_response_stops_input),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
