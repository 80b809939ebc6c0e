/* The "stranger" is a simulated host without a peer layer: the test writes its frames to member 1
 * by hand, and inspects the responses. Include peer_fixture.h first. */
#ifndef TESTS_UNIT_PEER_STRANGER_H
#define TESTS_UNIT_PEER_STRANGER_H

#include "tests/unit/peer/peer_fixture.h"

#define STRANGER 9 /* its number in the simulated network */

static uint64_t stranger_host = STRANGER; /* a test may change it, to connect from another host */

/* The connection, and what member 1 has sent on it. stranger_hello resets it. Only tests in which
 * the stranger accepts connections use listener and accepted. */
static struct {
    struct net_stream *stream; /* NULL: ended */
    struct net_listener *listener;
    struct frame_reader reader;
    uint32_t kind;            /* of the last frame */
    struct frame_hello hello; /* the last FRAME_HELLO */
    uint32_t why;             /* with text: the last FRAME_REFUSED */
    char text[ERR_TEXT_SIZE];
    size_t frames, accepted;
} stranger;

static void stranger_connected(void *context)
{
    (void)context;
}

static void stranger_read(void *context, struct bytes from)
{
    (void)context;
    for (bool whole = true; whole;) {
        struct frame_header header;
        struct bytes body;
        assert_ok(frame_next(&stranger.reader, &from, &whole, &header, &body, NULL));
        if (!whole)
            return;
        stranger.frames++;
        stranger.kind = header.kind;
        if (header.kind == FRAME_HELLO)
            assert_ok(frame_hello_decode(body, &stranger.hello));
        else if (header.kind == FRAME_REFUSED)
            assert_ok(frame_refused_decode(body, &stranger.why, stranger.text));
    }
}

static void stranger_closed(void *context, const struct err *why)
{
    (void)context;
    (void)why;
    stranger.stream = NULL;
}

static const struct net_events stranger_events = {
    .connected = stranger_connected, .read = stranger_read, .closed = stranger_closed};

static void stranger_write(struct buf *bytes)
{
    assert_non_null(stranger.stream);
    assert_ok(net_write(sim_net_host(sim, stranger_host), stranger.stream, bytes));
    run_ms(5);
}

/* The hello of member 2. In peer_fixture.h, a generation is 1000 plus the id. */
static const struct frame_hello good_hello = {.version = FRAME_VERSION,
                                              .cluster_id = CLUSTER,
                                              .from = 2,
                                              .to = 1,
                                              .generation = 1002,
                                              .level = LEVEL_KNOWN};

/* Opens a new connection to member 1, and sends hello. */
static void stranger_hello(const struct frame_hello *hello)
{
    const struct net_handler handler = {&stranger_events, NULL};
    struct buf buf = {0};
    frame_reader_release(&stranger.reader);
    memset(&stranger, 0, sizeof(stranger));
    assert_ok(
        net_connect(sim_net_host(sim, stranger_host), "one", &handler, &stranger.stream, NULL));
    frame_hello_encode(hello, &buf);
    stranger_write(&buf);
}

static void stranger_end(void)
{
    if (stranger.stream)
        net_close(sim_net_host(sim, stranger_host), stranger.stream);
    run_ms(5);
    assert_null(stranger.stream);
    frame_reader_release(&stranger.reader);
}

static inline void expect_refusal(enum peer_refusal why, const char *text)
{
    assert_int_equal(stranger.kind, FRAME_REFUSED);
    assert_int_equal(stranger.why, why);
    assert_string_equal(stranger.text, text);
    run_ms(5);
    assert_null(stranger.stream); /* and closed */
}

static int setup_one(void **state)
{
    setup_empty(state);
    member_start(1);
    return 0;
}

static int teardown_stranger(void **state)
{
    frame_reader_release(&stranger.reader);
    memset(&stranger, 0, sizeof(stranger));
    return teardown_all(state);
}

#endif
