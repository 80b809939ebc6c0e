/* The hosts' service over a store in memory, with connections whose bytes the test carries. */
#include "cluster/fleet/cluster_choice.h"
#include "cluster/fleet/ephemeral.h"
#include "cluster/fleet/expiry.h"
#include "cluster/fleet/host_protocol.h"
#include "cluster/fleet/host_service.h"
#include "cluster/fleet/report_table.h"
#include "cluster/fleet/reports.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/mem.h"
#include "proto/level.h"
#include "proto/publisher.h"
#include "proto/rollout.h"
#include "tests/sim/door/kv_direct.h"
#include "tests/test.h"

#define PEERS_MAX 300
#define TURNS 60
#define START_NS (20000 * FLEET_DAY_NS)
#define RUNS (-1)

struct peer {
    struct rpc *server;
    struct rpc_client *client;
    struct rpc_ask ask;
    struct buf received; /* all bytes of the connection */
    char group[FLEET_NAME_SIZE], text[ERR_TEXT_SIZE];
    int status;
    uint64_t retry;
    kv_time adopted; /* of the last source in its feed */
    bool is_waiting, is_stalled;
};

static struct {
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
} the;

static int64_t time_ns(struct clock *clock);

/* ---- in place of the member's reports ---- */

void reports_connect(struct reports *reports, struct reporter *reporter, struct bytes id,
                     const char *group)
{
    (void)reports, (void)group;
    reporter->entry = report_table_change(&the.table, 1, id);
    reporter->entry->is_connected = true;
    the.connected++;
}

void reports_update(struct reports *reports, struct reporter *reporter,
                    const struct host_report *report)
{
    (void)reports;
    assert_non_null(reporter->entry);
    reporter->entry->report = *report;
    the.reported = report->revision;
    the.has_problem = report->problem[0] != 0;
}

void reports_poll(struct reports *reports, uint64_t epoch, uint64_t sequence, struct buf *ret)
{
    (void)reports, (void)epoch, (void)sequence, (void)ret;
    CHECK(false); /* only publishers poll */
}

const struct report_table *reports_survey(struct reports *reports, struct report_page *ret_members)
{
    int64_t now_ms = time_ns(NULL) / NS_PER_MS;
    (void)reports;
    *ret_members =
        (struct report_page){.source_count = 2,
                             .sources = {{.id = 1, .complete_ms = now_ms},
                                         {.id = 2,
                                          .complete_ms = the.is_other_silent ? 0 : now_ms,
                                          .started_ms = the.other_started_ms}}};
    return &the.table;
}

void reports_forget(struct reports *reports, struct bytes id)
{
    (void)reports, (void)id;
}

void reports_disconnect(struct reports *reports, struct reporter *reporter)
{
    (void)reports;
    the.connected -= reporter->entry != NULL;
    if (reporter->entry) {
        reporter->entry->is_connected = false;
        reporter->entry->seen_ms = time_ns(NULL) / NS_PER_MS;
    }
    reporter->entry = NULL;
    buf_release(&reporter->prefix);
}

/* ---- the member ---- */

static int64_t time_ns(struct clock *clock)
{
    (void)clock;
    return START_NS + the.elapsed_ns;
}

static int64_t wall_ns(struct clock *clock)
{
    return time_ns(clock) + the.wall_offset_ns;
}

static void watch(struct kv *kv, struct kv_watch *one)
{
    if (fleet_range_contains(one->key))
        the.records = one;
    the.direct_ops->watch(kv, one);
}

static bool never(void *context)
{
    (void)context;
    return false;
}

static void ignore(void *context)
{
    (void)context;
}

static void ignore_key(void *context, const struct key_secret *key)
{
    (void)context, (void)key;
}

static void ignore_line(void *context, const char *line)
{
    (void)context, (void)line;
}

static void carry(struct peer *peer)
{
    struct buf bytes = {0};
    if (rpc_client_take(peer->client, &bytes))
        assert_ok(rpc_receive(peer->server, buf_bytes(&bytes), time_ns(NULL) / NS_PER_MS, NULL));
    buf_clear(&bytes);
    while (!peer->is_stalled && rpc_take(peer->server, &bytes, 64 * KIB))
        continue;
    buf_append(&peer->received, buf_bytes(&bytes));
    enum err_code code = rpc_client_receive(peer->client, buf_bytes(&bytes), NULL);
    assert_true(code == ERR_OK || code == ERR_CLOSING);
    buf_release(&bytes);
}

static void settle(void)
{
    for (int i = 0; i < TURNS; i++) {
        (void)kv_direct_turn(&the.direct);
        (void)host_service_turn(the.service);
        for (size_t k = 0; k < the.peer_count; k++)
            carry(the.peers[k]);
    }
}

static void pass(int64_t ns)
{
    the.elapsed_ns += ns;
    the.direct.clock = time_ns(NULL);
    (void)kv_direct_other_put(&the.direct, "/time", "");
    the.direct.status.clock = the.direct.clock;
    settle();
}

static int set_up(void **state)
{
    (void)state;
    memset(&the, 0, sizeof the);
    the.clock = (struct clock){.monotonic_ns = time_ns, .wall_ns = wall_ns};
    report_table_init(&the.table, 1);
    kv_direct_init(&the.direct);
    kv_direct_set_level(&the.direct, LEVEL_MOUNTS);
    the.direct.status.has_quorum = true;
    the.direct_ops = the.direct.kv.ops;
    the.ops = *the.direct_ops;
    the.ops.watch = watch;
    the.direct.kv.ops = &the.ops;
    the.service = host_service_new(&(struct host_service_options){.kv = &the.direct.kv,
                                                                  .clock = &the.clock,
                                                                  .addresses = "a.example:2382",
                                                                  .has_open_clients = never,
                                                                  .set_key = ignore_key,
                                                                  .warn = ignore_line,
                                                                  .wake = ignore});
    (void)kv_direct_other_put(&the.direct, "/app/file", "inside");
    (void)kv_direct_other_put(&the.direct, "/app2/file", "SECRET");
    settle();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    host_service_stop(the.service);
    settle();
    assert_true(host_service_is_idle(the.service));
    assert_int_equal(the.connected, 0);
    for (size_t i = 0; i < the.peer_count; i++) {
        struct peer *peer = the.peers[i];
        assert_null(memmem(peer->received.data, peer->received.size, "SECRET", 6));
        rpc_free(peer->server);
        rpc_client_free(peer->client);
        buf_release(&peer->received);
        free(peer);
    }
    host_service_free(the.service);
    report_table_release(&the.table);
    kv_direct_release(&the.direct);
    return 0;
}

/* ---- records ---- */

static void put(struct bytes key, struct buf *value)
{
    struct fleet_txn txn = {0};
    fleet_txn_put(&txn, key, buf_bytes(value));
    (void)kv_direct_other_txn(&the.direct, &txn.txn);
    fleet_txn_release(&txn);
    buf_release(value);
}

/* The invitation's secret is the byte secret, followed by zeros. Returns its id. */
static uint64_t invite(uint8_t secret, const char *group, int64_t uses, int64_t days)
{
    uint8_t bytes[HOST_INVITATION_SECRET_SIZE] = {secret};
    struct fleet_invitation record = {.prefix = BYTES_LITERAL("/app/"),
                                      .uses = uses,
                                      .is_ephemeral = the.invites_ephemeral,
                                      .expires = time_ns(NULL) + days * FLEET_DAY_NS};
    char key[FLEET_RECORD_KEY_SIZE];
    struct buf value = {0};
    (void)snprintf(record.group, sizeof record.group, "%s", group);
    key_hash(bytes_of(bytes, sizeof bytes), record.hash);
    fleet_invitation_encode(&record, &value);
    put(fleet_numbered_key(FLEET_INVITATION_PREFIX, fleet_invitation_id(record.hash), key), &value);
    return fleet_invitation_id(record.hash);
}

static struct member_key id_of(unsigned host)
{
    return (struct member_key){{1, (uint8_t)host, (uint8_t)(host >> 8)}};
}

static const char *key_of(const char *prefix, unsigned host)
{
    static char key[FLEET_RECORD_KEY_SIZE];
    struct member_key id = id_of(host);
    (void)fleet_host_key(prefix, &id, key);
    return key;
}

static bool is_enrolled(unsigned host)
{
    struct buf value = {0};
    bool exists = kv_direct_value(&the.direct, key_of(FLEET_HOST_PREFIX, host), &value);
    buf_release(&value);
    return exists;
}

static void revoke_host(unsigned host, uint64_t invitation)
{
    struct buf value = {0};
    (void)kv_direct_other_delete(&the.direct, key_of(FLEET_HOST_PREFIX, host));
    fleet_revocation_encode(&(struct fleet_revocation){invitation, time_ns(NULL)}, &value);
    put(bytes_of_text(key_of(FLEET_REVOKED_PREFIX, host)), &value);
}

/* ---- hosts ---- */

static void on_message(struct rpc_ask *ask, struct bytes message)
{
    struct peer *peer = container_of(ask, struct peer, ask);
    struct host_response response;
    assert_true(host_response_decode(message, &response));
    if (response.group[0])
        memcpy(peer->group, response.group, sizeof peer->group);
    peer->retry = response.retry ? response.retry : peer->retry;
    peer->is_waiting |= response.waiting.size > 0;
    struct cursor items = cursor_of(response.feed);
    for (struct feed_item item; feed_item_next(&items, &item);)
        if (item.kind == FEED_SOURCE)
            peer->adopted = item.source.adopted;
}

static void on_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    struct peer *peer = container_of(ask, struct peer, ask);
    peer->status = (int)status;
    (void)snprintf(peer->text, sizeof peer->text, "%.*s", (int)text.size,
                   text.size ? (const char *)text.data : "");
}

static struct peer *call(unsigned host, const char *path)
{
    struct peer *peer = the.peers[the.peer_count++] = mem_xzalloc(sizeof *peer);
    struct rpc_host service = host_service_rpc(the.service);
    struct member_key id = id_of(host);
    peer->server = rpc_new(&service, "test", time_ns(NULL) / NS_PER_MS);
    rpc_set_certificate(peer->server, bytes_of(id.bytes, sizeof id.bytes));
    peer->client = rpc_client_new("test");
    peer->ask = (struct rpc_ask){.message = on_message, .ended = on_ended};
    peer->status = RUNS;
    rpc_client_call(peer->client, &peer->ask, path);
    return peer;
}

static void send_request(struct peer *peer, const struct host_request *request)
{
    struct buf message = {0};
    host_request_encode(request, &message);
    rpc_client_send(peer->client, &peer->ask, buf_bytes(&message), false);
    buf_release(&message);
}

static struct host_request hello(uint8_t secret)
{
    return (struct host_request){
        .has_hello = true,
        .hello = {.version = FEED_VERSION, .secret = {secret}, .machine = {1}, .name = "web"}};
}

static struct peer *begin(unsigned host, struct host_request request)
{
    struct peer *peer = call(host, HOST_CALL_PATH);
    send_request(peer, &request);
    return peer;
}

static struct peer *join(unsigned host, struct host_request request)
{
    struct peer *peer = begin(host, request);
    settle();
    return peer;
}

static bool has(const struct peer *peer, const char *text)
{
    return memmem(peer->received.data, peer->received.size, text, strlen(text)) != NULL;
}

static void assert_refused(const struct peer *peer, const char *text)
{
    assert_int_equal(peer->status, GRPC_PERMISSION_DENIED);
    assert_non_null(strstr(peer->text, text));
    assert_false(has(peer, "inside"));
}

/* ---- tests ---- */

static void hosts_enrol_at_once_up_to_the_uses(void **state)
{
    (void)state;
    (void)invite(1, "web", 150, 1);
    for (unsigned i = 0; i < 200; i++)
        (void)begin(i, hello(1));
    settle();
    assert_int_equal(the.connected, 150);
    for (unsigned i = 0; i < 200; i++) {
        assert_int_equal(has(the.peers[i], "inside"), is_enrolled(i));
        if (!is_enrolled(i))
            assert_refused(the.peers[i], "used up");
    }
}

static void a_repeated_enrolment_spends_no_use(void **state)
{
    (void)state;
    (void)invite(1, "web", 2, 1);
    the.direct.lose_answers = ERR_TIMEOUT;
    assert_int_equal(join(1, hello(1))->status, GRPC_UNAVAILABLE);
    the.direct.lose_answers = ERR_OK;
    uint64_t writes = the.direct.writes;
    struct peer *first = join(1, hello(1));
    assert_true(has(join(1, hello(1)), "inside"));
    assert_int_equal(first->status, GRPC_ABORTED);
    assert_int_equal(the.direct.writes, writes);
    assert_true(has(join(2, hello(1)), "inside"));
    assert_refused(join(3, hello(1)), "used up");
}

static void hosts_withdraw_at_once_and_each_refunds_one_use(void **state)
{
    struct host_request withdrawal = hello(0), clone = hello(0);
    (void)state;
    withdrawal.hello.withdraws = clone.hello.withdraws = true;
    clone.hello.machine[0] = 2;
    uint64_t invitation = invite(1, "web", 42, 1);
    for (unsigned i = 0; i < 42; i++)
        (void)begin(i, hello(1));
    settle();
    revoke_host(40, invitation);
    assert_refused(join(41, clone), "another machine");
    for (int repetition = 0; repetition < 2; repetition++) {
        for (unsigned i = 0; i <= 40; i++)
            (void)begin(i, withdrawal);
        settle();
        for (unsigned i = 0; i <= 40; i++) {
            const struct peer *peer = the.peers[the.peer_count - 1 - i];
            assert_true(peer->status == GRPC_OK && !has(peer, "inside") && !is_enrolled(i));
        }
    }
    assert_true(is_enrolled(41));
    assert_refused(join(40, hello(1)), "revoked");
    for (unsigned i = 100; i < 150; i++)
        (void)begin(i, hello(1));
    settle();
    assert_int_equal(the.connected, 40);

    char key[FLEET_RECORD_KEY_SIZE];
    struct buf value = {0};
    (void)fleet_refunds_key(invitation, key);
    assert_true(kv_direct_value(&the.direct, key, &value));
    pass(40 * FLEET_DAY_NS);
    pass(FLEET_DAY_NS);
    assert_false(kv_direct_value(&the.direct, key, &value));
    buf_release(&value);
}

static void request_retry(struct fleet_retry retry)
{
    struct buf value = {0};
    fleet_retry_encode(&retry, &value);
    put(BYTES_LITERAL(FLEET_RETRY_KEY), &value);
    settle();
}

static void a_retry_reaches_the_selected_hosts_once(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    (void)invite(2, "db", 9, 1);
    struct peer *first = join(1, hello(1)), *second = join(2, hello(1)), *db = join(3, hello(2));
    request_retry((struct fleet_retry){.host = id_of(1)});
    assert_true(first->retry && !second->retry && !db->retry);
    request_retry((struct fleet_retry){.group = "web"});
    assert_true(first->retry == second->retry && !db->retry);
    request_retry((struct fleet_retry){0});
    assert_true(db->retry && db->retry == first->retry);
    assert_int_equal(join(4, hello(1))->retry, 0);
}

static void only_a_valid_invitation_enrols(void **state)
{
    struct host_request clone = hello(1);
    (void)state;
    (void)invite(1, "web", 9, 1);
    assert_refused(join(1, hello(2)), "unknown");
    assert_string_equal(join(1, hello(1))->group, "web");
    clone.hello.machine[0] = 2;
    assert_refused(join(1, clone), "another machine");
    pass(2 * FLEET_DAY_NS);
    assert_refused(join(2, hello(1)), "expired");
    assert_string_equal(join(1, hello(1))->group, "web");
    (void)invite(3, "canary", 1, 1);
    assert_string_equal(join(1, hello(3))->group, "canary");
}

static void a_revoked_host_gets_no_later_change(void **state)
{
    (void)state;
    uint64_t invitation = invite(1, "web", 9, 1);
    struct peer *revoked = join(1, hello(1)), *other = join(2, hello(1));
    kv_watch_pause(&the.direct.kv, the.records);
    revoke_host(1, invitation);
    (void)kv_direct_other_put(&the.direct, "/app/file", "later");
    settle();
    kv_watch_resume(&the.direct.kv, the.records);
    settle();
    assert_true(has(other, "later"));
    assert_false(has(revoked, "later"));
    assert_int_equal(revoked->status, GRPC_PERMISSION_DENIED);
    assert_refused(join(1, hello(1)), "revoked");
    (void)invite(2, "web", 1, 1);
    assert_true(has(join(1, hello(2)), "later"));
}

static void a_revocation_at_any_step_of_the_admission_counts(void **state)
{
    (void)state;
    uint64_t invitation = invite(1, "web", 99, 1);
    for (unsigned steps = 0; steps < 12; steps++) {
        (void)join(steps, hello(1));
        the.elapsed_ns += steps % 2 ? 120 * NS_PER_S : 0;
        struct host_request renamed = hello(1);
        renamed.hello.name[0] = 'W';
        struct peer *peer = begin(steps, renamed);
        carry(peer);
        for (unsigned i = 0; i < steps / 2; i++) {
            (void)host_service_turn(the.service);
            (void)kv_direct_turn(&the.direct);
        }
        revoke_host(steps, invitation);
        settle();
        assert_int_not_equal(peer->status, RUNS);
        assert_false(is_enrolled(steps));
    }
}

static void a_member_without_quorum_admits_nobody(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    (void)join(1, hello(1));
    the.direct.has_no_leader = true;
    struct peer *peer = join(1, hello(1));
    assert_int_equal(peer->status, GRPC_UNAVAILABLE);
    assert_false(has(peer, "inside"));
}

static void bad_requests_end_the_call(void **state)
{
    struct host_request newer = hello(1), unnamed = hello(1);
    (void)state;
    (void)invite(1, "web", 9, 1);
    newer.hello.version++;
    unnamed.hello.name[1] = '\033';
    assert_int_equal(join(1, newer)->status, GRPC_FAILED_PRECONDITION);
    assert_int_equal(join(1, unnamed)->status, GRPC_INVALID_ARGUMENT);
    assert_int_equal(join(1, (struct host_request){.barrier = 1})->status, GRPC_INVALID_ARGUMENT);
    struct peer *twice = join(1, hello(1)), *silent = call(2, HOST_CALL_PATH);
    struct peer *etcd = call(3, "/etcdserverpb.KV/Range");
    newer.hello.version--;
    send_request(twice, &newer);
    settle();
    pass(11 * NS_PER_S);
    assert_int_equal(twice->status, GRPC_INVALID_ARGUMENT);
    assert_int_equal(silent->status, GRPC_DEADLINE_EXCEEDED);
    assert_int_equal(etcd->status, GRPC_UNIMPLEMENTED);
}

static void a_connection_without_a_stream_is_closed(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    struct peer *idle = call(1, "/unknown"), *fed = join(2, hello(1));
    int64_t later_ms = time_ns(NULL) / NS_PER_MS + 60000;
    assert_false(rpc_is_over(idle->server));
    (void)rpc_tick(idle->server, later_ms);
    (void)rpc_tick(fed->server, later_ms);
    assert_true(rpc_is_over(idle->server));
    assert_false(rpc_is_over(fed->server));
}

static void a_host_that_hangs_is_disconnected(void **state)
{
    struct host_request promise = hello(1);
    (void)state;
    (void)invite(1, "web", 9, 1);
    promise.hello.sends_keepalives = true;
    struct peer *old = join(1, hello(1)), *alive = join(2, promise), *hung = join(3, promise);
    pass((int64_t)2 * HOST_SILENCE_MAX_MS * NS_PER_MS); /* the member was frozen */
    assert_int_equal(hung->status, RUNS);
    for (int ms = 0; ms <= HOST_SILENCE_MAX_MS; ms += HOST_KEEPALIVE_MS) {
        if (ms % HOST_REQUEST_KEEPALIVE_MS == 0)
            send_request(alive, &(struct host_request){0});
        pass((int64_t)HOST_KEEPALIVE_MS * NS_PER_MS);
    }
    assert_int_equal(hung->status, GRPC_DEADLINE_EXCEEDED);
    assert_int_equal(alive->status, RUNS);
    assert_int_equal(old->status, RUNS);
}

static void only_an_admitted_peer_may_send_much(void **state)
{
    static const uint8_t large[RPC_UNAUTHENTICATED_MEMORY_MAX];
    (void)state;
    (void)invite(1, "web", 9, 1);
    struct peer *unknown = call(1, HOST_CALL_PATH), *admitted = join(2, hello(1));
    assert_false(rpc_is_authenticated(join(3, hello(2))->server));
    rpc_client_send(unknown->client, &unknown->ask, bytes_of(large, sizeof large), false);
    rpc_client_send(admitted->client, &admitted->ask, bytes_of(large, sizeof large), false);
    settle();
    assert_int_equal(unknown->status, GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(admitted->status, GRPC_INVALID_ARGUMENT); /* it was read */

    struct rpc_host service = host_service_rpc(the.service);
    struct rpc *http = rpc_new(&service, "test", 0);
    assert_ok(rpc_receive(http, BYTES_LITERAL("POST / HTTP/1.1\r\nContent-Length: 999999\r\n\r\n"),
                          0, NULL));
    assert_err(rpc_receive(http, bytes_of(large, sizeof large), 0, NULL), TOO_BIG);
    rpc_free(http);
}

/* tear_down looks for the bytes. */
static void no_position_reaches_outside_the_prefix(void **state)
{
    static const kv_rev revisions[] = {0, 1, 2, 3, 4, 5, 1000, -1, KV_PIN_BASE + 2, INT64_MAX};
    struct kv_status status;
    (void)state;
    (void)invite(1, "web", 9, 1);
    kv_status_get(&the.direct.kv, &status);
    for (size_t i = 0; i < 2 * ARRAY_COUNT(revisions); i++) {
        struct host_request request = hello(1);
        request.hello.position = (struct feed_position){.cluster_id = i % 2 * status.cluster_id,
                                                        .point.revision = revisions[i / 2]};
        assert_false(has(join(1, request), KV_FLEET_PREFIX));
    }
    assert_true(has(the.peers[0], "inside"));
}

static void a_flooding_or_stalled_host_delays_nobody(void **state)
{
    (void)state;
    (void)invite(1, "web", 9, 1);
    struct peer *flooding = join(1, hello(1)), *stalled = join(2, hello(1));
    struct peer *good = join(3, hello(1));
    char *large = mem_xzalloc(100 * KIB);
    stalled->is_stalled = true;
    for (uint64_t i = 1; i <= 5000; i++)
        send_request(flooding, &(struct host_request){.barrier = i});
    for (int i = 0; i < 20; i++) {
        memset(large, 'a' + i, 100 * KIB - 1);
        (void)kv_direct_other_put(&the.direct, "/app/large", large);
        settle();
    }
    (void)kv_direct_other_put(&the.direct, "/app/file", "last");
    settle();
    assert_int_equal(flooding->status, GRPC_RESOURCE_EXHAUSTED);
    assert_true(has(good, "last"));
    size_t before = stalled->received.size;
    stalled->is_stalled = false;
    carry(stalled);
    assert_in_range(stalled->received.size - before, 1, 300 * KIB);
    settle();
    settle();
    assert_true(has(stalled, "last"));
    free(large);
}

static void adopt(uint64_t cluster_id)
{
    struct buf value = {0};
    fleet_adoption_encode(&(struct fleet_adoption){cluster_id, time_ns(NULL)}, &value);
    put(BYTES_LITERAL(FLEET_ADOPTION_KEY), &value);
    settle();
}

static void a_host_of_another_cluster_reports_and_waits(void **state)
{
    struct host_request request = hello(1);
    struct kv_status status;
    (void)state;
    (void)invite(1, "web", 9, 1);
    kv_status_get(&the.direct.kv, &status);
    request.hello.position =
        (struct feed_position){.cluster_id = status.cluster_id + 1, .point.revision = 2};
    struct peer *peer = join(1, request);
    send_request(peer, &(struct host_request){.has_report = true, .report.revision = 2});
    adopt(status.cluster_id + 1);
    assert_true(peer->is_waiting && peer->status == RUNS && !has(peer, "inside"));
    assert_int_equal(the.reported, 2);
    adopt(status.cluster_id);
    assert_int_equal(peer->status, GRPC_UNAVAILABLE);
    assert_true(has(join(1, request), "inside"));
}

static void a_copy_is_chosen_only_without_the_original(void **state)
{
    (void)state;
    struct cluster_choice choice = {0};
    size_t copy = 0, other = 1;
    assert_false(cluster_choice_note(&choice, CLUSTER_DECLINED, 2, &copy));
    assert_false(cluster_choice_note(&choice, CLUSTER_REACHED, 2, &other)); /* without a quorum */
    assert_false(cluster_choice_note(&choice, CLUSTER_DECLINED, 2, &copy));
    assert_true(cluster_choice_note(&choice, CLUSTER_UNREACHED, 2, &other));
    assert_int_equal(other, copy);
    choice.is_final = true;
    assert_false(cluster_choice_note(&choice, CLUSTER_DECLINED, 1, &copy));
    assert_int_equal(cluster_choice_rank_max(&choice), cluster_rank(5, 5 + RESTORE_REVISION_GAP));
}

static void an_adoption_before_the_backup_is_passed_on(void **state)
{
    struct host_request request = hello(1);
    struct kv_status status;
    (void)state;
    (void)invite(1, "web", 9, 2);
    kv_status_get(&the.direct.kv, &status);
    adopt(status.cluster_id + 1);
    kv_time known = join(1, request)->adopted;
    assert_true(known > 0);

    request.hello.position = (struct feed_position){
        .cluster_id = status.cluster_id + 1, .point.revision = 2, .adopted = known};
    assert_true(has(join(1, request), "was restored"));
    request.hello.position.adopted++;
    assert_true(has(join(1, request), "has adopted a later state"));
}

static void absent_hosts_expire(void **state)
{
    (void)state;
    (void)invite(1, "web", 999, 400);
    for (unsigned i = 0; i < 100; i++)
        (void)begin(i, hello(1));
    settle();
    for (unsigned i = 1; i < 100; i++)
        rpc_client_cancel(the.peers[i]->client, &the.peers[i]->ask);
    settle();
    pass(29 * FLEET_DAY_NS);
    uint64_t writes = the.direct.writes;
    pass(EXPIRY_INTERVAL_MS * NS_PER_MS);
    assert_int_equal(the.direct.writes, writes);
    pass(100 * FLEET_DAY_NS);
    assert_true(is_enrolled(99));
    pass(EXPIRY_INTERVAL_MS * NS_PER_MS);
    for (unsigned i = 0; i < 100; i++)
        assert_int_equal(is_enrolled(i), i == 0);
    assert_true(has(join(99, hello(1)), "inside"));
}

static void expired_credentials_go_with_their_receipts(void **state)
{
    static const char *const prefixes[] = {PUBLISHER_PREFIX, PUBLISHER_RECEIPTS_PREFIX};
    enum { COUNT = 70 };
    char key[PUBLISHER_KEY_SIZE];
    struct buf value = {0};
    (void)state;
    for (unsigned i = 0; i < 2 * COUNT; i++) {
        struct publisher record = {.hash = {(uint8_t)(i / 2)},
                                   .name = "ci",
                                   .prefix = BYTES_LITERAL("/app/"),
                                   .expires = i / 2 ? time_ns(NULL) : 0};
        publisher_encode(&record, &value);
        put(publisher_key(prefixes[i % 2], publisher_id(record.hash), key), &value);
    }
    pass(31 * FLEET_DAY_NS);
    pass(EXPIRY_INTERVAL_MS * NS_PER_MS);
    for (unsigned i = 0; i < 2 * COUNT; i++) {
        (void)publisher_key(prefixes[i % 2], (uint64_t)(i / 2) << 56, key);
        assert_int_equal(kv_direct_value(&the.direct, key, &value), i / 2 == 0);
    }
    buf_release(&value);
}

static void a_damaged_invitation_is_refused(void **state)
{
    struct host_invitation invitation = {.group = "web", .secret = {7}}, parsed;
    struct buf text = {0};
    (void)state;
    fleet_directory_set_keys(&invitation.directory, &(struct fleet_key){.has_next = true});
    assert_true(fleet_directory_add(&invitation.directory, BYTES_LITERAL("a.example:1,[::1]:2")));
    buf_append(&text, BYTES_LITERAL("content: \""));
    host_invitation_format(&invitation, &text);
    for (size_t size = 0; size < text.size; size++)
        assert_err(host_invitation_parse(bytes_of(text.data, size), &parsed, NULL), INVALID);
    buf_append(&text, BYTES_LITERAL("\"\r\n"));
    assert_ok(host_invitation_parse(buf_bytes(&text), &parsed, NULL));
    assert_string_equal(parsed.directory.addresses[1], "[::1]:2");
    assert_int_equal(parsed.directory.key_count, 2);
    assert_int_equal(parsed.secret[0], 7);
    buf_release(&text);
}

static void only_a_displaced_host_that_returns_is_a_clone(void **state)
{
    struct host_request request = hello(1);
    (void)state;
    invite(1, "web", 2, 1);
    request.has_report = true;
    for (int i = 0; i < 3; i++) /* the member has not noticed the end of the earlier streams */
        join(1, request);
    assert_false(the.has_problem);
    request.hello.was_displaced = true;
    join(1, request);
    assert_true(the.has_problem);
    pass(HOST_REFUSED_PAUSE_MAX_MS * NS_PER_MS);
    assert_true(the.has_problem);
    pass(HOST_REFUSED_PAUSE_MAX_MS * NS_PER_MS);
    assert_false(the.has_problem);
    join(2, request); /* nobody else has its key */
    assert_false(the.has_problem);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* ---- ephemeral hosts ---- */

static uint64_t invite_pods(int64_t uses)
{
    kv_direct_set_level(&the.direct, LEVEL_SAFEGUARDS);
    the.invites_ephemeral = true;
    return invite(1, "pods", uses, 1);
}

static struct peer *join_pod(unsigned host, char name)
{
    struct host_request request = hello(1);
    request.hello.name[0] = name;
    return join(host, request);
}

static void leave(struct peer *peer, bool is_clean)
{
    struct buf message = {0};
    assert_int_equal(peer->status, RUNS);
    host_request_encode(&(struct host_request){.has_report = true, .report.has_stopped = is_clean},
                        &message);
    rpc_client_send(peer->client, &peer->ask, buf_bytes(&message), true);
    buf_release(&message);
    settle();
}

static void pass_minutes(int minutes)
{
    for (int i = 0; i < minutes * 6; i++)
        pass(10 * NS_PER_S);
}

static void an_absent_pod_returns_its_use(void **state)
{
    (void)state;
    (void)invite(2, "web", 1, 1);
    leave(join(9, hello(2)), true);
    uint64_t invitation = invite_pods(3);
    leave(join_pod(1, 'a'), false);
    (void)join_pod(2, 'b');
    (void)join_pod(3, 'c');
    revoke_host(3, invitation);
    pass_minutes(9);
    assert_refused(join_pod(4, 'd'), "used up");
    pass_minutes(2);
    assert_true(!is_enrolled(1) && is_enrolled(2) && is_enrolled(9));
    assert_refused(join_pod(3, 'c'), "revoked");
    assert_true(has(join_pod(1, 'a'), "inside"));
    assert_refused(join_pod(4, 'd'), "used up");
}

static void unknown_time_is_no_absence(void **state)
{
    (void)state;
    (void)invite_pods(2);
    leave(join_pod(1, 'a'), false);
    leave(join_pod(2, 'b'), true);
    pass_minutes(1);
    the.wall_offset_ns = FLEET_DAY_NS;
    pass_minutes(6);
    pass(EPHEMERAL_ABSENCE_MS * NS_PER_MS); /* the member was frozen */
    pass_minutes(6);
    the.direct.status.has_quorum = false;
    pass_minutes(1);
    the.direct.status.has_quorum = true;
    pass_minutes(6);
    the.other_started_ms = time_ns(NULL) / NS_PER_MS;
    pass_minutes(9);
    assert_true(is_enrolled(1) && is_enrolled(2));
    the.is_other_silent = true;
    pass_minutes(11);
    assert_false(is_enrolled(2));
    the.is_other_silent = false;
    pass_minutes(9);
    assert_true(is_enrolled(1));
    pass_minutes(2);
    assert_false(is_enrolled(1));
}

static void a_lost_pod_stays_and_its_successor_enrols(void **state)
{
    struct member_key id = id_of(1);
    struct rollout_record record = {
        .policy = {.steps = {{ROLLOUT_STEP_PERCENT, 100, ""}}, .step_count = 1},
        .confirmed = 1,
        .losses.count = 1};
    struct buf value = {0};
    (void)state;
    record.losses.attempts[0] = (struct rollout_loss){
        .target = 2, .hosts = {{rollout_host_number(bytes_of(&id, sizeof id))}, 1}};
    rollout_record_encode(&record, &value);
    put(BYTES_LITERAL(ROLLOUT_RECORD_PREFIX "/app/"), &value);
    (void)invite_pods(1);
    struct peer *first = join_pod(1, 'a');
    assert_non_null(strstr(join_pod(2, 'a')->text, "is connected"));
    leave(first, false);
    assert_true(has(join_pod(2, 'a'), "inside"));
    pass_minutes(12);
    assert_true(is_enrolled(1));
    (void)kv_direct_other_delete(&the.direct, ROLLOUT_RECORD_PREFIX "/app/");
    pass_minutes(1);
    assert_false(is_enrolled(1));
    assert_refused(join_pod(3, 'b'), "used up");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(hosts_enrol_at_once_up_to_the_uses),
        TEST(a_repeated_enrolment_spends_no_use),
        TEST(hosts_withdraw_at_once_and_each_refunds_one_use),
        TEST(a_retry_reaches_the_selected_hosts_once),
        TEST(only_a_valid_invitation_enrols),
        TEST(a_revoked_host_gets_no_later_change),
        TEST(a_revocation_at_any_step_of_the_admission_counts),
        TEST(a_member_without_quorum_admits_nobody),
        TEST(bad_requests_end_the_call),
        TEST(a_connection_without_a_stream_is_closed),
        TEST(a_host_that_hangs_is_disconnected),
        TEST(only_an_admitted_peer_may_send_much),
        TEST(no_position_reaches_outside_the_prefix),
        TEST(a_flooding_or_stalled_host_delays_nobody),
        TEST(a_host_of_another_cluster_reports_and_waits),
        TEST(only_a_displaced_host_that_returns_is_a_clone),
        TEST(a_copy_is_chosen_only_without_the_original),
        TEST(an_adoption_before_the_backup_is_passed_on),
        TEST(absent_hosts_expire),
        TEST(an_absent_pod_returns_its_use),
        TEST(unknown_time_is_no_absence),
        TEST(a_lost_pod_stays_and_its_successor_enrols),
        TEST(expired_credentials_go_with_their_receipts),
        cmocka_unit_test(a_damaged_invitation_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
