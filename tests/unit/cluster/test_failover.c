/* Requests that were sent to a lost leader are repeated at the next one, and wait for no timer. */
#include "tests/unit/cluster/cluster_fixture.h"

#define PROMPT_NS (20 * NS_PER_MS) /* a few round trips and flushes */
/* A crash resets the leader's connections, so the election follows at once. This limit is far below
 * the timers of requests, which thus cannot be what repeats them. */
#define ELECTION_NS (100 * NS_PER_MS)
#define LEASE_ID 7

static const struct kv_request linearizable_read = {.kind = KV_CURRENT};
static const struct kv_request grant = {.kind = KV_LEASE_GRANT,
                                        .lease = {.id = LEASE_ID, .ttl_s = 60}};

/* Not on the stack: the members still refer to them after a test has failed. */
static struct kv_request requests[HOSTS];
static struct node_ask removal;
static size_t successes;

static void on_response(struct kv_request *request, enum err_code code)
{
    successes += code == ERR_OK;
    kv_request_release(request);
}

/* Returns the request, after host has sent it. */
static const struct kv_request *submit(struct sim_host *host, struct kv_request request)
{
    struct kv_request *kept = &requests[host - hosts];
    *kept = request;
    kept->done = on_response;
    successes = 0;
    kv_submit(node_kv(host->node), kept);
    (void)node_turn(host->node);
    sim_host_wake(host);
    return kept;
}

static void await_successor(const struct sim_host *host, const struct sim_host *former)
{
    AWAIT(raft_leader(core_of(host)) != RAFT_NOBODY && raft_leader(core_of(host)) != former->number,
          ELECTION_NS);
}

/* Sends the request from both followers to a dead leader. One of them becomes the leader. */
static void check_repeated(struct kv_request request)
{
    struct sim_host *leader = await_leader(), *survivors[] = {follower(1), follower(2)};
    crash(leader);
    for (size_t i = 0; i < ARRAY_COUNT(survivors); i++)
        submit(survivors[i], request);
    await_successor(survivors[0], leader);
    AWAIT(successes == ARRAY_COUNT(survivors), PROMPT_NS);
}

static void a_read_is_repeated(void **state)
{
    (void)state;
    check_repeated(linearizable_read);
}

static void a_renewal_of_a_lease_is_repeated(void **state)
{
    (void)state;
    call(await_leader(), grant);
    check_repeated((struct kv_request){.kind = KV_LEASE_KEEP_ALIVE, .lease.id = LEASE_ID});
}

static void a_query_of_a_lease_is_repeated(void **state)
{
    (void)state;
    call(await_leader(), grant);
    check_repeated((struct kv_request){.kind = KV_LEASE_TIME_TO_LIVE, .lease.id = LEASE_ID});
}

static void a_repeated_read_sees_the_writes_of_the_new_leader(void **state)
{
    (void)state;
    struct sim_host *former = await_leader(), *writer = follower(1);
    isolate(former);
    write_on(writer);
    kv_rev written = store_revision(writer->node->common.store);
    assert_true(store_revision(former->node->common.store) < written);
    assert_int_equal(raft_role(core_of(former)), RAFT_LEADER);

    /* The isolated leader cannot confirm that it leads, so the read stays open: it still has an
     * owner. */
    const struct kv_request *request = submit(former, linearizable_read);
    run_for(PROMPT_NS);
    assert_non_null(request->owner);
    sim_net_mend_all(net);
    AWAIT(raft_role(core_of(former)) != RAFT_LEADER, NS_PER_S);
    await_successor(former, former);
    AWAIT(successes == 1, ELECTION_NS);
    assert_int_equal(request->revision, written);
}

static void on_changed(struct node_ask *ask, enum err_code code)
{
    (void)ask;
    successes += code == ERR_OK;
}

/* Requests the removal of the dead leader on a follower, which may or may not succeed it. */
static void check_removal_repeated(size_t number)
{
    struct sim_host *leader = await_leader(), *host = follower(number);
    removal = (struct node_ask){
        .kind = NODE_ASK_REMOVE, .member.id = leader->number, .force = true, .done = on_changed};
    successes = 0;
    crash(leader);
    node_ask(host->node, &removal);
    (void)node_turn(host->node);
    assert_true(removal.was_sent);
    await_successor(host, leader);
    AWAIT(successes == 1, 2 * PROMPT_NS);
}

static void a_membership_request_of_one_follower_is_repeated(void **state)
{
    (void)state;
    check_removal_repeated(1);
}

static void a_membership_request_of_the_other_follower_is_repeated(void **state)
{
    (void)state;
    check_removal_repeated(2);
}

/* Cuts the leader off when its last flush has ended as long ago as it took, and returns it later. */
static struct sim_host *isolate_after_flushes(int64_t last_ns, int64_t earlier_ns)
{
    struct sim_host *leader = await_leader();
    run_for(NS_PER_S);
    struct logwriter *writer = &leader->node->writer;
    writer->flush_took_ns[0] = last_ns;
    writer->flush_took_ns[1] = earlier_ns;
    writer->flush_ended_ns = common_now(&leader->node->common) - last_ns;
    isolate(leader);
    run_for(3 * NS_PER_S);
    return leader;
}

static void a_hang_that_is_over_extends_no_timeout(void **state)
{
    (void)state;
    assert_int_not_equal(raft_role(core_of(isolate_after_flushes(5 * NS_PER_S, NS_PER_MS))),
                         RAFT_LEADER);
}

static void a_slow_disk_extends_the_timeout(void **state)
{
    (void)state;
    assert_int_equal(raft_role(core_of(isolate_after_flushes(5 * NS_PER_S, 5 * NS_PER_S))),
                     RAFT_LEADER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLUSTER_TEST(a_read_is_repeated),
        CLUSTER_TEST(a_renewal_of_a_lease_is_repeated),
        CLUSTER_TEST(a_query_of_a_lease_is_repeated),
        CLUSTER_TEST(a_repeated_read_sees_the_writes_of_the_new_leader),
        CLUSTER_TEST(a_membership_request_of_one_follower_is_repeated),
        CLUSTER_TEST(a_membership_request_of_the_other_follower_is_repeated),
        CLUSTER_TEST(a_hang_that_is_over_extends_no_timeout),
        CLUSTER_TEST(a_slow_disk_extends_the_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
