/* What a member shows first after a restart, or while it is behind. tests/sim checks its reads
 * under faults. */
#include "tests/unit/cluster/cluster_fixture.h"

#include "cluster/fleet/enrolment.h"
#include "cluster/fleet/feeds.h"

#define ROUNDS 5 /* a crash leaves a random part of the store */
#define PATIENCE_NS (20 * NS_PER_S)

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

/* Makes a change on host, kills it and starts it again. Repeats that until the crash has left its
 * store without the change, and returns the revision of the change. */
static kv_rev restart_behind(struct sim_host *host, kv_rev (*change)(struct sim_host *host))
{
    for (int attempt = 0; attempt < 100; attempt++) {
        kv_rev revision = change(host);
        crash(host);
        start(host);
        if (store_revision(node_store(host->node)) < revision)
            return revision;
    }
    fail_msg("the store has survived every crash");
    abort();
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

/* Kills all members. Only the log of leader ends with a put, which is not committed. */
static void crash_with_uncommitted_entry(struct sim_host *leader)
{
    struct kv_op put = {.kind = KV_OP_PUT, .put.key = BYTES_LITERAL("/key")};
    struct kv_request request = {
        .kind = KV_TXN, .txn = {.success = &put, .success_count = 1}, .done = on_read};
    crash(follower(1));
    crash(follower(2));
    kv_submit(node_kv(leader->node), &request);
    run_for(100 * NS_PER_MS);
    crash(leader);
}

static void an_uncommitted_entry_is_not_shown_and_blocks_no_read(void **state)
{
    (void)state;
    struct sim_host *leader = await_leader();
    kv_rev revision = write_some(leader);
    crash_with_uncommitted_entry(leader);
    start(leader);
    assert_true(leader->node->applier.logged_at_start > leader->node->startup.committed);
    assert_int_equal(read_locally(leader), revision);
}

/* The store has applied the first entry of a new leader. Then the log loses flushed writes, and
 * again has the entry that this one had replaced. */
static void an_applied_index_commits_no_entry_of_another_term(void **state)
{
    (void)state;
    struct sim_host *host = await_leader(), *others[] = {follower(1), follower(2)};
    kv_rev revision = write_some(host);
    run_for(NS_PER_S);
    raft_index replaced = raft_committed(core_of(host)) + 1;
    crash_with_uncommitted_entry(host);
    struct sim_disk *old_log = sim_disk_clone(host->disk, 1);
    start(others[0]);
    start(others[1]);
    (void)await_leader();
    start(host);
    AWAIT(store_applied(node_store(host->node)) >= replaced, PATIENCE_NS);
    assert_int_equal(store_applied(node_store(host->node)), replaced);
    host->loses_all_batches = true;
    crash_all(false);
    sim_disk_free(host->disk);
    host->disk = old_log;
    start(host);
    assert_int_equal(host->node->applier.logged_at_start, replaced);
    assert_true(store_applied(node_store(host->node)) < replaced);
    assert_int_equal(read_locally(host), revision);
}

static void a_replay_that_lacks_space_shows_nothing(void **state)
{
    (void)state;
    struct sim_host *host = follower(1);
    kv_rev revision = restart_behind(host, write_some);
    sim_host_fill(host, true);
    assert_int_equal(read_locally(host), 0);
    assert_non_null(strstr(starting_notice(host), "reads fail"));
    sim_host_fill(host, false);
    run_for(10 * NS_PER_S);
    assert_int_equal(read_locally(host), revision);
}

/* ---- learners and client mounts ---- */

static void a_learner_loses_nothing_with_or_without_voters(void **state)
{
    (void)state;
    struct sim_host *learner = &hosts[HOSTS];
    join(RAFT_CHANGE_ADD_LEARNER, learner);
    crash(learner);
    kv_rev revision = write_some(await_leader());
    start(learner);
    assert_int_equal(read_locally(learner), revision);
    revision = restart_behind(learner, write_some);
    crash_all(false); /* the voters */
    assert_int_equal(read_locally(learner), revision);
}

/* A client mount that records the revision of its seed, or the error that ends its feed. */
struct mount {
    struct feed_subscriber subscriber;
    kv_rev seed;
    enum err_code code;
};

static void ignore_wake(void *context)
{
    (void)context;
}

static bool is_ready(struct feed_subscriber *subscriber)
{
    (void)subscriber;
    return true;
}

static void on_feed(struct feed_subscriber *subscriber, struct blob *message)
{
    struct cursor items = cursor_of(blob_bytes(message));
    for (struct feed_item item; feed_item_next(&items, &item);)
        if (item.kind == FEED_SEED)
            container_of(subscriber, struct mount, subscriber)->seed = item.point.revision;
}

static void on_feed_ended(struct feed_subscriber *subscriber, const struct err *why)
{
    container_of(subscriber, struct mount, subscriber)->code = why->code;
}

/* Returns the revision of the first state that a new client mount gets; 0: it gets none. */
static kv_rev read_seed(struct sim_host *host)
{
    struct mount mount = {
        .subscriber = {.is_ready = is_ready, .send = on_feed, .ended = on_feed_ended}};
    struct feeds *feeds = feeds_new(node_kv(host->node), ignore_wake, NULL);
    feeds_subscribe(feeds, &mount.subscriber, BYTES_LITERAL("/"), &(struct feed_position){0});
    for (int64_t end_ns = now_ns + PATIENCE_NS; !feeds_is_idle(feeds); step(end_ns)) {
        assert_true(now_ns < end_ns);
        if (mount.seed || mount.code)
            feeds_stop(feeds);
        (void)feeds_turn(feeds, now_ns / NS_PER_MS);
    }
    feeds_free(feeds);
    return mount.seed;
}

static void a_feed_has_no_older_state(void **state)
{
    (void)state;
    struct sim_host *host = follower(1);
    kv_rev revision = restart_behind(host, write_some);
    sim_host_fill(host, true); /* stalls the replay */
    assert_int_equal(read_seed(host), 0);
    sim_host_fill(host, false);
    AWAIT(!node_is_starting(host->node), PATIENCE_NS);
    assert_int_equal(read_seed(host), revision);
    revision = restart_behind(host, write_some);
    assert_int_equal(read_seed(host), revision);
}

static void a_member_behind_a_narrow_link_knows_it_and_ends_its_feeds(void **state)
{
    (void)state;
    static const uint8_t value[100 * KIB];
    static struct kv_status status;
    struct sim_host *leader = await_leader(), *host = follower(1);
    sim_net_slow_link(net, leader->number, host->number,
                      (struct sim_net_rate){50 * KIB, NS_PER_S / 10}, 0);
    struct kv_op put = {
        .kind = KV_OP_PUT,
        .put = {.key = BYTES_LITERAL("/large"), .value = bytes_of(value, sizeof value)}};
    for (int i = 0; i < 20; i++)
        call(leader,
             (struct kv_request){.kind = KV_TXN, .txn = {.success = &put, .success_count = 1}});
    assert_int_equal(read_seed(host), 0);
    kv_status_get(node_kv(host->node), &status);
    assert_int_equal(status.leader_id, leader->number);
    assert_true(status.raft_index < raft_committed(core_of(leader)));
    assert_int_equal(status.members[leader->number - 1].match_index,
                     raft_committed(core_of(leader)));
}

static const struct member_key mount_id = {{1}};
static const struct host_hello mount_hello = {.name = "web1", .secret = {1}};

static void on_decided(struct enrolment *enrolment, enum err_code code)
{
    enrolment->err.code = code;
    enrolment->done = NULL;
}

static enum err_code connect_mount(struct sim_host *host)
{
    struct enrolment enrolment = {
        .kv = node_kv(host->node), .id = mount_id, .hello = mount_hello, .done = on_decided};
    enrolment_start(&enrolment);
    AWAIT(!enrolment.done, PATIENCE_NS);
    enrolment_release(&enrolment);
    return enrolment.err.code;
}

static void commit(struct sim_host *host, struct fleet_txn *txn)
{
    call(host, (struct kv_request){.kind = KV_TXN, .txn = txn->txn, .privileged = true});
    fleet_txn_release(txn);
}

/* Enrols the mount, takes a checkpoint, and deletes the mount's record. A store that falls back to
 * the checkpoint therefore has the record again. */
static kv_rev enrol_and_revoke(struct sim_host *host)
{
    uint8_t hash[INVITATION_HASH_SIZE];
    key_hash(bytes_of(mount_hello.secret, sizeof mount_hello.secret), hash);
    struct fleet_host record = {.name = "web1",
                                .group = "web",
                                .prefix = BYTES_LITERAL("/"),
                                .invitation = fleet_invitation_id(hash)};
    char space[FLEET_RECORD_KEY_SIZE];
    struct bytes key = fleet_host_key(FLEET_HOST_PREFIX, &mount_id, space);
    struct fleet_txn txn = {0};
    struct buf value = {0};
    fleet_host_encode(&record, &value);
    fleet_txn_put(&txn, key, buf_bytes(&value));
    buf_release(&value);
    commit(host, &txn);
    assert_ok(connect_mount(host));
    checkpoint(host);
    fleet_txn_delete(&txn, key);
    commit(host, &txn);
    return store_revision(node_store(host->node));
}

static void a_revoked_host_stays_revoked(void **state)
{
    (void)state;
    struct sim_host *host = follower(1);
    restart_behind(host, enrol_and_revoke);
    sim_host_fill(host, true); /* stalls the replay */
    assert_int_not_equal(connect_mount(host), ERR_OK);
    sim_host_fill(host, false);
    AWAIT(!node_is_starting(host->node), PATIENCE_NS);
    assert_int_equal(connect_mount(host), ERR_DENIED);
    restart_behind(host, enrol_and_revoke);
    isolate(host);
    enum err_code code = connect_mount(host);
    assert_true(code == ERR_NO_LEADER || code == ERR_TIMEOUT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLUSTER_TEST(with_a_quorum_it_catches_up_first),
        CLUSTER_TEST(a_kill_loses_nothing_without_a_quorum),
        CLUSTER_TEST(an_idle_member_flushes_its_commit_index),
        CLUSTER_TEST(a_loss_of_power_loses_nothing_with_a_late_quorum),
        CLUSTER_TEST(an_uncommitted_entry_is_not_shown_and_blocks_no_read),
        CLUSTER_TEST(an_applied_index_commits_no_entry_of_another_term),
        CLUSTER_TEST(a_replay_that_lacks_space_shows_nothing),
        CLUSTER_TEST(a_learner_loses_nothing_with_or_without_voters),
        CLUSTER_TEST(a_feed_has_no_older_state),
        CLUSTER_TEST(a_member_behind_a_narrow_link_knows_it_and_ends_its_feeds),
        CLUSTER_TEST(a_revoked_host_stays_revoked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
