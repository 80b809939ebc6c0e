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
    token_take(&node->applier.token);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLUSTER_TEST(a_queued_change_is_not_applied_on_top_of_a_snapshot),
        CLUSTER_TEST(a_moved_learner_is_found_by_a_leader_that_it_does_not_know),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
