#include "cluster/command/keys/load.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/kv_fields.h"
#include "cluster/client/patience.h"
#include "cluster/platform/clock.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/base/wire.h"

#define LEASE_GRANT_TTL 1 /* field of LeaseGrantRequest */
#define LEASE_TTL_S 60
#define RANDOM_POOL_SIZE (1 * MIB) /* random values are taken from anywhere in it */
/* A prime above any number of keys, so that its multiples reach each key once, in a scattered
 * order. */
#define FILL_STRIDE 2654435761

struct load;

struct connection {
    struct channel *channel;
    struct rpc_client *client;
};

/* One client: the next request follows the answer. */
struct worker {
    struct rpc_ask ask;
    struct load *load;
    struct connection *connection;
    int64_t started_ns;
    struct buf next_key; /* of LIST: where the next page begins; empty: a new list */
    uint64_t revision;   /* of that list */
};

struct load {
    const struct load_options *options;
    struct load_result *result;
    struct connection *connections;
    struct worker *workers;
    struct pollfd *polls;
    struct buf request, value;
    struct buf bytes; /* on their way from or to a server */
    struct rand rand;
    long started, ready; /* ready: the watchers that were created, or have received the last put */
    int64_t began_ns;
    long idle; /* the number of workers in waiting, which the rate holds back */
    struct worker **waiting;
    struct worker writer; /* for WATCH: makes the puts that the watchers receive */
    bool is_over;
};

static int64_t now_ns(void)
{
    return clock_monotonic_ns(clock_system());
}

/* ---- requests ---- */

static const char *const paths[] = {
    [LOAD_PUT] = "/etcdserverpb.KV/Put",        [LOAD_GET] = "/etcdserverpb.KV/Range",
    [LOAD_RANGE] = "/etcdserverpb.KV/Range",    [LOAD_TXN] = "/etcdserverpb.KV/Txn",
    [LOAD_WATCH] = "/etcdserverpb.Watch/Watch", [LOAD_LEASE] = "/etcdserverpb.Lease/LeaseGrant",
    [LOAD_FILL] = "/etcdserverpb.KV/Put",       [LOAD_LIST] = "/etcdserverpb.KV/Range",
    [LOAD_COUNT] = "/etcdserverpb.KV/Range",
};

/* Keys are in the order of their numbers. */
static struct bytes key_of(const struct load *load, long number, char room[256])
{
    const struct load_options *options = load->options;
    int size = options->namespaces
                   ? snprintf(room, 256, "%steam-%08ld/web-%08ld-%05x", options->prefix,
                              (long)((int64_t)number * options->namespaces / options->keys), number,
                              (unsigned)(hash_u64((uint64_t)number) & 0xfffff))
                   : snprintf(room, 256, "%s%08ld", options->prefix, number);
    return bytes_of(room, (size_t)size);
}

static long draw(struct load *load, long bound)
{
    return (long)rand_below(&load->rand, (uint64_t)bound);
}

static void make_put(struct load *load, struct buf *to)
{
    const struct load_options *options = load->options;
    char room[256];
    long number = options->kind == LOAD_FILL
                      ? (long)((int64_t)load->started * FILL_STRIDE % options->keys)
                      : draw(load, options->keys);
    long offset = options->is_random ? draw(load, RANDOM_POOL_SIZE) : 0;
    wire_put_bytes(to, PUT_KEY, key_of(load, number, room));
    wire_put_bytes(to, PUT_VALUE, bytes_of(load->value.data + offset, (size_t)options->value_size));
}

/* A random range leaves out up to a hundredth of the keys at each end, and its end has a random
 * suffix. */
static void make_range(struct worker *worker, struct buf *to)
{
    struct load *load = worker->load;
    const struct load_options *options = load->options;
    char room[256];
    long margin = options->is_random ? options->keys / 100 + 1 : 1;
    wire_put_bytes(to, RANGE_KEY,
                   worker->next_key.size ? buf_bytes(&worker->next_key)
                                         : key_of(load, draw(load, margin), room));
    size_t size = key_of(load, options->keys - draw(load, margin), room).size;
    if (options->is_random)
        size += (size_t)snprintf(room + size, 256 - size, "%08" PRIx32, rand_u32(&load->rand));
    wire_put_bytes(to, RANGE_END, bytes_of(room, size));
    if (options->limit)
        wire_put_u64(to, RANGE_LIMIT, (uint64_t)options->limit);
    if (worker->next_key.size)
        wire_put_u64(to, RANGE_REVISION, worker->revision);
    else
        worker->revision = 0;
    if (options->kind == LOAD_COUNT)
        wire_put_u64(to, RANGE_COUNT_ONLY, 1);
    buf_clear(&worker->next_key);
}

/* A transaction with one put, as Kubernetes sends it, but without its comparison. */
static void make_txn(struct load *load, struct buf *to)
{
    struct buf put = {0}, op = {0};
    make_put(load, &put);
    wire_put_bytes(&op, OPERATION_PUT, buf_bytes(&put));
    wire_put_bytes(to, TXN_SUCCESS, buf_bytes(&op));
    buf_release(&put);
    buf_release(&op);
}

static void make_watch(struct load *load, struct buf *to)
{
    struct buf create = {0};
    char room[256];
    wire_put_bytes(&create, WATCH_CREATE_KEY, key_of(load, 0, room));
    wire_put_bytes(to, WATCH_REQUEST_CREATE, buf_bytes(&create));
    buf_release(&create);
}

static void make_request(struct worker *worker, enum load_kind kind)
{
    struct load *load = worker->load;
    char room[256];
    struct buf *to = &load->request;
    buf_clear(to);
    switch (kind) {
    case LOAD_PUT:
    case LOAD_FILL:
        make_put(load, to);
        break;
    case LOAD_TXN:
        make_txn(load, to);
        break;
    case LOAD_GET:
        wire_put_bytes(to, RANGE_KEY, key_of(load, draw(load, load->options->keys), room));
        break;
    case LOAD_RANGE:
    case LOAD_LIST:
    case LOAD_COUNT:
        make_range(worker, to);
        break;
    case LOAD_WATCH:
        make_watch(load, to);
        break;
    case LOAD_LEASE:
        wire_put_u64(to, LEASE_GRANT_TTL, LEASE_TTL_S);
        break;
    }
}

/* ---- clients ---- */

static void worker_start(struct worker *worker, enum load_kind kind)
{
    struct load *load = worker->load;
    make_request(worker, kind);
    worker->started_ns = now_ns();
    rpc_client_call(worker->connection->client, &worker->ask, paths[kind]);
    rpc_client_send(worker->connection->client, &worker->ask, buf_bytes(&load->request),
                    kind != LOAD_WATCH);
}

/* When the next request is due by the rate. */
static int64_t due_ns(const struct load *load)
{
    return load->options->rate ? load->began_ns + load->started * NS_PER_S / load->options->rate
                               : 0;
}

static void worker_next(struct worker *worker)
{
    struct load *load = worker->load;
    if (load->started >= load->options->total || load->is_over)
        return;
    if (due_ns(load) > now_ns()) {
        load->waiting[load->idle++] = worker;
        return;
    }
    load->started++;
    worker_start(worker, load->options->kind);
}

static void note(struct load *load, int64_t started_ns)
{
    int64_t took = (now_ns() - started_ns) / 1000;
    if (load->result->count < load->options->total)
        load->result->latencies_us[load->result->count++] =
            took < UINT32_MAX ? (uint32_t)took : UINT32_MAX;
}

static void note_failure(struct load *load, enum grpc_status status, struct bytes text)
{
    if (load->result->failed++ == 0)
        snprintf(load->result->first_failure, sizeof(load->result->first_failure),
                 "status %d: %.*s", (int)status, (int)text.size, (const char *)text.data);
}

/* Returns the last field of that number in message; a zeroed one if there is none. */
static struct wire_field last_field(struct bytes message, uint32_t number)
{
    struct cursor cursor = cursor_of(message);
    struct wire_field field, last = {0};
    while (wire_next(&cursor, &field))
        if (field.number == number)
            last = field;
    return last;
}

static void on_page(struct rpc_ask *ask, struct bytes message)
{
    struct worker *worker = container_of(ask, struct worker, ask);
    if (!worker->revision) {
        struct bytes header = last_field(message, RESPONSE_HEADER).bytes;
        worker->revision = last_field(header, HEADER_REVISION).value;
    }
    if (last_field(message, RANGE_RESPONSE_MORE).value) {
        struct bytes item = last_field(message, RANGE_RESPONSE_KVS).bytes;
        buf_assign(&worker->next_key, last_field(item, KEY_VALUE_KEY).bytes);
        buf_append_u8(&worker->next_key, 0);
    }
}

static void on_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    struct worker *worker = container_of(ask, struct worker, ask);
    struct load *load = worker->load;
    if (load->is_over)
        return;
    if (status == GRPC_OK)
        note(load, worker->started_ns);
    else
        note_failure(load, status, text);
    if (status == GRPC_UNAVAILABLE && !worker->connection->client)
        return;
    worker_next(worker);
}

/* ---- watchers: each event counts from the put that made it ---- */

/* Sends the next put, once all watchers are ready. Each put gives one event for each watcher, so
 * the load ends when those would exceed the total. */
static void write_one(struct load *load)
{
    if (load->result->count + load->options->clients > load->options->total) {
        load->is_over = true;
        return;
    }
    load->ready = 0;
    worker_start(&load->writer, LOAD_PUT);
}

static void on_written(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    struct load *load = container_of(ask, struct worker, ask)->load;
    if (status != GRPC_OK && !load->is_over) {
        note_failure(load, status, text);
        load->is_over = true;
    }
}

static void on_watched(struct rpc_ask *ask, struct bytes message)
{
    struct load *load = container_of(ask, struct worker, ask)->load;
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    bool counts = false, is_event = false;
    while (wire_next(&cursor, &field)) {
        counts |= field.number == WATCH_RESPONSE_CREATED || field.number == WATCH_RESPONSE_EVENTS;
        is_event |= field.number == WATCH_RESPONSE_EVENTS;
    }
    if (is_event)
        note(load, load->writer.started_ns);
    load->ready += counts;
    if (load->ready == load->options->clients)
        write_one(load);
}

static void workers_start(struct load *load)
{
    const struct load_options *options = load->options;
    bool watches = options->kind == LOAD_WATCH;
    for (long i = 0; i < options->clients; i++) {
        struct worker *worker = &load->workers[i];
        *worker =
            (struct worker){.ask = {.message = watches ? on_watched : NULL, .ended = on_ended},
                            .load = load,
                            .connection = &load->connections[i % options->connections]};
        if (options->kind == LOAD_LIST)
            worker->ask.message = on_page;
        if (watches)
            worker_start(worker, LOAD_WATCH);
        else
            worker_next(worker);
    }
    load->writer = (struct worker){
        .ask = {.ended = on_written}, .load = load, .connection = &load->connections[0]};
}

/* ---- connections ---- */

/* Writes the endpoint of that number to ret; behind the last one comes the first. */
static void endpoint_at(const char *endpoints, long number, char ret[256])
{
    const char *place = endpoints;
    for (; number > 0; number--) {
        const char *comma = strchr(place, ',');
        place = comma && comma[1] ? comma + 1 : endpoints;
    }
    snprintf(ret, 256, "%.*s", (int)strcspn(place, ","), place);
}

static enum err_code connections_open(struct load *load, struct err *err)
{
    char endpoint[256];
    for (long i = 0; i < load->options->connections; i++) {
        struct connection *connection = &load->connections[i];
        endpoint_at(load->options->endpoints, i, endpoint);
        enum err_code code =
            channel_open(&connection->channel, endpoint, &load->options->server, err);
        if (code != ERR_OK)
            return code;
        connection->client = rpc_client_new(endpoint);
        load->polls[i] = (struct pollfd){.fd = channel_fd(connection->channel), .events = POLLIN};
    }
    return ERR_OK;
}

static enum err_code connection_write(struct load *load, long number, struct err *err)
{
    struct connection *connection = &load->connections[number];
    bool is_all = true;
    buf_clear(&load->bytes);
    if (rpc_client_take(connection->client, &load->bytes))
        channel_put(connection->channel, buf_bytes(&load->bytes));
    enum err_code code = channel_send(connection->channel, &is_all, err);
    load->polls[number].events = is_all ? POLLIN : POLLIN | POLLOUT;
    return code;
}

static enum err_code connection_read(struct load *load, long number, struct err *err)
{
    buf_clear(&load->bytes);
    enum err_code code =
        channel_turn(load->connections[number].channel, 0, NULL, &load->bytes, err);
    if (code == ERR_OK && load->bytes.size)
        code = rpc_client_receive(load->connections[number].client, buf_bytes(&load->bytes), err);
    return code;
}

/* ---- the whole ---- */

/* Starts the workers whose time has come. Returns the ms until the next one is due, or -1 if none
 * waits. */
static int start_due(struct load *load)
{
    int64_t now = now_ns(); /* once: a later reading could make the wait negative */
    while (load->idle && due_ns(load) <= now)
        worker_next(load->waiting[--load->idle]);
    return load->idle ? (int)((due_ns(load) - now) / NS_PER_MS) : -1;
}

static bool is_done(const struct load *load)
{
    return load->is_over || load->result->count + load->result->failed >= load->options->total;
}

static enum err_code run(struct load *load, struct err *err)
{
    long count = load->options->connections;
    enum err_code code = ERR_OK;
    int64_t frozen_ms = deadline_after_ms(PATIENCE_DEFAULT_MS);
    while (code == ERR_OK && !is_done(load)) {
        int64_t until_ms = deadline_earlier(deadline_after_ms(start_due(load)), frozen_ms);
        for (long i = 0; i < count && code == ERR_OK; i++)
            code = connection_write(load, i, err);
        if (code == ERR_OK && poll(load->polls, (nfds_t)count, deadline_left_ms(until_ms)) < 0 &&
            errno != EINTR)
            code = err_set_errno(err, errno, "cannot wait for the servers");
        for (long i = 0; i < count && code == ERR_OK; i++)
            if (load->polls[i].revents & (POLLIN | POLLHUP | POLLERR)) {
                code = connection_read(load, i, err);
                frozen_ms = deadline_after_ms(PATIENCE_DEFAULT_MS);
            }
        if (code == ERR_OK && !deadline_left_ms(frozen_ms))
            code = err_set(err, ERR_IO, "no answer from a server in %d s; " FROZEN_ADVICE,
                           PATIENCE_DEFAULT_MS / 1000);
    }
    return code;
}

static int compare_latency(const void *left, const void *right)
{
    uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
    return a < b ? -1 : a > b;
}

static void release(struct load *load)
{
    load->is_over = true;
    for (long i = 0; i < load->options->connections; i++) {
        struct connection *connection = &load->connections[i];
        channel_close(connection->channel);
        rpc_client_free(connection->client);
    }
    for (long i = 0; i < load->options->clients; i++)
        buf_release(&load->workers[i].next_key);
    free(load->connections);
    free(load->workers);
    free(load->waiting);
    free(load->polls);
    buf_release(&load->request);
    buf_release(&load->bytes);
    buf_release(&load->value);
}

static void values_make(struct load *load)
{
    size_t size = (size_t)load->options->value_size;
    if (load->options->is_random)
        while (load->value.size < size + RANDOM_POOL_SIZE)
            buf_append_le64(&load->value, rand_u64(&load->rand));
    else
        for (size_t i = 0; i < size; i++)
            buf_append_u8(&load->value, (uint8_t)('a' + i % 26));
}

enum err_code load_run(const struct load_options *options, struct load_result *ret, struct err *err)
{
    struct load load = {.options = options, .result = ret};
    size_t clients = (size_t)options->clients, connections = (size_t)options->connections;
    *ret = (struct load_result){.latencies_us =
                                    mem_xzalloc((size_t)options->total * sizeof(uint32_t))};
    load.connections = mem_xzalloc(connections * sizeof(*load.connections));
    load.polls = mem_xzalloc(connections * sizeof(*load.polls));
    load.workers = mem_xzalloc(clients * sizeof(*load.workers));
    load.waiting = mem_xzalloc(clients * sizeof(struct worker *));
    rand_init(&load.rand, options->is_random ? rand_system_seed() : 1);
    values_make(&load);
    enum err_code code = connections_open(&load, err);
    load.began_ns = now_ns();
    if (code == ERR_OK) {
        workers_start(&load);
        code = run(&load, err);
    }
    ret->seconds = (double)(now_ns() - load.began_ns) / 1e9;
    release(&load);
    qsort(ret->latencies_us, (size_t)ret->count, sizeof(uint32_t), compare_latency);
    return code;
}
