#include "cluster/mirror/member_link.h"

#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include "cluster/fleet/host_protocol.h"
#include "cluster/net/net_tls.h"
#include "cluster/net/net_uv.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"

#define SILENT_TICKS_MAX 4 /* of HOST_KEEPALIVE_MS */
#define CONNECT_TICKS 3    /* more after each failed round: members may be slow, not dead */
#define CONNECT_TICKS_MAX 30
#define STABLE_MS 10000 /* a stream that lasts so long ends the back-off */
#define SUSPENSION_MEMORY_MS 600000
#define LINGER_MS 100
#define DOUBLINGS_MAX 16

struct backoff {
    uint64_t first_ms, max_ms;
};

static const struct backoff after_failure = {100, 5000},
                            after_refusal = {1000, HOST_REFUSED_PAUSE_MAX_MS},
                            after_bad_feed = {200, 60000}, after_unusable_feed = {4000, 300000};

/* Lives until its stream is closed. */
struct connection {
    struct member_link *link; /* NULL: abandoned */
    struct net_stream *stream;
    struct rpc_client *client;
    struct rpc_ask ask;
    char address[MEMBER_ADDRESS_SIZE];
    struct err failure; /* found inside a callback of the client */
    unsigned silent_ticks;
    uint64_t welcomed_ms;
    bool is_welcomed, is_paused, is_suspended, is_refused;
    struct host_request pending;
};

struct member_link {
    const struct member_link_events *events;
    void *context;
    struct net *tcp, *net;
    uv_timer_t retry, tick, send;
    struct rand rand;
    struct host_hello hello;
    struct buf invited;               /* the invitation's addresses */
    struct fleet_directory directory; /* the cluster's addresses, then those */
    size_t current_count;             /* of the first kind */
    char group[FLEET_NAME_SIZE];

    struct connection *connection;
    size_t next_address, tried;                  /* in this round */
    unsigned rounds, short_streams, suspensions; /* that have failed in a row */
    uint64_t suspended_ms, sent_ms;
    struct host_report report;
    struct buf encoded_report;
    bool has_report, is_closing;

    unsigned open_parts;
    void (*closed)(void *context);
    void *closed_context;
};

static void on_retry(uv_timer_t *timer);

static void retry_after(struct member_link *link, const struct backoff *backoff, unsigned failures)
{
    uint64_t ms = backoff->first_ms << (failures < DOUBLINGS_MAX ? failures : DOUBLINGS_MAX);
    ms = ms < backoff->max_ms ? ms : backoff->max_ms;
    uv_timer_start(&link->retry, on_retry, ms / 2 + rand_below(&link->rand, ms / 2), 0);
}

static void set_directory(struct member_link *link, const struct fleet_directory *directory)
{
    link->directory = *directory;
    link->current_count = directory->address_count;
    (void)fleet_directory_add(&link->directory, buf_bytes(&link->invited));
}

/* ---- the end of a connection ---- */

static void abandon(struct member_link *link)
{
    struct connection *connection = link->connection;
    uv_timer_stop(&link->tick);
    uv_timer_stop(&link->send);
    link->connection = NULL;
    if (!connection)
        return;
    connection->link = NULL;
    if (connection->stream)
        net_close(link->net, connection->stream);
}

static void attempt_failed(struct member_link *link, const struct err *why, bool is_refused)
{
    bool is_last = is_refused || link->tried >= link->directory.address_count;
    if (is_last) {
        link->tried = 0;
        retry_after(link, is_refused ? &after_refusal : &after_failure, link->rounds++);
    } else {
        uv_timer_start(&link->retry, on_retry, 0, 0);
    }
    link->events->lost(link->context, why, is_last);
}

/* Spreads the hosts over the members. One that has just failed comes later. */
static void choose_address(struct member_link *link, const char *failed)
{
    size_t count = link->current_count;
    link->tried = 0;
    link->next_address = count ? rand_below(&link->rand, count) : 0;
    if (count && strcmp(link->directory.addresses[link->next_address], failed) == 0)
        link->next_address = (link->next_address + 1) % count;
}

static void fail(struct connection *connection, const struct err *why)
{
    struct member_link *link = connection->link;
    abandon(link);
    if (!connection->is_welcomed) {
        attempt_failed(link, why, connection->is_refused);
        return;
    }
    if (uv_now(link->retry.loop) - connection->welcomed_ms >= STABLE_MS)
        link->short_streams = 0;
    choose_address(link, connection->address);
    retry_after(link, connection->is_refused ? &after_refusal : &after_failure,
                link->short_streams++);
    link->events->lost(link->context, why, connection->is_refused);
}

static void note_failure(struct connection *connection, enum err_code code, struct bytes text)
{
    if (connection->failure.code == ERR_OK)
        err_set(&connection->failure, code, "%s: %.*s", connection->address,
                (int)(text.size < ERR_TEXT_SIZE ? text.size : ERR_TEXT_SIZE),
                (const char *)text.data);
}

static void fail_with(struct connection *connection, enum err_code code, const char *text)
{
    note_failure(connection, code, bytes_of_text(text));
    fail(connection, &connection->failure);
}

/* Ticks are counted, so that a host that was itself stopped does not blame the member. */
static void on_tick(uv_timer_t *timer)
{
    struct member_link *link = container_of(timer, struct member_link, tick);
    struct connection *connection = link->connection;
    unsigned limit = link->rounds < CONNECT_TICKS_MAX / CONNECT_TICKS
                         ? CONNECT_TICKS * (link->rounds + 1)
                         : CONNECT_TICKS_MAX;
    connection->silent_ticks += !connection->is_paused;
    if (connection->silent_ticks > (connection->is_welcomed ? SILENT_TICKS_MAX : limit))
        fail_with(connection, ERR_NO_LEADER, "the member does not respond, or has no quorum");
}

/* ---- sending ---- */

static void flush(struct connection *connection)
{
    struct buf bytes = {0};
    bool has_bytes = rpc_client_take(connection->client, &bytes);
    if (has_bytes && net_write(connection->link->net, connection->stream, &bytes) == ERR_BUSY)
        note_failure(connection, ERR_IO, BYTES_LITERAL("the member does not read"));
    buf_release(&bytes);
    if (connection->failure.code != ERR_OK)
        fail(connection, &connection->failure);
}

static void on_send(uv_timer_t *timer)
{
    struct member_link *link = container_of(timer, struct member_link, send);
    struct connection *connection = link->connection;
    struct buf message = {0};
    connection->pending.report = link->report;
    host_request_encode(&connection->pending, &message);
    connection->pending = (struct host_request){0};
    link->sent_ms = uv_now(timer->loop);
    rpc_client_send(connection->client, &connection->ask, buf_bytes(&message), false);
    buf_release(&message);
    flush(connection);
}

/* Returns the request that is sent next, soon, or NULL without a stream. */
static struct host_request *next_request(struct member_link *link)
{
    if (!link->connection || !link->connection->client)
        return NULL;
    bool is_early = uv_now(link->send.loop) - link->sent_ms < HOST_REQUEST_INTERVAL_MS;
    if (!uv_is_active((uv_handle_t *)&link->send))
        uv_timer_start(&link->send, on_send, is_early ? HOST_REQUEST_INTERVAL_MS : 0, 0);
    return &link->connection->pending;
}

/* ---- receiving ---- */

static void take_welcome(struct connection *connection, const struct host_response *response)
{
    struct member_link *link = connection->link;
    struct fleet_directory directory;
    if (response->group[0]) {
        memcpy(link->group, response->group, sizeof link->group);
        link->rounds = 0;
        link->hello.was_displaced = false;
        connection->is_welcomed = true;
        connection->welcomed_ms = uv_now(link->retry.loop);
    }
    if (!fleet_directory_parse(response->directory, &directory))
        return;
    set_directory(link, &directory);
    if (link->events->welcomed)
        link->events->welcomed(link->context, link->group, &directory);
}

static void take_waiting(struct connection *connection, struct bytes text)
{
    char *reason = bytes_to_text(text);
    struct err why;
    err_set(&why, ERR_CONFLICT, "%s", reason);
    free(reason);
    connection->link->events->lost(connection->link->context, &why, false);
}

/* Each event may abandon the connection. */
static void on_message(struct rpc_ask *ask, struct bytes message)
{
    struct connection *connection = container_of(ask, struct connection, ask);
    struct host_response response;
    if (!connection->link || connection->failure.code != ERR_OK)
        return;
    if (!host_response_decode(message, &response)) {
        note_failure(connection, ERR_INVALID, BYTES_LITERAL("malformed response"));
        return;
    }
    if (response.group[0] || response.directory.size)
        take_welcome(connection, &response);
    if (connection->link && response.waiting.size)
        take_waiting(connection, response.waiting);
    if (connection->link && response.feed.size && !connection->is_suspended)
        connection->link->events->feed(connection->link->context, response.feed);
}

static void on_call_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    struct connection *connection = container_of(ask, struct connection, ask);
    connection->is_refused = status == GRPC_PERMISSION_DENIED || status == GRPC_ABORTED;
    if (connection->link && status == GRPC_ABORTED)
        connection->link->hello.was_displaced = true;
    note_failure(connection, connection->is_refused ? ERR_DENIED : ERR_NO_LEADER,
                 text.size ? text : BYTES_LITERAL("the member has ended the stream"));
}

static void on_read(void *context, struct bytes from)
{
    struct connection *connection = context;
    struct err err;
    if (!connection->link)
        return;
    connection->silent_ticks = 0;
    if (rpc_client_receive(connection->client, from, &err) != ERR_OK)
        note_failure(connection, ERR_IO, bytes_of_text(err.text));
    if (connection->link)
        flush(connection);
}

/* ---- connecting ---- */

/* Nothing is sent before the key is checked. */
static void on_connected(void *context)
{
    struct connection *connection = context;
    struct member_link *link = connection->link;
    struct member_key key;
    if (!link)
        return;
    if (!net_peer_key(link->net, connection->stream, &key) ||
        !fleet_directory_has_key(&link->directory, &key)) {
        fail_with(connection, ERR_DENIED,
                  "it does not have the fleet key: this is another port or cluster, or the key was "
                  "replaced and this host needs a new invitation");
        return;
    }
    connection->client = rpc_client_new(connection->address);
    connection->ask = (struct rpc_ask){.message = on_message, .ended = on_call_ended};
    rpc_client_call(connection->client, &connection->ask, HOST_CALL_PATH);
    *next_request(link) = (struct host_request){
        .has_hello = true, .hello = link->hello, .has_report = link->has_report};
    connection->pending.hello.position = link->events->begin(link->context);
}

static void on_closed(void *context, const struct err *why)
{
    struct connection *connection = context;
    connection->stream = NULL;
    if (connection->link)
        fail(connection, why);
    rpc_client_free(connection->client);
    free(connection);
}

static void on_retry(uv_timer_t *timer)
{
    static const struct net_events events = {
        .connected = on_connected, .read = on_read, .closed = on_closed};
    struct member_link *link = container_of(timer, struct member_link, retry);
    struct connection *connection = mem_xzalloc(sizeof *connection);
    struct err why;
    abandon(link);
    link->next_address %= link->directory.address_count;
    memcpy(connection->address, link->directory.addresses[link->next_address++],
           sizeof connection->address);
    link->tried++;
    connection->link = link;
    if (net_connect(link->net, connection->address, &(struct net_handler){&events, connection},
                    &connection->stream, &why) != ERR_OK) {
        free(connection);
        attempt_failed(link, &why, false);
        return;
    }
    link->connection = connection;
    uv_timer_start(&link->tick, on_tick, HOST_KEEPALIVE_MS, HOST_KEEPALIVE_MS);
}

/* ---- the interface ---- */

struct member_link *member_link_new(const struct member_link_options *options)
{
    const struct fleet_directory *invited = &options->invitation->directory;
    struct member_link *link = mem_xzalloc(sizeof *link);
    struct host_hello *hello = &link->hello;
    link->events = options->events;
    link->context = options->context;
    rand_init(&link->rand, rand_system_seed());
    hello->version = FEED_VERSION;
    memcpy(hello->secret, options->invitation->secret, sizeof hello->secret);
    memcpy(hello->machine, options->machine, sizeof hello->machine);
    (void)snprintf(hello->name, sizeof hello->name, "%s", options->name);
    (void)snprintf(hello->mountpoint, sizeof hello->mountpoint, "%s",
                   options->mountpoint ? options->mountpoint : "");
    CHECK(invited->address_count > 0);
    for (size_t i = 0; i < invited->address_count; i++)
        buf_append_format(&link->invited, "%s%s", i ? "," : "", invited->addresses[i]);
    set_directory(link, options->learned ? options->learned : invited);
    choose_address(link, "");

    link->tcp = net_uv_new(options->loop, &(struct net_uv_options){.linger_ms = LINGER_MS});
    struct net_tls_options tls = {.below = link->tcp,
                                  .member = &(struct tls_member){.secret = &options->key}};
    CHECK(net_tls_new(&link->net, &tls, NULL) == ERR_OK);
    CHECK(uv_timer_init(options->loop, &link->retry) == 0);
    CHECK(uv_timer_init(options->loop, &link->tick) == 0);
    CHECK(uv_timer_init(options->loop, &link->send) == 0);
    uv_timer_start(&link->retry, on_retry, 0, 0);
    return link;
}

static void on_part_closed(void *context)
{
    struct member_link *link = context;
    void (*closed)(void *context) = link->closed;
    void *closed_context = link->closed_context;
    if (--link->open_parts > 0)
        return;
    net_tls_free(link->net);
    buf_release(&link->invited);
    buf_release(&link->encoded_report);
    free(link);
    closed(closed_context);
}

static void on_timer_closed(uv_handle_t *handle)
{
    on_part_closed(handle->data);
}

void member_link_close(struct member_link *link, void (*closed)(void *context), void *context)
{
    uv_timer_t *timers[] = {&link->retry, &link->tick, &link->send};
    abandon(link);
    link->is_closing = true;
    link->closed = closed;
    link->closed_context = context;
    link->open_parts = ARRAY_COUNT(timers) + 1;
    for (size_t i = 0; i < ARRAY_COUNT(timers); i++) {
        timers[i]->data = link;
        uv_close((uv_handle_t *)timers[i], on_timer_closed);
    }
    net_uv_close(link->tcp, on_part_closed, link);
}

void member_link_report(struct member_link *link, const struct host_report *report)
{
    struct buf encoded = {0};
    host_report_encode(report, &encoded);
    bool is_new =
        !link->has_report || !bytes_equal(buf_bytes(&encoded), buf_bytes(&link->encoded_report));
    buf_release(&link->encoded_report);
    link->encoded_report = encoded;
    link->report = *report;
    link->has_report = true;
    struct host_request *request = is_new ? next_request(link) : NULL;
    if (request)
        request->has_report = true;
}

void member_link_request_barrier(struct member_link *link, uint64_t barrier)
{
    struct host_request *request = next_request(link);
    if (request)
        request->barrier = barrier;
}

void member_link_pause(struct member_link *link, bool is_paused)
{
    struct connection *connection = link->connection;
    if (!connection || !connection->client || connection->is_paused == is_paused)
        return;
    connection->is_paused = is_paused;
    net_pause(link->net, connection->stream, is_paused);
}

void member_link_suspend(struct member_link *link, enum err_code why)
{
    struct host_request *request = next_request(link);
    uint64_t now_ms = uv_now(link->retry.loop);
    if (!request)
        return;
    request->suspends = link->connection->is_suspended = true;
    member_link_pause(link, false);
    if (now_ms - link->suspended_ms > SUSPENSION_MEMORY_MS)
        link->suspensions = 0;
    link->suspended_ms = now_ms;
    link->tried = 0;
    retry_after(link,
                why == ERR_NO_SPACE || why == ERR_CONFLICT ? &after_unusable_feed : &after_bad_feed,
                link->suspensions++);
}

void member_link_reconnect(struct member_link *link)
{
    if (link->is_closing)
        return;
    abandon(link);
    link->tried = 0;
    link->rounds = link->short_streams = link->suspensions = 0;
    uv_timer_start(&link->retry, on_retry, 0, 0);
}

const char *member_link_address(const struct member_link *link)
{
    return link->connection && link->connection->is_welcomed ? link->connection->address : NULL;
}
