/* Read leases in three whole members on simulated time: what they save, and how long they delay
 * writes. tests/sim checks under faults that no read is stale. */
#include "tests/unit/cluster/cluster_fixture.h"

#define START_ROUNDS 1             /* with which a member catches up */
#define PROMPT_NS (20 * NS_PER_MS) /* more than any request takes that waits for no lease */

/* ---- the cluster ---- */

static void restart(struct sim_host *host, bool read_leases)
{
    crash(host);
    host->read_leases = read_leases;
    start(host);
    run_for(3 * NS_PER_S);
}

/* ---- requests ---- */

static int64_t read_on(struct sim_host *host)
{
    return call(host, (struct kv_request){.kind = KV_CURRENT, .allows_read_lease = true});
}

static struct kv_read_status reads_of(struct sim_host *host)
{
    static struct kv_status status;
    kv_status_get(node_kv(host->node), &status);
    return status.reads;
}

/* Returns true if the leader's membership lists host as one that may hold a read lease. */
static bool is_marked(const struct sim_host *host)
{
    return membership_is_lease_reader(node_membership(await_leader()->node), host->number);
}

/* Returns a follower that has just got a lease. */
static struct sim_host *new_holder(void)
{
    struct sim_host *holder = follower(1);
    restart(holder, true);
    write_on(await_leader()); /* opens the leader's session */
    read_on(holder);
    assert_int_equal(reads_of(holder).lease, KV_READ_LEASE_HELD);
    return holder;
}

/* ---- tests ---- */

static void steady_reads_send_only_renewals(void **state)
{
    (void)state;
    struct sim_host *holder = new_holder();
    for (int i = 0; i < 200; i++) {
        run_for(10 * NS_PER_MS);
        read_on(holder);
    }
    struct kv_read_status reads = reads_of(holder);
    assert_int_equal(reads.lease_reads, 200);
    /* Each round after the start is a grant. A lease of 400 ms is renewed when half of it has
     * passed, so these 2 s need the first grant and 9 or 10 renewals. */
    assert_int_equal(reads.rounds, START_ROUNDS + reads.grants);
    assert_in_range(reads.grants, 10, 11);
}

static void other_reads_do_not_use_the_lease(void **state)
{
    (void)state;
    struct sim_host *holder = new_holder();
    call(holder, (struct kv_request){.kind = KV_CURRENT});
    assert_int_equal(reads_of(holder).lease_reads, 0);
    assert_int_equal(reads_of(holder).grants, 1);
}

static bool may_reuse(struct sim_host *host, kv_rev revision)
{
    return kv_is_current(node_kv(host->node), revision, true);
}

static void results_are_reused_only_under_a_lease_and_at_their_revision(void **state)
{
    (void)state;
    struct sim_host *holder = new_holder();
    kv_rev revision = store_revision(node_store(holder->node));
    for (int i = 0; i < 200; i++) { /* longer than a lease */
        run_for(10 * NS_PER_MS);
        assert_true(may_reuse(holder, revision));
    }
    assert_false(kv_is_current(node_kv(holder->node), revision, false));
    assert_false(may_reuse(follower(2), revision));
    write_on(await_leader());
    assert_false(may_reuse(holder, revision));
    read_on(holder);
    assert_true(may_reuse(holder, revision + 1));
    run_for(2 * READ_LEASE_NS);
    assert_false(may_reuse(holder, revision + 1));
}

static void set_distance(int64_t round_trip_ns)
{
    for (uint64_t from = 1; from <= HOSTS; from++)
        for (uint64_t to = 1; to <= HOSTS; to++)
            if (from != to)
                sim_net_slow_link(net, from, to, (struct sim_net_rate){0}, round_trip_ns / 2);
    run_for(15 * NS_PER_S);
}

/* Returns true if the status names reads=lease after that many reads. */
static bool advises_after(struct sim_host *host, int reads, bool is_of_strict_mount)
{
    static struct kv_status status;
    for (int i = 0; i < reads; i++)
        call(host,
             (struct kv_request){.kind = KV_CURRENT, .is_of_strict_mount = is_of_strict_mount});
    kv_status_get(node_kv(host->node), &status);
    return status.notices[KV_NOTICE_SLOW_READS] != NULL;
}

static void distant_strict_mounts_are_advised(void **state)
{
    (void)state;
    assert_false(advises_after(follower(1), 100, true));
    set_distance(80 * NS_PER_MS);
    assert_false(advises_after(follower(1), 100, false));
    assert_false(advises_after(follower(1), READ_ADVICE_ROUNDS - 1, true));
    assert_true(advises_after(follower(1), 1, true));
    assert_true(advises_after(await_leader(), READ_ADVICE_ROUNDS, true));
    set_distance(0);
    assert_false(advises_after(follower(1), 1, true));
}

static bool advises_transfer(struct sim_host *host)
{
    static struct kv_status status;
    kv_status_get(node_kv(host->node), &status);
    const char *notice = status.notices[KV_NOTICE_SLOW_LINK];
    return notice && strstr(notice, "member transfer");
}

static void move_away(const struct sim_host *host)
{
    uint64_t id = (uint64_t)(host - hosts) + 1;
    for (uint64_t other = 1; other <= HOSTS; other++) {
        if (other == id)
            continue;
        sim_net_slow_link(net, id, other, (struct sim_net_rate){0}, 40 * NS_PER_MS);
        sim_net_slow_link(net, other, id, (struct sim_net_rate){0}, 40 * NS_PER_MS);
    }
    run_for(15 * NS_PER_S);
}

static void only_a_distant_leader_is_to_be_replaced(void **state)
{
    (void)state;
    move_away(follower(1));
    assert_false(advises_transfer(follower(1)));
    assert_false(advises_transfer(follower(2)));
    set_distance(80 * NS_PER_MS);
    assert_false(advises_transfer(follower(2)));
    set_distance(0);
    move_away(await_leader());
    assert_true(advises_transfer(follower(1)));
    assert_true(advises_transfer(follower(2)));
    set_distance(0);
    assert_false(advises_transfer(follower(1)));
}

static void slow_disks_and_elections_cause_no_advice(void **state)
{
    (void)state;
    struct sim_host *reader = follower(1), *leader = await_leader();
    assert_false(advises_after(reader, READ_ADVICE_ROUNDS - 1, true));
    crash(leader);
    assert_false(advises_after(reader, 1, true));
    start(leader);
    for (size_t i = 0; i < HOSTS; i++)
        hosts[i].costs.sync_min = hosts[i].costs.sync_max = 100 * NS_PER_MS;
    for (int i = 0; i < 100; i++) {
        write_on(await_leader());
        assert_false(advises_after(reader, 1, true));
    }
}

static void a_dead_holder_delays_writes_until_its_grant_ends(void **state)
{
    (void)state;
    crash(new_holder());
    assert_in_range(write_on(await_leader()), READ_GRANT_NS - PROMPT_NS, READ_GRANT_NS + PROMPT_NS);
    assert_in_range(write_on(await_leader()), 0, PROMPT_NS);
}

static void an_idle_reader_delays_no_write(void **state)
{
    (void)state;
    struct sim_host *holder = new_holder();
    run_for(READ_GRANT_NS);
    assert_int_equal(reads_of(holder).lease, KV_READ_LEASE_NOT_HELD);
    crash(holder);
    assert_in_range(write_on(await_leader()), 0, PROMPT_NS);
}

static void a_slow_holder_is_excluded_for_longer_each_time(void **state)
{
    (void)state;
    static const int64_t seconds[] = {1, 2, 4, 8, 16, 32, 60, 60};
    struct sim_host *holder = new_holder(), *leader = await_leader();
    for (size_t i = 0; i < ARRAY_COUNT(seconds); i++) {
        holder->node->flow.hold_commit = true;
        write_on(leader);
        holder->node->flow.hold_commit = false;
        /* The write has waited until the holder's fresh grant expired, so it began READ_GRANT_NS
         * ago. The exclusion began when the holder had lagged for READ_LAG_MAX_NS. */
        int64_t excluded_ns = now_ns - READ_GRANT_NS + READ_LAG_MAX_NS;
        uint64_t grants = reads_of(holder).grants;
        while (reads_of(holder).grants == grants) {
            run_for(50 * NS_PER_MS);
            read_on(holder);
        }
        /* The time until the next grant, rounded to whole seconds. */
        assert_int_equal((now_ns - excluded_ns + NS_PER_S / 2) / NS_PER_S, seconds[i]);
        assert_int_equal(reads_of(leader).exclusions, i + 1);
    }
    assert_true(reads_of(holder).refusals > 0);
}

static void the_mark_follows_the_option(void **state)
{
    (void)state;
    struct sim_host *host = follower(1);
    assert_false(is_marked(host));
    restart(host, true);
    assert_true(is_marked(host));
    for (size_t i = 0; i < HOSTS; i++)
        restart(&hosts[i], hosts[i].read_leases);
    assert_true(is_marked(host));
    restart(host, false);
    assert_false(is_marked(host));
    read_on(host);
    read_on(host);
    assert_int_equal(reads_of(host).rounds, START_ROUNDS + 2);
    assert_int_equal(reads_of(host).lease, KV_READ_LEASE_OFF);
}

/* Returns the time from the next election to the new leader's first commit. */
static int64_t time_first_commit(void)
{
    struct sim_host *leader = await_leader();
    int64_t elected_ns = now_ns;
    while (!raft_committed_in_term(node_raft(leader->node)) && now_ns - elected_ns < NS_PER_S)
        step(INT64_MAX);
    return now_ns - elected_ns;
}

static void a_new_leader_waits_only_for_marked_members_that_are_missing(void **state)
{
    (void)state;
    struct sim_host *holder = new_holder(), *leader = await_leader();
    crash(leader);
    assert_in_range(time_first_commit(), 0, PROMPT_NS);
    start(leader);
    run_for(3 * NS_PER_S);
    node_transfer_leader(holder->node, holder->number);
    run_for(NS_PER_S);
    assert_ptr_equal(await_leader(), holder);
    crash(holder);
    assert_in_range(time_first_commit(), READ_GRANT_NS, READ_GRANT_NS + PROMPT_NS);
}

/* The new leader cannot know whether the old one has committed the mark. */
static void a_new_leader_waits_for_a_member_that_its_log_marks(void **state)
{
    (void)state;
    struct sim_host *leader = await_leader(), *missing = follower(1), *next = follower(2);
    struct membership_context context = {.lease_reader_added = missing->number};
    crash(missing);
    leader->node->flow.hold_commit = true;
    common_update_membership(&leader->node->common, missing->number, &context);
    run_for(PROMPT_NS);
    crash(leader);
    start(leader);
    /* The old leader has sent the entry with the mark, but has not written it to its own log. Only
     * next has it, so only next can get both of the remaining votes. */
    assert_ptr_equal(await_leader(), next);
    /* The mark is not applied yet, so the wait below is due to the entry in the log. */
    assert_false(is_marked(missing));
    assert_in_range(time_first_commit(), READ_GRANT_NS, READ_GRANT_NS + PROMPT_NS);
}

static void only_well_formed_contexts_have_a_flag(void **state)
{
    (void)state;
    uint8_t id[READ_CONTEXT_ID_SIZE] = {1};
    struct blob *plain = read_context_new(id, READ_LEASE_NONE);
    struct blob *request = read_context_new(id, READ_LEASE_REQUESTED);
    struct blob *response = read_context_new(id, READ_LEASE_GRANTED);
    assert_int_equal(read_context_flag(NULL), READ_LEASE_NONE);
    assert_int_equal(read_context_flag(plain), READ_LEASE_NONE);
    assert_int_equal(read_context_flag(request), READ_LEASE_REQUESTED);
    assert_true(read_context_matches(request, response));
    assert_false(read_context_matches(request, plain) || read_context_matches(request, NULL));
    response->data[0]++;
    response->data[response->size - 1]++;
    assert_false(read_context_matches(request, response));
    assert_int_equal(read_context_flag(response), READ_LEASE_NONE);
    blob_unref(plain);
    blob_unref(request);
    blob_unref(response);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLUSTER_TEST(steady_reads_send_only_renewals),
        CLUSTER_TEST(other_reads_do_not_use_the_lease),
        CLUSTER_TEST(results_are_reused_only_under_a_lease_and_at_their_revision),
        CLUSTER_TEST(distant_strict_mounts_are_advised),
        CLUSTER_TEST(only_a_distant_leader_is_to_be_replaced),
        CLUSTER_TEST(slow_disks_and_elections_cause_no_advice),
        CLUSTER_TEST(a_dead_holder_delays_writes_until_its_grant_ends),
        CLUSTER_TEST(an_idle_reader_delays_no_write),
        CLUSTER_TEST(a_slow_holder_is_excluded_for_longer_each_time),
        CLUSTER_TEST(the_mark_follows_the_option),
        CLUSTER_TEST(a_new_leader_waits_only_for_marked_members_that_are_missing),
        CLUSTER_TEST(a_new_leader_waits_for_a_member_that_its_log_marks),
        cmocka_unit_test(only_well_formed_contexts_have_a_flag),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
