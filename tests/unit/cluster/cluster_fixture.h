/* Whole members on simulated time, for tests that construct one situation step by step. Nothing
 * fails unless the test makes it fail. All times are simulated, so limits for them are exact. */
#ifndef TESTS_UNIT_CLUSTER_FIXTURE_H
#define TESTS_UNIT_CLUSTER_FIXTURE_H

#include "tests/test.h"

#include "cluster/member/node_internal.h"
#include "tests/sim/world/sim_host.h"

#define HOSTS 3 /* that form the cluster */
#define HOSTS_MAX 5
#define CLUSTER_TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

/* hosts[i] has the member id i + 1. The first HOSTS are the voters, and the others run only after
 * join. A host's node is NULL while it is down. */
extern struct sim_host hosts[HOSTS_MAX];
extern struct sim_net *net;
extern int64_t now_ns;

/* ---- the cluster ---- */

/* Starts HOSTS members, and lets them elect a leader. prepare, unless NULL, may change each host
 * before its first start. */
void form(void (*prepare)(struct sim_host *host));
int setup(void **state);
int teardown(void **state);

/* Runs the next event, if it is due by until_ns. */
void step(int64_t until_ns);
void run_for(int64_t span_ns);
/* Runs until condition holds. The test fails if that takes longer than limit_ns. */
#define AWAIT(condition, limit_ns)                                                                 \
    for (int64_t await_end_ns = now_ns + (limit_ns); !(condition); step(await_end_ns))             \
        if (now_ns >= await_end_ns)                                                                \
    fail_msg("not in time: %s", #condition)

/* Returns the leader, and first runs the cluster if it has none. */
struct sim_host *await_leader(void);
/* Returns the host that is number places after the leader among the first HOSTS, in a circle. So 1
 * and 2 are the followers, and 0 is the leader. */
struct sim_host *follower(size_t number);
struct raft *core_of(const struct sim_host *host);
/* Returns true if host has a store with all that the leader has applied. */
bool has_caught_up(const struct sim_host *host);

/* Kills the process, without a loss of power. */
void crash(struct sim_host *host);
void start(struct sim_host *host);
/* Loses all messages from and to host, until sim_net_mend_all. */
void isolate(const struct sim_host *host);
/* Makes the store of host durable, and releases its log: a peer that is behind needs a snapshot. */
void checkpoint(struct sim_host *host);

/* Commits a change about host, with its present address. */
void change_membership(enum raft_change_type type, const struct sim_host *host);
/* Adds one of the further hosts, and lets it catch up. */
void join(enum raft_change_type type, struct sim_host *host);

/* ---- requests ---- */

/* Runs a request, which must succeed. Returns how long it took. */
int64_t call(struct sim_host *host, struct kv_request request);
/* Likewise, a small put. */
int64_t write_on(struct sim_host *host);

/* A put that may fail. Make it static, because the teardown ends a request that is still open. */
struct put {
    struct kv_op op;
    struct kv_request request;
    bool is_done;
    enum err_code code;
};

/* Returns without waiting for the result. */
void submit_put(struct put *put, struct sim_host *host, struct kv_put what, int timeout_ms);

#endif
