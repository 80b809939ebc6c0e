/* Runs the service that one member offers to hosts (host_service.h), over a store in memory. The
 * test plays the hosts: each is known by a number, and each of its connections is a struct peer,
 * whose bytes the fixture carries. Time moves only when the test advances it.
 *
 * The fixture also replaces the member's reports (reports.h). It pretends that the cluster has two
 * members: this one, with id 1, and "the other member", with id 2, which has no hosts. */
#ifndef TESTS_UNIT_FLEET_SERVICE_FIXTURE_H
#define TESTS_UNIT_FLEET_SERVICE_FIXTURE_H

#include "cluster/fleet/host_protocol.h"
#include "cluster/fleet/host_service.h"
#include "cluster/fleet/report_table.h"
#include "cluster/fleet/reports.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/mem.h"
#include "tests/sim/door/kv_direct.h"
#include "tests/test.h"

#define PEERS_MAX 300
#define TURNS 60                        /* of the service and the store in settle */
#define START_NS (22000 * FLEET_DAY_NS) /* not before the first stamp of kv_direct */
#define RUNS (-1)                       /* peer.status while its call has not ended */

/* One connection of a host, with one call. The test sets is_stalled. The fields from received to
 * is_waiting record what the service has sent. */
struct peer {
    struct rpc *server;        /* the member's end of the connection */
    struct rpc_client *client; /* the host's end */
    struct rpc_ask ask;        /* the call */
    struct buf received;       /* all bytes of the connection */
    /* The group that the service has assigned, and the message with which the call has ended. */
    char group[FLEET_NAME_SIZE], text[ERR_TEXT_SIZE];
    int status;      /* enum grpc_status, or RUNS */
    uint64_t retry;  /* the last "host retry" that was passed on; 0: none */
    kv_time adopted; /* the time of "host adopt" in the last FEED_SOURCE item */
    unsigned response_count;
    /* is_quiet: a response has announced that keepalives will be skipped. is_waiting: a response
     * has given a reason why the host gets no feed. is_stalled: the host reads nothing. */
    bool is_quiet, is_waiting, is_stalled;
};

struct service_fixture {
    struct kv_direct direct; /* the store */
    struct kv_ops ops;       /* a copy of direct_ops that intercepts watch */
    const struct kv_ops *direct_ops;
    struct kv_watch *records; /* the service's watch of the fleet's records, for pausing it */
    struct clock clock;
    int64_t elapsed_ns; /* since START_NS; pass advances it */
    struct host_service *service;
    struct peer *peers[PEERS_MAX]; /* in the order in which they have connected */
    size_t peer_count, connected;  /* connected: the streams that are admitted and still open */
    /* Results: the revision in the last report of any host, and whether it names a problem. */
    kv_rev reported;
    bool has_problem;
    /* Set by the test. invites_ephemeral: later calls of invite are for ephemeral hosts.
     * is_other_silent: the other member sends no reports. */
    bool invites_ephemeral, is_other_silent;
    /* Set by the test: when the other member has started, and how far the wall clock is ahead of
     * the monotonic one. */
    int64_t other_started_ms, wall_offset_ns;
    struct report_table table; /* the reports of the hosts */
};

extern struct service_fixture the;

/* Returns the monotonic time. clock may be NULL. */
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
/* Stores an invitation to /app/ that expires in so many days, and returns its id. Its secret is the
 * byte secret, followed by zeros. */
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
/* Ends the call with a last report, which says that the host has stopped if is_clean is true. */
void leave(struct peer *peer, bool is_clean);
/* Returns true if text is anywhere in the bytes that peer has received. */
bool has(const struct peer *peer, const char *text);
/* Asserts that the call was denied with a message that contains text, and has delivered no file. */
void assert_refused(const struct peer *peer, const char *text);

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
