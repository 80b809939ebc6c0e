/* A member returns after members or addresses have changed. */
#include <inttypes.h>

#include "tests/unit/cluster/cluster_fixture.h"

#define CATCH_UP_NS (10 * NS_PER_S)

static void start_elsewhere(struct sim_host *host)
{
    snprintf(host->address, sizeof host->address, "h:%" PRIu64, 100 + host->number);
    start(host);
}

static size_t members_in_core(const struct sim_host *host)
{
    struct raft_status status;
    raft_status(core_of(host), &status);
    return status.configuration.voters.count + status.configuration.learners.count;
}

/* The entry that adds a learner waits for the store's writer, while the core restores a snapshot
 * from after the learner's removal. */
static void a_queued_change_is_not_applied_on_top_of_a_snapshot(void **state)
{
    (void)state;
    struct sim_host *host = follower(1), *learner = &hosts[HOSTS];
    struct node *node = host->node;
    token_take(&node->applier.token); /* from now on, host applies nothing */
    change_membership(RAFT_CHANGE_ADD_LEARNER, learner);
    AWAIT(node->applier.count, NS_PER_S);
    isolate(host);
    change_membership(RAFT_CHANGE_REMOVE, learner);
    checkpoint(await_leader());

    sim_net_mend_all(net);
    AWAIT(node->transfer.in.state == IN_FINISHED, CATCH_UP_NS);
    node->flow.hold_commit = true;
    AWAIT(transfer_is_restoring(&node->transfer), NS_PER_S);
    token_give(&node->applier.token);
    run_for(100 * NS_PER_MS);
    node->flow.hold_commit = false;
    AWAIT(has_caught_up(host), CATCH_UP_NS);
    assert_int_equal(members_in_core(host), HOSTS);
}

static void a_moved_learner_is_found_by_a_leader_that_it_does_not_know(void **state)
{
    (void)state;
    struct sim_host *learner = &hosts[HOSTS], *newcomer = &hosts[HOSTS + 1];
    join(RAFT_CHANGE_ADD_LEARNER, learner);
    crash(learner);
    join(RAFT_CHANGE_ADD_VOTER, newcomer);
    node_transfer_leader(await_leader()->node, newcomer->number);
    AWAIT(await_leader() == newcomer, NS_PER_S);
    start_elsewhere(learner);
    AWAIT(has_caught_up(learner), CATCH_UP_NS);
}

/* ---- a new address, and a store that cannot be opened ---- */

/* Damages the store of host, and restarts it at a new address. Its peers do not know that address,
 * and it cannot read theirs from the store. It must catch up nevertheless. */
static void expect_repair_elsewhere(struct sim_host *host)
{
    run_for(NS_PER_S);
    crash(host);
    backend_memory_damage(home_memory_current(host->memory), BYTES_LITERAL("mconfiguration"),
                          false);
    start_elsewhere(host);
    assert_true(node_lacks_store(host->node));
    AWAIT(has_caught_up(host), CATCH_UP_NS);
}

static void a_damaged_member_moves_after_its_first_start(void **state)
{
    (void)state;
    expect_repair_elsewhere(follower(1));
}

static void a_damaged_member_moves_after_a_checkpoint(void **state)
{
    (void)state;
    checkpoint(follower(1));
    expect_repair_elsewhere(follower(1));
}

static void a_damaged_member_moves_after_a_snapshot(void **state)
{
    (void)state;
    join(RAFT_CHANGE_ADD_LEARNER, &hosts[HOSTS]);
    expect_repair_elsewhere(&hosts[HOSTS]);
}

static void a_damaged_member_follows_peers_that_have_moved(void **state)
{
    (void)state;
    for (size_t i = 1; i < HOSTS; i++) {
        crash(&hosts[i]);
        start_elsewhere(&hosts[i]);
        run_for(CATCH_UP_NS);
        change_membership(RAFT_CHANGE_UPDATE, &hosts[i]);
    }
    expect_repair_elsewhere(&hosts[0]);
}

static void a_damaged_member_finds_peers_that_have_joined(void **state)
{
    (void)state;
    struct sim_host *host = follower(1), *gone[] = {follower(2), await_leader()};
    join(RAFT_CHANGE_ADD_VOTER, &hosts[HOSTS]);
    join(RAFT_CHANGE_ADD_VOTER, &hosts[HOSTS + 1]);
    for (size_t i = 0; i < ARRAY_COUNT(gone); i++) {
        crash(gone[i]);
        change_membership(RAFT_CHANGE_REMOVE, gone[i]);
    }
    expect_repair_elsewhere(host);
}

/* ---- damage that only the reopening for a scrub meets ---- */

static void a_store_that_does_not_open_for_a_scrub_is_replaced(void **state)
{
    (void)state;
    struct sim_host *host = follower(1);
    run_for(NS_PER_S);
    checkpoint(host);
    uint64_t starts = host->counters.starts;
    backend_memory_damage(home_memory_current(host->memory), BYTES_LITERAL("mconfiguration"),
                          false);
    call(await_leader(), (struct kv_request){.kind = KV_COMPACT,
                                             .privileged = true,
                                             .compact = {.revision = 1, .scrub = true}});
    AWAIT(!host->node || host->node->scrubber.completed, CATCH_UP_NS);
    assert_non_null(host->node);
    assert_int_equal(host->counters.starts, starts);
    assert_int_equal(host->node->damage.repaired_stores, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLUSTER_TEST(a_queued_change_is_not_applied_on_top_of_a_snapshot),
        CLUSTER_TEST(a_moved_learner_is_found_by_a_leader_that_it_does_not_know),
        CLUSTER_TEST(a_damaged_member_moves_after_its_first_start),
        CLUSTER_TEST(a_damaged_member_moves_after_a_checkpoint),
        CLUSTER_TEST(a_damaged_member_moves_after_a_snapshot),
        CLUSTER_TEST(a_damaged_member_follows_peers_that_have_moved),
        CLUSTER_TEST(a_damaged_member_finds_peers_that_have_joined),
        CLUSTER_TEST(a_store_that_does_not_open_for_a_scrub_is_replaced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
