#include "tests/unit/fleet/service_fixture.h"

#include "cluster/fleet/fleet_txn.h"

struct service_fixture the;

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

int64_t time_ns(struct clock *clock)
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

void carry(struct peer *peer)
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

void settle(void)
{
    for (int i = 0; i < TURNS; i++) {
        (void)kv_direct_turn(&the.direct);
        (void)host_service_turn(the.service);
        for (size_t k = 0; k < the.peer_count; k++)
            carry(the.peers[k]);
    }
}

void pass(int64_t ns)
{
    the.elapsed_ns += ns;
    the.direct.clock = time_ns(NULL);
    /* The store's clock is the stamp of its last entry, so it advances only with a write. */
    (void)kv_direct_other_put(&the.direct, "/time", "");
    the.direct.status.clock = the.direct.clock;
    settle();
}

int set_up(void **state)
{
    (void)state;
    memset(&the, 0, sizeof the);
    the.clock = (struct clock){.monotonic_ns = time_ns, .wall_ns = wall_ns};
    report_table_init(&the.table, 1);
    kv_direct_init(&the.direct);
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

int tear_down(void **state)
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

void put(struct bytes key, struct buf *value)
{
    struct fleet_txn txn = {0};
    fleet_txn_put(&txn, key, buf_bytes(value));
    (void)kv_direct_other_txn(&the.direct, &txn.txn);
    fleet_txn_release(&txn);
    buf_release(value);
}

uint64_t invite(uint8_t secret, const char *group, int64_t uses, int64_t days)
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

struct member_key id_of(unsigned host)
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

bool is_enrolled(unsigned host)
{
    struct buf value = {0};
    bool exists = kv_direct_value(&the.direct, key_of(FLEET_HOST_PREFIX, host), &value);
    buf_release(&value);
    return exists;
}

void revoke_host(unsigned host, uint64_t invitation)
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
    peer->response_count++;
    peer->is_quiet |= response.is_quiet;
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

struct peer *call(unsigned host, const char *path)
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

void send_request(struct peer *peer, const struct host_request *request)
{
    struct buf message = {0};
    host_request_encode(request, &message);
    rpc_client_send(peer->client, &peer->ask, buf_bytes(&message), false);
    buf_release(&message);
}

struct host_request hello(uint8_t secret)
{
    return (struct host_request){.has_hello = true,
                                 .hello = {.version = FEED_VERSION,
                                           .secret = {secret},
                                           .machine = {1},
                                           .name = "web",
                                           .accepts_quiet = true},
                                 .report.version = PACKAGE_VERSION};
}

struct peer *begin(unsigned host, struct host_request request)
{
    struct peer *peer = call(host, HOST_CALL_PATH);
    send_request(peer, &request);
    return peer;
}

struct peer *join(unsigned host, struct host_request request)
{
    struct peer *peer = begin(host, request);
    settle();
    return peer;
}

void leave(struct peer *peer, bool is_clean)
{
    struct buf message = {0};
    assert_int_equal(peer->status, RUNS);
    host_request_encode(
        &(struct host_request){.has_report = true,
                               .report = {.version = PACKAGE_VERSION, .has_stopped = is_clean}},
        &message);
    rpc_client_send(peer->client, &peer->ask, buf_bytes(&message), true);
    buf_release(&message);
    settle();
}

bool has(const struct peer *peer, const char *text)
{
    return memmem(peer->received.data, peer->received.size, text, strlen(text)) != NULL;
}

void assert_refused(const struct peer *peer, const char *text)
{
    assert_int_equal(peer->status, GRPC_PERMISSION_DENIED);
    assert_non_null(strstr(peer->text, text));
    assert_false(has(peer, "inside"));
}
