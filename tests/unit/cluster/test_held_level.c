/* The quota in a cluster that is held below LEVEL_HISTORY_SPACE. */
#include "proto/level.h"
#include "tests/unit/cluster/cluster_fixture.h"

static void make_old(struct sim_host *host)
{
    host->level = LEVEL_HISTORY_SPACE - 1;
}

static int setup_held(void **state)
{
    (void)state;
    struct kv_op quota = {
        .kind = KV_OP_PUT,
        .put = {.key = BYTES_LITERAL(KV_CONFIG_PREFIX "quota"), .value = BYTES_LITERAL("1048576")}};
    form(make_old);
    call(await_leader(), (struct kv_request){.kind = KV_TXN,
                                             .privileged = true,
                                             .txn = {.success = &quota, .success_count = 1}});
    return 0;
}

/* The leader never compacts, as one of release 2.0 may not for such a write. */
static void a_follower_compacts_for_its_own_write(void **state)
{
    (void)state;
    static const uint8_t value[50000];
    static struct put put;
    struct sim_host *leader = await_leader(), *host = follower(1);
    AWAIT(!leader->node->retainer.in_flight, NS_PER_S);
    leader->node->retainer.in_flight = true;
    for (int i = 0; i < 30 && put.code == ERR_OK; i++) {
        struct kv_put what = {.key = BYTES_LITERAL("/key"), .value = bytes_of(value, sizeof value)};
        submit_put(&put, host, what, 3000);
        AWAIT(put.is_done, 10 * NS_PER_S);
    }
    leader->node->retainer.in_flight = false;
    assert_ok(put.code);
    assert_ptr_equal(await_leader(), leader);
    assert_true(store_compact_revision(node_store(leader->node)) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_follower_compacts_for_its_own_write, setup_held,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
