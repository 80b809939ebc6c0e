/* The hosts' service over a store in memory, with connections whose bytes the test carries. */
#ifndef TESTS_UNIT_FLEET_SERVICE_FIXTURE_H
#define TESTS_UNIT_FLEET_SERVICE_FIXTURE_H

#include "cluster/fleet/host_protocol.h"
#include "cluster/fleet/host_service.h"
#include "cluster/fleet/report_table.h"
#include "cluster/fleet/reports.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/mem.h"
#include "proto/level.h"
#include "tests/sim/door/kv_direct.h"
#include "tests/test.h"

#define PEERS_MAX 300
#define TURNS 60                        /* of the service and the store in settle */
#define START_NS (22000 * FLEET_DAY_NS) /* not before the first stamp of kv_direct */
#define RUNS (-1)                       /* peer.status while its call has not ended */

struct peer {
    struct rpc *server;
    struct rpc_client *client;
    struct rpc_ask ask;
    struct buf received; /* all bytes of the connection */
    char group[FLEET_NAME_SIZE], text[ERR_TEXT_SIZE];
    int status;
    uint64_t retry;
    kv_time adopted; /* of the last source in its feed */
    unsigned response_count;
    bool is_quiet, is_waiting, is_stalled;
};

struct service_fixture {
    struct kv_direct direct;
    struct kv_ops ops;
    const struct kv_ops *direct_ops;
    struct kv_watch *records; /* the service's watch of them */
    struct clock clock;
    int64_t elapsed_ns;
    struct host_service *service;
    struct peer *peers[PEERS_MAX];
    size_t peer_count, connected;
    kv_rev reported;
    bool has_problem;
    bool invites_ephemeral, is_other_silent;
    int64_t other_started_ms, wall_offset_ns;
    struct report_table table;
};

extern struct service_fixture the;

int64_t time_ns(struct clock *clock);
/* Moves the waiting bytes of a connection in both directions; none to a peer that is stalled. */
void carry(struct peer *peer);
/* Runs the store, the service and all connections for TURNS iterations. */
void settle(void);
/* Advances the time, also the store's clock, and settles. */
void pass(int64_t ns);
/* The store begins with "inside" in /app/, the prefix of all invitations, and "SECRET" outside of
 * it. tear_down checks that no host has received the latter. */
int set_up(void **state);
int tear_down(void **state);
/* Writes a key, and releases value. */
void put(struct bytes key, struct buf *value);
/* The invitation's secret is the byte secret, followed by zeros. Returns its id. */
uint64_t invite(uint8_t secret, const char *group, int64_t uses, int64_t days);
struct member_key id_of(unsigned host);
bool is_enrolled(unsigned host);
void revoke_host(unsigned host, uint64_t invitation);
/* Connects as host, whose certificate is id_of(host), and begins a call of path. */
struct peer *call(unsigned host, const char *path);
void send_request(struct peer *peer, const struct host_request *request);
/* Returns a first request that presents the invitation with this secret. */
struct host_request hello(uint8_t secret);
/* Connects and sends request. join also settles. */
struct peer *begin(unsigned host, struct host_request request);
struct peer *join(unsigned host, struct host_request request);
/* Ends the call with a last report. is_clean: that says that the host has stopped. */
void leave(struct peer *peer, bool is_clean);
/* Returns true if text is anywhere in the bytes that peer has received. */
bool has(const struct peer *peer, const char *text);
void assert_refused(const struct peer *peer, const char *text);

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
