/* Writes in a cluster that has just been upgraded from below LEVEL_SERVED. A refusal must name its
 * real cause. */
#include "mvcc/index/index.h"
#include "proto/level.h"
#include "tests/unit/cluster/cluster_fixture.h"

#define TIMEOUT_MS 3000
#define RISE_NS (10 * NS_PER_S)
#define OLD_CLUSTER(test) cmocka_unit_test_setup_teardown(test, setup_old, teardown)

static void make_old(struct sim_host *host)
{
    host->level = LEVEL_SERVED - 1;
}

static kv_rev limit_revision;

/* The limit does not hold the level. It is there to be damaged. */
static int setup_old(void **state)
{
    (void)state;
    struct kv_op limit = {
        .kind = KV_OP_PUT,
        .put = {.key = BYTES_LITERAL(LEVEL_PIN_KEY), .value = BYTES_LITERAL("99")}};
    form(make_old);
    call(await_leader(), (struct kv_request){.kind = KV_TXN,
                                             .privileged = true,
                                             .txn = {.success = &limit, .success_count = 1}});
    limit_revision = store_revision(node_store(await_leader()->node));
    for (size_t i = 0; i < HOSTS; i++)
        checkpoint(&hosts[i]);
    return 0;
}

/* The member proposes no rise until the test resets again_ns. */
static void start_without_rise(struct sim_host *host, unsigned level)
{
    host->level = level;
    start(host);
    host->node->upgrade.again_ns = INT64_MAX;
}

/* Stops all members, and starts one with this program. Its log is too short to win an election. */
static struct sim_host *upgrade_one(void)
{
    struct sim_host *host = follower(1);
    crash(host);
    write_on(await_leader());
    for (size_t i = 0; i < HOSTS; i++)
        if (hosts[i].node)
            crash(&hosts[i]);
    host->level = LEVEL_KNOWN;
    start(host);
    return host;
}

static void start_others(unsigned level)
{
    for (size_t i = 0; i < HOSTS; i++)
        if (!hosts[i].node)
            start_without_rise(&hosts[i], level);
}

static void damage_table(const struct sim_host *host)
{
    struct buf row = {0};
    index_key_append(&row, BYTES_LITERAL(LEVEL_PIN_KEY), (struct revision){limit_revision, 0});
    backend_memory_damage(home_memory_current(host->memory), buf_bytes(&row), false);
    buf_release(&row);
}

static void submit(struct sim_host *host, struct put *put)
{
    submit_put(put, host, (struct kv_put){.key = BYTES_LITERAL("/key")}, TIMEOUT_MS);
}

static enum err_code await_code(struct put *put)
{
    AWAIT(!put->request.owner, RISE_NS);
    return put->code;
}

static void damage_is_not_taken_for_a_limit(void **state)
{
    (void)state;
    struct sim_host *host = upgrade_one();
    static struct put put;
    damage_table(host);
    run_for(NS_PER_S);
    submit(host, &put);
    assert_err(await_code(&put), CORRUPT);
    start_others(LEVEL_KNOWN);
    await_leader()->node->upgrade.again_ns = 0;
    AWAIT(host->node->upgrade.state == LEVEL_STATE_SERVING, RISE_NS);
    write_on(host);
}

/* No write is possible meanwhile, so the member must not wait for a new revision. */
static void a_repaired_leader_raises_the_level(void **state)
{
    (void)state;
    upgrade_one();
    start_others(LEVEL_KNOWN);
    AWAIT(level_store_is_current(&await_leader()->node->common), RISE_NS);
    struct sim_host *host = await_leader();
    for (size_t i = 0; i < HOSTS; i++)
        hosts[i].node->upgrade.again_ns = &hosts[i] == host ? 0 : INT64_MAX;
    damage_table(host);
    AWAIT(host->node->damage.repaired_stores, RISE_NS);
    node_transfer_leader(await_leader()->node, host->number);
    AWAIT(node_membership(host->node)->level == LEVEL_KNOWN, RISE_NS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        OLD_CLUSTER(damage_is_not_taken_for_a_limit),
        OLD_CLUSTER(a_repaired_leader_raises_the_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
