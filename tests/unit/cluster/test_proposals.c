/* A follower's proposals are repeated if they are lost, only then, and take effect once. */
#include "cluster/peer/frame.h"
#include "tests/helpers/frame.h"
#include "tests/unit/cluster/cluster_fixture.h"

#define LARGE_BYTES ((size_t)100 * KIB)

/* own is the follower's put that a test observes, and other is any other traffic. They are static,
 * because the teardown ends the requests that are still open. */
static struct put own, other;

static void begin_put(struct put *put, struct sim_host *host, const char *key, size_t size)
{
    static const uint8_t zeros[LARGE_BYTES];
    struct kv_put what = {bytes_of_text(key), bytes_of(zeros, size), .want_previous = true};
    submit_put(put, host, what, 60000);
}

static int64_t version_of(const char *key)
{
    struct kv_request read = {.kind = KV_RANGE, .range.key = bytes_of_text(key)};
    assert_ok(store_read(node_store(await_leader()->node), &read, 0));
    int64_t version = read.result.range.count ? read.result.range.items[0].version : 0;
    kv_request_release(&read);
    return version;
}

static void limit_link(const struct sim_host *from, const struct sim_host *to, int64_t kib_per_s)
{
    sim_net_slow_link(net, from->number, to->number,
                      (struct sim_net_rate){kib_per_s * KIB, NS_PER_S}, 0);
}

/* ---- lost proposals ---- */

/* The leader then refuses a second large proposal while the first is uncommitted. */
static void limit_capacity(struct sim_host *host)
{
    host->uncommitted_bytes_max = LARGE_BYTES * 3 / 2;
}

/* The leader has begun to send a large entry, which takes half a second. */
static int setup_busy(void **state)
{
    (void)state;
    form(limit_capacity);
    limit_link(await_leader(), follower(1), 200);
    limit_link(await_leader(), follower(2), 200);
    begin_put(&other, await_leader(), "/other", LARGE_BYTES);
    run_for(100 * NS_PER_MS);
    return 0;
}

/* Checks that own has not reached the log, and is repeated although further puts keep the link
 * busy. Version 1 shows that it took effect once. */
static void expect_repeat_on_busy_link(void)
{
    raft_index last = raft_last_index(core_of(await_leader()));
    AWAIT(other.is_done, NS_PER_S);
    assert_int_equal(raft_last_index(core_of(await_leader())), last);
    for (int64_t end_ns = now_ns + 3 * NS_PER_S; !own.is_done && now_ns < end_ns; step(end_ns))
        if (other.is_done)
            begin_put(&other, await_leader(), "/other", LARGE_BYTES / 3);
    assert_true(own.is_done);
    assert_ok(own.code);
    assert_int_equal(version_of("/own"), 1);
}

static void a_refused_proposal_is_repeated_on_a_busy_link(void **state)
{
    (void)state;
    begin_put(&own, follower(1), "/own", LARGE_BYTES);
    expect_repeat_on_busy_link();
}

static void a_lost_proposal_is_repeated_on_a_busy_link(void **state)
{
    (void)state;
    sim_net_on_frames(net, frame_measure);
    sim_net_set_faults(net, &(struct sim_net_faults){.frame_lost = 1000}); /* of 1000 frames */
    begin_put(&own, follower(1), "/own", 1);
    AWAIT(follower(1)->node->proposer.open_count, NS_PER_S);
    sim_net_set_faults(net, &(struct sim_net_faults){0});
    expect_repeat_on_busy_link();
}

/* ---- slow proposals ---- */

static void expect_sent_once(const struct sim_host *host)
{
    AWAIT(own.is_done, 10 * NS_PER_S);
    assert_ok(own.code);
    run_for(3 * NS_PER_S);
    assert_in_range(sim_net_link_bytes(net, host->number, await_leader()->number), LARGE_BYTES,
                    2 * LARGE_BYTES);
}

static void a_slow_proposal_is_not_repeated(void **state)
{
    (void)state;
    limit_link(follower(1), await_leader(), 60);
    limit_link(await_leader(), follower(1), 60);
    begin_put(&own, follower(1), "/own", LARGE_BYTES);
    expect_sent_once(follower(1));
}

static void missed_heartbeats_repeat_no_proposal(void **state)
{
    (void)state;
    struct sim_host *leader = await_leader(), *host = follower(1);
    limit_link(leader, host, 60);
    begin_put(&own, host, "/own", LARGE_BYTES);
    run_for(200 * NS_PER_MS);
    sim_net_cut(net, leader->number, host->number);
    AWAIT(raft_leader(core_of(host)) == RAFT_NOBODY, 2 * NS_PER_S);
    sim_net_mend_all(net);
    assert_false(own.is_done);
    expect_sent_once(host);
}

/* The proposal is overdue, but it is in the log, and is not sent again. */
static void a_slow_proposal_admits_few_large_ones(void **state)
{
    (void)state;
    struct node *node = follower(1)->node;
    token_take(&node->applier.token);
    begin_put(&own, follower(1), "/own", LARGE_BYTES);
    run_for(20 * BULK_QUEUE_NS);
    token_give(&node->applier.token);
    AWAIT(own.is_done, NS_PER_S);
    assert_in_range(proposer_bulk_bytes(&node->proposer, common_now(&node->common)), BULK_BYTES_MIN,
                    BULK_BYTES_MIN + LARGE_BYTES / 5);
}

static void the_first_write_after_an_idle_hour_survives_an_election(void **state)
{
    (void)state;
    write_on(follower(1));
    now_ns += SESSION_IDLE_NS;
    run_for(10 * NS_PER_S);
    struct sim_host *host = follower(1);
    isolate(await_leader());
    begin_put(&own, host, "/own", 1);
    AWAIT(own.is_done, 10 * NS_PER_S);
    assert_ok(own.code);
    sim_net_mend_all(net);
}

/* ---- repeats after a snapshot ---- */

static void a_compacted_response_does_not_end_the_session(void **state)
{
    (void)state;
    struct sim_host *leader = await_leader(), *host = follower(1);
    write_on(host);
    sim_net_cut(net, leader->number, host->number);
    begin_put(&own, host, "/key", 1);
    AWAIT(version_of("/key") == 2, NS_PER_S);
    isolate(host);
    write_on(leader);
    kv_rev revision = store_revision(node_store(leader->node));
    call(leader, (struct kv_request){.kind = KV_COMPACT, .compact = {revision, .physical = true}});
    checkpoint(leader);

    sim_net_mend_all(net);
    AWAIT(host->node->transfer.in.state == IN_INSTALLING, 10 * NS_PER_S);
    begin_put(&other, host, "/later", 1);
    AWAIT(own.is_done && other.is_done, 3 * NS_PER_S);
    /* own was applied, but the previous value for its response is compacted. That must fail only
     * this request, and not the next one of the same session. */
    assert_err(own.code, SESSION_LOST);
    assert_ok(other.code);
    assert_int_equal(version_of("/later"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_refused_proposal_is_repeated_on_a_busy_link, setup_busy,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_lost_proposal_is_repeated_on_a_busy_link, setup_busy,
                                        teardown),
        CLUSTER_TEST(a_slow_proposal_is_not_repeated),
        CLUSTER_TEST(missed_heartbeats_repeat_no_proposal),
        CLUSTER_TEST(a_slow_proposal_admits_few_large_ones),
        CLUSTER_TEST(the_first_write_after_an_idle_hour_survives_an_election),
        CLUSTER_TEST(a_compacted_response_does_not_end_the_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
