/* The pacer on a model of a link: it fills the link, and keeps the queue short. */
#include "tests/test.h"

#include "cluster/peer/frame.h"
#include "cluster/peer/pacer.h"

#define STEP_NS (NS_PER_MS / 2)
#define FRAME_BYTES 1200
#define MARKS_MAX 1024

/* A link with a queue in front of it, and the pacer of its sender. A test sets rate and
 * round_trip_ns. A mark is a frame that the receiver acknowledges; marks is the ring of those in
 * flight. */
struct link {
    uint64_t rate; /* bytes per second */
    int64_t round_trip_ns;
    int64_t now_ns, free_ns; /* free: all that was written has left the queue */
    int64_t queue_max_ns;    /* result: the longest delay in the queue during saturate */
    struct pacer pacer;
    struct {
        uint64_t position;
        int64_t acknowledged_ns;
    } marks[MARKS_MAX];
    size_t marked, acknowledged;
};

static void transmit(struct link *link, uint64_t size)
{
    if (link->free_ns < link->now_ns)
        link->free_ns = link->now_ns;
    link->free_ns += (int64_t)(size * NS_PER_S / link->rate);
    if (link->free_ns - link->now_ns > link->queue_max_ns)
        link->queue_max_ns = link->free_ns - link->now_ns;
}

static void mark(struct link *link)
{
    assert_true(link->marked - link->acknowledged < MARKS_MAX);
    transmit(link, FRAME_MARK_SIZE);
    size_t place = link->marked++ % MARKS_MAX;
    link->marks[place].position = pacer_mark(&link->pacer);
    link->marks[place].acknowledged_ns = link->free_ns + link->round_trip_ns;
}

static void write_bulk(struct link *link)
{
    if (pacer_begin_probe(&link->pacer, link->now_ns))
        mark(link);
    while (pacer_space(&link->pacer, link->now_ns) >= FRAME_BYTES) {
        transmit(link, FRAME_BYTES);
        if (pacer_count(&link->pacer, FRAME_BYTES, link->now_ns))
            mark(link);
    }
    if (pacer_rest(&link->pacer, true, link->now_ns))
        mark(link);
}

static void take_acknowledgement(struct link *link)
{
    assert_true(link->acknowledged < link->marked);
    size_t place = link->acknowledged % MARKS_MAX;
    if (link->marks[place].acknowledged_ns > link->now_ns)
        return;
    link->acknowledged++;
    assert_true(pacer_acknowledge(&link->pacer, link->marks[place].position, link->now_ns));
    write_bulk(link);
}

/* Writes only after an acknowledgement. That is enough, because a mark is in flight whenever bulk
 * data waits. Returns the percentage of the rate used. */
static uint64_t saturate(struct link *link, int64_t seconds)
{
    uint64_t before = link->pacer.acknowledged;
    link->queue_max_ns = 0;
    write_bulk(link);
    for (int64_t end_ns = link->now_ns + seconds * NS_PER_S; link->now_ns < end_ns;) {
        link->now_ns += STEP_NS;
        take_acknowledgement(link);
    }
    return (link->pacer.acknowledged - before) * 100 / (link->rate * (uint64_t)seconds);
}

static void a_link_is_filled_and_its_queue_is_short(void **state)
{
    (void)state;
    static const int64_t megabits[] = {2, 20, 200}, round_trips_ms[] = {1, 30, 300};
    for (size_t i = 0; i < ARRAY_COUNT(megabits) * ARRAY_COUNT(round_trips_ms); i++) {
        struct link link = {.rate = (uint64_t)megabits[i / 3] * 125000,
                            .round_trip_ns = round_trips_ms[i % 3] * NS_PER_MS,
                            .now_ns = NS_PER_S};
        saturate(&link, 10); /* lets the pacer find the rate */
        assert_in_range(saturate(&link, 20), 75, 101);
        assert_in_range(link.queue_max_ns, 0, 100 * NS_PER_MS + 3 * link.round_trip_ns);
        assert_in_range(pacer_round_trip_ns(&link.pacer), link.round_trip_ns,
                        link.round_trip_ns + 2 * STEP_NS);
        assert_in_range(link.pacer.rate * 100 / link.rate, 50, 110);
    }
}

static void the_limit_follows_a_link_that_becomes_slow(void **state)
{
    (void)state;
    struct link link = {.rate = 12500000, .round_trip_ns = NS_PER_MS, .now_ns = NS_PER_S};
    saturate(&link, 3);
    assert_true(pacer_limit(&link.pacer, link.now_ns) > 8 * PACER_BYTES_MIN);
    assert_int_equal(pacer_limit(&link.pacer, link.now_ns + NS_PER_S), PACER_BYTES_MIN);
    link.rate = 250000;
    saturate(&link, 2);
    saturate(&link, 5);
    assert_in_range(link.queue_max_ns, 0, 100 * NS_PER_MS);
}

static void yielding_empties_the_queue_and_keeps_the_rate(void **state)
{
    (void)state;
    for (int64_t round_trip_ms = 1; round_trip_ms <= 100; round_trip_ms *= 10) {
        struct link link = {
            .rate = 2500000, .round_trip_ns = round_trip_ms * NS_PER_MS, .now_ns = NS_PER_S};
        saturate(&link, 5);
        assert_true(pacer_is_behind(&link.pacer, link.now_ns));
        assert_false(pacer_is_behind(&link.pacer, link.now_ns + NS_PER_S));
        assert_true(
            pacer_may_share(&link.pacer, &(struct pacer){.rate = link.rate / 4}, link.now_ns));
        assert_false(
            pacer_may_share(&link.pacer, &(struct pacer){.rate = link.rate / 100}, link.now_ns));
        uint64_t limit = pacer_limit(&link.pacer, link.now_ns);
        link.pacer.is_yielding = true;
        assert_true(pacer_limit(&link.pacer, link.now_ns) < limit - 2 * PACER_BYTES_MIN);
        assert_in_range(saturate(&link, 20), 75, 101);
    }
}

/* The link becomes long, which makes the connection pause for probes. */
static void heartbeats_do_not_prolong_a_pause(void **state)
{
    (void)state;
    struct link link = {.rate = 2500000, .round_trip_ns = NS_PER_MS, .now_ns = NS_PER_S};
    int64_t pause_ns = 0, longest_ns = 0;
    saturate(&link, 1);
    link.round_trip_ns = 300 * NS_PER_MS;
    link.pacer.is_yielding = true;
    for (; link.now_ns < 12 * NS_PER_S; link.now_ns += STEP_NS) {
        bool sends_heartbeat = link.now_ns % (HEARTBEAT_DEFAULT_MS * NS_PER_MS) == 0;
        if (sends_heartbeat && pacer_count(&link.pacer, 120, link.now_ns))
            mark(&link);
        bool was_probing = link.pacer.probe;
        take_acknowledgement(&link);
        bool has_probed = was_probing && !link.pacer.probe;
        pause_ns = link.pacer.is_paused && !has_probed ? pause_ns + STEP_NS : 0;
        longest_ns = pause_ns > longest_ns ? pause_ns : longest_ns;
    }
    assert_in_range(longest_ns, link.round_trip_ns, 2 * link.round_trip_ns + 10 * STEP_NS);
}

static void only_a_position_in_flight_is_acknowledged(void **state)
{
    (void)state;
    struct pacer pacer = {0};
    assert_false(pacer_acknowledge(&pacer, 0, NS_PER_S));
    uint64_t position = pacer_mark(&pacer);
    assert_false(pacer_acknowledge(&pacer, position + 1, NS_PER_S));
    assert_true(pacer_acknowledge(&pacer, position, NS_PER_S));
    assert_false(pacer_acknowledge(&pacer, position, NS_PER_S));
}

static void delivered_bytes_halve_in_each_half_life(void **state)
{
    (void)state;
    struct flight flight = {0};
    /* 1024 bytes at time 1000, with a half-life of 100. The decay is linear within a half-life. */
    flight_note_delivery(&flight, 1024, 100, 1000);
    assert_int_equal(flight_allowance(&flight, 100, 1000), 1024);
    assert_int_equal(flight_allowance(&flight, 100, 1050), 768);
    assert_int_equal(flight_allowance(&flight, 100, 1200), 256);
    assert_int_equal(flight_allowance(&flight, 100, INT64_MAX), 0);
    flight_note_delivery(&flight, 88, 100, 1100);
    assert_int_equal(flight_allowance(&flight, 100, 1100), 600);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_link_is_filled_and_its_queue_is_short),
        cmocka_unit_test(the_limit_follows_a_link_that_becomes_slow),
        cmocka_unit_test(yielding_empties_the_queue_and_keeps_the_rate),
        cmocka_unit_test(heartbeats_do_not_prolong_a_pause),
        cmocka_unit_test(only_a_position_in_flight_is_acknowledged),
        cmocka_unit_test(delivered_bytes_halve_in_each_half_life),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
