/* cluster/write/apply, after the store was replaced by one from another member that is ahead of the
 * queue of committed entries, and when an erasure waits for the observer. */
#include "tests/test.h"

#include "cluster/write/apply.h"
#include "mvcc/home/home.h"
#include "proto/kv_pb.h"
#include "tests/script/raft_storage.h"
#include "tests/sim/door/sim_worker.h"
#include "tests/sim/door/home_memory.h"

/* A Raft core with one voter, and its applier. That begins with stores[0], and stores[1] plays the
 * fetched store. After setup, entry 1, the leader's empty one, is applied. */
struct fixture {
    struct mem mem;
    struct raft_storage storage;
    struct raft *raft;
    struct home_memory *homes[2];
    struct store *stores[2];
    struct proposer proposer;
    struct sim_worker worker;
    struct sim_clock clock;
    struct applier applier;
};

static void progressed(struct applier *applier)
{
    (void)applier;
}

static void open_store(struct fixture *fixture, size_t place)
{
    struct store_options options = {
        .cluster_id = 1, .member_id = 1, .generation = 1, .create = true};
    fixture->homes[place] = home_memory_new(MIB);
    assert_ok(home_open(home_memory_door(fixture->homes[place]), true, &options.backend, NULL));
    assert_ok(store_open(&fixture->stores[place], &options, NULL));
}

/* Hands the core's work out until there is none; what is to be applied is queued. */
static void settle_core(struct fixture *fixture)
{
    while (raft_has_ready(fixture->raft)) {
        struct raft_ready ready;
        assert_ok(raft_ready(fixture->raft, &ready));
        if (ready.apply)
            assert_ok(applier_queue(&fixture->applier, ready.apply));
        if (!ready.append)
            continue;
        raft_storage_write(&fixture->storage, ready.append);
        for (size_t i = 0; i < ready.append->response_count; i++)
            assert_ok(raft_step(fixture->raft, &ready.append->responses[i]));
    }
}

static void commit_one(struct fixture *fixture)
{
    assert_ok(raft_propose(fixture->raft, &(struct entry){0}, 1));
    settle_core(fixture);
}

static void apply(struct fixture *fixture)
{
    while (applier_turn(&fixture->applier, 0) || sim_worker_run_all(&fixture->worker) > 0)
        settle_core(fixture);
    assert_ok(fixture->applier.code);
    assert_int_equal(fixture->applier.count, 0);
}

static int setup(void **state)
{
    struct fixture *fixture = mem_xzalloc(sizeof *fixture);
    raft_storage_init(&fixture->storage);
    fixture->storage.initial.voters = (struct raft_id_set){1, {1}};
    struct raft_config config = {.id = 1,
                                 .election_tick = 10,
                                 .heartbeat_tick = 1,
                                 .log = &fixture->storage.view,
                                 .mem = &fixture->mem,
                                 .async_storage_writes = true,
                                 .max_size_per_message = RAFT_NO_LIMIT,
                                 .max_inflight_messages = 4};
    assert_ok(raft_new(&config, &fixture->raft, NULL));
    open_store(fixture, 0);
    open_store(fixture, 1);
    proposer_init(&fixture->proposer, 0, NULL);
    sim_worker_init(&fixture->worker);
    sim_clock_init(&fixture->clock);
    fixture->applier = (struct applier){.store = fixture->stores[0],
                                        .raft = fixture->raft,
                                        .mem = &fixture->mem,
                                        .proposer = &fixture->proposer,
                                        .worker = &fixture->worker.door,
                                        .clock = &fixture->clock.door,
                                        .progressed = progressed};
    assert_ok(raft_campaign(fixture->raft));
    settle_core(fixture);
    apply(fixture);
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    applier_release(&fixture->applier);
    proposer_release(&fixture->proposer);
    raft_free(fixture->raft);
    raft_storage_release(&fixture->storage);
    for (size_t i = 0; i < 2; i++) {
        store_close(fixture->stores[i]);
        home_memory_free(fixture->homes[i]);
    }
    assert_int_equal(fixture->mem.live, 0);
    free(fixture);
    return 0;
}

static void apply_elsewhere(struct store *store, raft_index last)
{
    store_begin(store);
    for (raft_index index = 1; index <= last; index++) {
        struct store_result result;
        assert_ok(store_apply(store, &(struct entry){1, index, ENTRY_NORMAL, NULL}, false, &result,
                              NULL));
        arena_release(&result.arena);
    }
    assert_ok(store_commit(store, NULL));
}

/* The other store holds entries up to 4, of which the core has handed out two. */
static void what_a_fetched_store_holds_is_passed_over(void **state)
{
    struct fixture *fixture = *state;
    commit_one(fixture);
    apply(fixture);
    assert_int_equal(raft_applied(fixture->raft), 2);
    apply_elsewhere(fixture->stores[1], 4);
    applier_skip(&fixture->applier, fixture->stores[1], 4);
    for (raft_index index = 3; index <= 5; index++) {
        commit_one(fixture);
        apply(fixture);
        assert_int_equal(raft_applied(fixture->raft), index);
        assert_int_equal(store_applied(fixture->stores[1]), index < 4 ? 4 : index);
    }
    assert_int_equal(store_applied(fixture->stores[0]), 2);
}

/* Entries 2 to 5 are queued, and the fetched store has those up to 3. */
static void the_rest_of_the_queue_is_applied(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 4; i++)
        commit_one(fixture);
    apply_elsewhere(fixture->stores[1], 3);
    applier_skip(&fixture->applier, fixture->stores[1], 3);
    apply(fixture);
    assert_int_equal(store_applied(fixture->stores[1]), raft_applied(fixture->raft));
    assert_int_equal(raft_applied(fixture->raft), 5);
}

/* ---- erasures ---- */

struct mount {
    struct kv_observer observer;
    bool consents;
    unsigned erasures;
};

static bool may_compact(struct kv_observer *observer, kv_rev revision)
{
    (void)revision;
    return container_of(observer, struct mount, observer)->consents;
}

static void on_erased(struct kv_observer *observer)
{
    container_of(observer, struct mount, observer)->erasures++;
}

static void commit_erasure(struct fixture *fixture)
{
    struct entry entry = {
        .payload = entry_request_encode(&(struct entry_request){
            .kind = ENTRY_HISTORY, .change = {.action = HISTORY_ERASE, .revision = 1}})};
    assert_ok(raft_propose(fixture->raft, &entry, 1));
    blob_unref(entry.payload);
    settle_core(fixture);
}

static raft_index apply_what_may_be(struct fixture *fixture)
{
    while (applier_turn(&fixture->applier, 0) || sim_worker_run_all(&fixture->worker) > 0)
        settle_core(fixture);
    return store_applied(fixture->stores[0]);
}

/* Entries 3 and 5 are erasures. Each one has a time limit of its own. */
static void an_erasure_waits_for_the_observer_but_not_forever(void **state)
{
    struct fixture *fixture = *state;
    struct mount mount = {.observer = {.may_compact = may_compact, .erased = on_erased}};
    fixture->applier.observer = &mount.observer;
    for (int i = 0; i < 2; i++) {
        commit_one(fixture);
        commit_erasure(fixture);
    }
    assert_int_equal(apply_what_may_be(fixture), 2);
    fixture->clock.now_ns += APPLY_CONSENT_NS_MAX - 1;
    assert_int_equal(apply_what_may_be(fixture), 2);
    assert_int_equal(mount.erasures, 0);
    fixture->clock.now_ns++;
    assert_int_equal(apply_what_may_be(fixture), 4);
    assert_int_equal(mount.erasures, 1);
    mount.consents = true;
    assert_int_equal(apply_what_may_be(fixture), 5);
    assert_int_equal(mount.erasures, 2);
    assert_false(fixture->applier.awaits_consent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_rest_of_the_queue_is_applied, setup, teardown),
        cmocka_unit_test_setup_teardown(what_a_fetched_store_holds_is_passed_over, setup, teardown),
        cmocka_unit_test_setup_teardown(an_erasure_waits_for_the_observer_but_not_forever, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
