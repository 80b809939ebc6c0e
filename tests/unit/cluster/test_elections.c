/* When a member campaigns, and what must not cause an election. */
#include "tests/unit/cluster/cluster_fixture.h"

#define TICK_NS (HEARTBEAT_DEFAULT_MS * NS_PER_MS)
#define TIMEOUT_NS (ELECTION_DEFAULT_MS * NS_PER_MS) /* a member waits for up to twice this */

/* Gives host a message from a peer with the same log, and runs one turn. No time passes. */
static void receive(struct sim_host *host, enum raft_message_type type, const struct sim_host *from,
                    raft_term term)
{
    const struct raftlog *log = &host->node->common.raftlog;
    struct raft_message message = {.type = type,
                                   .from = from->number,
                                   .to = host->number,
                                   .term = term,
                                   .index = raftlog_last(log),
                                   .log_term = raftlog_term(log, raftlog_last(log))};
    assert_ok(raft_step(core_of(host), &message));
    (void)node_turn(host->node);
    sim_host_wake(host);
}

static void vote(struct sim_host *host, const struct sim_host *candidate)
{
    receive(host, RAFT_MSG_VOTE, candidate, raft_current_term(core_of(host)) + 1);
    assert_true(raft_is_electing(core_of(host)));
}

/* Kills both peers of host, and returns when it has noticed that it has no leader. The test then
 * plays their part. */
static void kill_peers(const struct sim_host *host)
{
    for (size_t i = 0; i < HOSTS; i++)
        if (&hosts[i] != host)
            crash(&hosts[i]);
    AWAIT(raft_leader(core_of(host)) == RAFT_NOBODY, TICK_NS);
}

/* Each failed election doubles the timeout (ticks.h). A leader is then known so briefly that no
 * tick sees it. Still, the next election must time out after the normal time. */
static void a_leader_between_two_ticks_ends_the_back_off(void **state)
{
    (void)state;
    struct sim_host *host = follower(1), *peer = follower(2);
    kill_peers(host);
    for (int i = 0; i < 4; i++) {
        vote(host, peer);
        run_for(2 * TICK_NS);
    }
    assert_int_equal(host->node->ticks.elections, 4);
    raft_term term = raft_current_term(core_of(host));
    receive(host, RAFT_MSG_HEARTBEAT, peer, term);
    receive(host, RAFT_MSG_TIMEOUT_NOW, peer, term);
    assert_int_equal(raft_role(core_of(host)), RAFT_CANDIDATE);
    AWAIT(raft_role(core_of(host)) == RAFT_PRE_CANDIDATE, 2 * TIMEOUT_NS + TICK_NS);
}

static void a_reset_by_the_leader_begins_a_campaign(void **state)
{
    (void)state;
    struct sim_host *host = follower(1);
    kill_peers(host);
    AWAIT(raft_role(core_of(host)) == RAFT_PRE_CANDIDATE, TICK_NS);
}

static void a_vote_cancels_the_early_campaign(void **state)
{
    (void)state;
    struct sim_host *host = follower(1), *peer = follower(2);
    kill_peers(host);
    assert_true(host->node->ticks.campaign_ns);
    vote(host, peer);
    run_for(TICK_NS);
    assert_int_equal(raft_role(core_of(host)), RAFT_FOLLOWER);
}

/* When one follower returns, the leader has its disk confirmed by the other one. The delay of that
 * one's link grows in steps, so that it never falls silent. */
static void a_late_confirmation_does_not_end_a_working_connection(void **state)
{
    (void)state;
    struct sim_host *leader = await_leader(), *slow = follower(1), *returning = follower(2);
    crash(returning);
    run_for(NS_PER_S);
    for (int64_t i = 1; i <= 3; i++) {
        sim_net_slow_link(net, slow->number, leader->number, (struct sim_net_rate){0},
                          i * TIMEOUT_NS / 2);
        run_for(TICK_NS);
    }
    start(returning);
    for (int64_t end_ns = now_ns + 3 * NS_PER_S; now_ns < end_ns; step(end_ns))
        assert_int_equal(raft_leader(core_of(slow)), leader->number);
    assert_true(has_caught_up(returning));
}

static size_t reconnect_warnings;

static void count_warning(void *context, enum log_level level, const char *line)
{
    (void)context;
    reconnect_warnings += level == LOG_LEVEL_WARNING && strstr(line, "reconnected to the leader");
}

static void reset_repeatedly(const struct sim_host *host, int count, int64_t period_ns)
{
    for (int i = 0; i < count; i++) {
        sim_net_reset(net, host->number, await_leader()->number);
        run_for(period_ns);
    }
}

static void only_frequent_reconnects_to_one_leader_are_logged(void **state)
{
    (void)state;
    struct sim_host *host = follower(1), *restarted = follower(0);
    host->node->common.say = count_warning;
    for (int i = 0; i < 20; i++) {
        restarted = await_leader() == host ? restarted : await_leader();
        crash(restarted);
        run_for(NS_PER_S);
        start(restarted);
        run_for(2 * NS_PER_S);
    }
    assert_int_equal(reconnect_warnings, 0);

    host = follower(1);
    host->node->common.say = count_warning;
    reset_repeatedly(host, 6, 70 * NS_PER_S);
    assert_int_equal(reconnect_warnings, 0);
    reset_repeatedly(host, 100, 3 * NS_PER_S);
    assert_int_equal(reconnect_warnings, 1);
    reset_repeatedly(host, 120, 3 * NS_PER_S);
    assert_int_equal(reconnect_warnings, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLUSTER_TEST(a_leader_between_two_ticks_ends_the_back_off),
        CLUSTER_TEST(a_reset_by_the_leader_begins_a_campaign),
        CLUSTER_TEST(a_vote_cancels_the_early_campaign),
        CLUSTER_TEST(a_late_confirmation_does_not_end_a_working_connection),
        CLUSTER_TEST(only_frequent_reconnects_to_one_leader_are_logged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
