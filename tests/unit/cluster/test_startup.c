/* What the first local read shows after a restart. tests/sim checks the same under faults. */
#include "tests/unit/cluster/cluster_fixture.h"

#define ROUNDS 5 /* a crash leaves a random part of the store */

static void on_read(struct kv_request *request, enum err_code code)
{
    (void)code;
    kv_request_release(request);
}

/* Returns the revision of a serializable read; 0: it has failed. */
static kv_rev read_locally(struct sim_host *host)
{
    struct kv_request request = {.kind = KV_RANGE,
                                 .range = {.key = BYTES_LITERAL("/key"), .serializable = true},
                                 .done = on_read};
    kv_submit(node_kv(host->node), &request);
    while (request.owner)
        step(INT64_MAX);
    return request.err.code ? 0 : request.revision;
}

static kv_rev write_some(struct sim_host *host)
{
    for (int i = 0; i < 20; i++)
        write_on(host);
    return store_revision(node_store(host->node));
}

static void crash_all(bool loses_power)
{
    for (size_t i = 0; i < HOSTS; i++)
        if (hosts[i].node)
            sim_host_crash(&hosts[i], loses_power, 0, 0);
}

static void start_others(void)
{
    for (size_t i = 0; i < HOSTS; i++)
        if (!hosts[i].node)
            start(&hosts[i]);
}

static const char *starting_notice(struct sim_host *host)
{
    static struct kv_status status;
    kv_status_get(node_kv(host->node), &status);
    return status.notices[KV_NOTICE_STARTING];
}

static void with_a_quorum_it_catches_up_first(void **state)
{
    (void)state;
    struct sim_host *host = follower(1);
    crash(host);
    kv_rev revision = write_some(await_leader());
    start(host);
    assert_non_null(starting_notice(host));
    assert_int_equal(read_locally(host), revision);
    assert_null(starting_notice(host));
}

static void a_kill_loses_nothing_without_a_quorum(void **state)
{
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        struct sim_host *host = follower(round);
        kv_rev revision = write_some(host);
        crash_all(false);
        start(host);
        crash_all(true); /* before the replay, and without the store's old log */
        start(host);
        assert_int_equal(read_locally(host), revision);
        start_others();
    }
}

static void an_idle_member_flushes_its_commit_index(void **state)
{
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        struct sim_host *host = follower(round);
        kv_rev revision = write_some(host);
        run_for(2 * COMMIT_FLUSH_NS);
        crash_all(true);
        start(host);
        assert_int_equal(read_locally(host), revision);
        start_others();
    }
}

static void a_loss_of_power_loses_nothing_with_a_late_quorum(void **state)
{
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        struct sim_host *host = follower(round);
        kv_rev revision = write_some(host);
        crash_all(true);
        start(host);
        run_for(1500 * NS_PER_MS);
        start_others();
        assert_int_equal(read_locally(host), revision);
    }
}

static void an_uncommitted_entry_is_not_shown_and_blocks_no_read(void **state)
{
    (void)state;
    struct sim_host *leader = await_leader();
    kv_rev revision = write_some(leader);
    struct kv_op put = {.kind = KV_OP_PUT, .put.key = BYTES_LITERAL("/key")};
    struct kv_request request = {
        .kind = KV_TXN, .txn = {.success = &put, .success_count = 1}, .done = on_read};
    crash(follower(1));
    crash(follower(2));
    kv_submit(node_kv(leader->node), &request);
    run_for(100 * NS_PER_MS);
    crash(leader);
    start(leader);
    assert_true(leader->node->applier.logged_at_start > leader->node->startup.committed);
    assert_int_equal(read_locally(leader), revision);
}

static void a_replay_that_lacks_space_shows_nothing(void **state)
{
    (void)state;
    struct sim_host *host = follower(1);
    kv_rev revision;
    do {
        revision = write_some(host);
        crash(host);
        start(host);
    } while (store_revision(node_store(host->node)) == revision);
    sim_host_fill(host, true);
    assert_int_equal(read_locally(host), 0);
    assert_non_null(strstr(starting_notice(host), "reads fail"));
    sim_host_fill(host, false);
    run_for(10 * NS_PER_S);
    assert_int_equal(read_locally(host), revision);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLUSTER_TEST(with_a_quorum_it_catches_up_first),
        CLUSTER_TEST(a_kill_loses_nothing_without_a_quorum),
        CLUSTER_TEST(an_idle_member_flushes_its_commit_index),
        CLUSTER_TEST(a_loss_of_power_loses_nothing_with_a_late_quorum),
        CLUSTER_TEST(an_uncommitted_entry_is_not_shown_and_blocks_no_read),
        CLUSTER_TEST(a_replay_that_lacks_space_shows_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
