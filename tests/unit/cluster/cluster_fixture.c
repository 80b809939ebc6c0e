#include "tests/unit/cluster/cluster_fixture.h"

#define PATIENCE_NS (10 * NS_PER_S)

struct sim_host hosts[HOSTS_MAX];
struct sim_net *net;
int64_t now_ns;

static struct membership_member founders[HOSTS];

/* ---- time ---- */

void step(int64_t until_ns)
{
    struct sim_host *next = NULL;
    int64_t at = sim_net_next_ns(net);
    for (size_t i = 0; i < HOSTS_MAX; i++)
        if (sim_host_next_ns(&hosts[i]) < at) {
            next = &hosts[i];
            at = sim_host_next_ns(next);
        }
    if (at > now_ns)
        now_ns = at < until_ns ? at : until_ns;
    if (at <= until_ns && next)
        sim_host_advance(next);
    else if (at <= until_ns)
        sim_net_advance(net, now_ns);
}

void run_for(int64_t span_ns)
{
    for (int64_t until_ns = now_ns + span_ns; now_ns < until_ns;)
        step(until_ns);
}

struct sim_host *await_leader(void)
{
    for (int64_t until_ns = now_ns + PATIENCE_NS; now_ns < until_ns; step(until_ns))
        for (size_t i = 0; i < HOSTS_MAX; i++)
            if (hosts[i].node && raft_role(core_of(&hosts[i])) == RAFT_LEADER)
                return &hosts[i];
    fail_msg("no leader");
    abort();
}

/* ---- hosts ---- */

struct sim_host *follower(size_t number)
{
    return &hosts[((size_t)(await_leader() - hosts) + number) % HOSTS];
}

struct raft *core_of(const struct sim_host *host)
{
    return host->node->common.raft;
}

bool has_caught_up(const struct sim_host *host)
{
    raft_index applied = raft_applied(core_of(await_leader()));
    return !node_lacks_store(host->node) && raft_applied(core_of(host)) >= applied;
}

void crash(struct sim_host *host)
{
    sim_host_crash(host, false, 1000, 0);
}

void start(struct sim_host *host)
{
    assert_true(sim_host_start(host, NULL, 0, 0));
}

void isolate(const struct sim_host *host)
{
    sim_net_split(net, 1ULL << host->number);
    sim_net_reset(net, host->number, 0);
}

void checkpoint(struct sim_host *host)
{
    struct node *node = host->node;
    run_for(NS_PER_S); /* a leader keeps entries for followers that were active recently */
    raft_index applied = store_applied(node_store(node));
    node->common.raftlog.keep_entries = 0;
    assert_ok(store_checkpoint(node_store(node), NULL));
    snapshotter_mark_soon(&node->snapshotter);
    AWAIT(node->snapshotter.released >= applied, PATIENCE_NS);
}

/* ---- the cluster ---- */

void form(void (*prepare)(struct sim_host *host))
{
    now_ns = NS_PER_S;
    net = sim_net_new(1);
    sim_net_set_faults(net,
                       &(struct sim_net_faults){.delay_min_ns = 50000, .delay_max_ns = 400000});
    for (size_t i = 0; i < HOSTS; i++)
        founders[i] = sim_host_record(i + 1);
    for (size_t i = 0; i < HOSTS_MAX; i++) {
        sim_host_init(&hosts[i], &(struct sim_host_options){.number = i + 1,
                                                            .seed = i + 1,
                                                            .cluster_id = 1,
                                                            .world_now_ns = &now_ns,
                                                            .net = net,
                                                            .log_size_max = 65536});
        /* A flush and a job each take 10 to 200 microseconds. */
        hosts[i].costs = (struct sim_host_costs){10000, 200000, 10000, 200000};
        if (prepare)
            prepare(&hosts[i]);
    }
    for (size_t i = 0; i < HOSTS; i++) {
        sim_host_format(&hosts[i], founders, HOSTS);
        start(&hosts[i]);
    }
    run_for(3 * NS_PER_S);
}

int setup(void **state)
{
    (void)state;
    form(NULL);
    return 0;
}

int teardown(void **state)
{
    (void)state;
    for (size_t i = 0; i < HOSTS_MAX; i++)
        sim_host_release(&hosts[i]);
    sim_net_free(net);
    return 0;
}

static void on_changed(struct node_change *change, enum err_code code)
{
    assert_ok(code);
    change->done = NULL; /* change_membership waits for this */
}

void change_membership(enum raft_change_type type, const struct sim_host *host)
{
    struct node_change change = {
        .change = {.count = 1, .changes = {{type, host->number}}},
        .members = {.count = 1, .members = {sim_host_record(host->number)}},
        .done = on_changed};
    memcpy(change.members.members[0].address, host->address, sizeof host->address);
    changes_submit(&await_leader()->node->changes, &change);
    AWAIT(!change.done, PATIENCE_NS);
}

void join(enum raft_change_type type, struct sim_host *host)
{
    sim_host_format(host, NULL, 0);
    assert_true(sim_host_start(host, founders, HOSTS, 0));
    change_membership(type, host);
    AWAIT(has_caught_up(host), PATIENCE_NS);
}

/* ---- requests ---- */

static void on_done(struct kv_request *request, enum err_code code)
{
    assert_ok(code);
    kv_request_release(request);
}

int64_t call(struct sim_host *host, struct kv_request request)
{
    int64_t began_ns = now_ns;
    request.done = on_done;
    kv_submit(node_kv(host->node), &request);
    AWAIT(!request.owner, PATIENCE_NS); /* a request has an owner until it ends */
    return now_ns - began_ns;
}

int64_t write_on(struct sim_host *host)
{
    struct kv_op put = {.kind = KV_OP_PUT, .put.key = BYTES_LITERAL("/key")};
    return call(host,
                (struct kv_request){.kind = KV_TXN, .txn = {.success = &put, .success_count = 1}});
}

static void on_put(struct kv_request *request, enum err_code code)
{
    struct put *put = container_of(request, struct put, request);
    put->is_done = true;
    put->code = code;
    kv_request_release(request);
}

void submit_put(struct put *put, struct sim_host *host, struct kv_put what, int timeout_ms)
{
    *put = (struct put){.op = {.kind = KV_OP_PUT, .put = what},
                        .request = {.kind = KV_TXN,
                                    .txn = {.success = &put->op, .success_count = 1},
                                    .timeout_ms = timeout_ms,
                                    .done = on_put}};
    kv_submit(node_kv(host->node), &put->request);
}
