/* concordfs bench: load on a server of etcd's API, ours or etcd's own. */
#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/channel.h"
#include "cluster/client/kv_fields.h"
#include "cluster/client/patience.h"
#include "cluster/client/remote.h"
#include "cluster/command/options.h"
#include "cluster/platform/clock.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/base/units.h"
#include "proto/base/wire.h"

/* ---- the load ---- */

/* Load generator for an etcd API server. Many clients share a number of connections, and each
 * client has one request in flight at a time.
 *
 * Runs in the calling thread without libuv, to keep its own cost small compared to the server's.
 */

enum load_kind {
    LOAD_PUT,
    LOAD_GET,
    LOAD_RANGE,
    LOAD_TXN,
    LOAD_WATCH,
    LOAD_LEASE,
    LOAD_FILL, /* puts each key once before it puts any again */
    LOAD_LIST, /* a range in pages, all at the revision of the first one */
    LOAD_COUNT,
};

#define LOAD_PREFIX_SIZE_MAX 128

struct load_options {
    enum load_kind kind;
    struct channel_options server; /* certificates, and how long to wait for a connection */
    const char *endpoints;         /* "HOST:PORT,..."; connections take them in turn */
    /* total: requests of all clients; of WATCH: events of all watchers */
    long long clients, connections, total;
    long long keys, value_size; /* keys are drawn from so many */
    long long rate;       /* requests a second of all clients; 0: as fast as they are answered */
    const char *prefix;   /* of the keys */
    long long namespaces; /* keys are PREFIX NAMESPACE/NAME; 0: PREFIX NUMBER */
    long long limit;      /* of a range or page; 0: none */
    bool is_random;       /* values are random bytes, and no two ranges are the same */
};

struct load_result {
    uint32_t *latencies_us; /* of each request, in ascending order; freed by the caller */
    long count, failed;
    double seconds;
    char first_failure[256];
};

#define LEASE_GRANT_TTL 1 /* field of LeaseGrantRequest */
#define LEASE_TTL_S 60
#define RANDOM_POOL_SIZE (1 * MIB) /* random values are taken from anywhere in it */
/* A prime above any number of keys, so that its multiples reach each key once, in a scattered
 * order. */
#define FILL_STRIDE 2654435761

struct load;

struct load_connection {
    struct channel *channel;
    struct rpc_client *client;
};

/* One client: the next request follows the answer. */
struct load_worker {
    struct rpc_ask ask;
    struct load *load;
    struct load_connection *connection;
    int64_t started_ns;
    struct buf next_key; /* of LIST: where the next page begins; empty: a new list */
    uint64_t revision;   /* of that list */
};

struct load {
    const struct load_options *options;
    struct load_result *result;
    struct load_connection *connections;
    struct load_worker *workers;
    struct pollfd *polls;
    struct buf request, value;
    struct buf bytes; /* on their way from or to a server */
    struct rand rand;
    long started, ready; /* ready: the watchers that were created, or have received the last put */
    int64_t began_ns;
    long idle; /* the number of workers in waiting, which the rate holds back */
    struct load_worker **waiting;
    struct load_worker writer; /* for WATCH: makes the puts that the watchers receive */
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
static void make_range(struct load_worker *worker, struct buf *to)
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

static void make_request(struct load_worker *worker, enum load_kind kind)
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

static void worker_start(struct load_worker *worker, enum load_kind kind)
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

static void worker_next(struct load_worker *worker)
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
    struct load_worker *worker = container_of(ask, struct load_worker, ask);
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
    struct load_worker *worker = container_of(ask, struct load_worker, ask);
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
    struct load *load = container_of(ask, struct load_worker, ask)->load;
    if (status != GRPC_OK && !load->is_over) {
        note_failure(load, status, text);
        load->is_over = true;
    }
}

static void on_watched(struct rpc_ask *ask, struct bytes message)
{
    struct load *load = container_of(ask, struct load_worker, ask)->load;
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
        struct load_worker *worker = &load->workers[i];
        *worker =
            (struct load_worker){.ask = {.message = watches ? on_watched : NULL, .ended = on_ended},
                                 .load = load,
                                 .connection = &load->connections[i % options->connections]};
        if (options->kind == LOAD_LIST)
            worker->ask.message = on_page;
        if (watches)
            worker_start(worker, LOAD_WATCH);
        else
            worker_next(worker);
    }
    load->writer = (struct load_worker){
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
        struct load_connection *connection = &load->connections[i];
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
    struct load_connection *connection = &load->connections[number];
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
        struct load_connection *connection = &load->connections[i];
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

/* Runs the load to its end. INVALID, IO: an endpoint cannot be used; the text names it. */
static enum err_code load_run(const struct load_options *options, struct load_result *ret,
                              struct err *err)
{
    struct load load = {.options = options, .result = ret};
    size_t clients = (size_t)options->clients, connections = (size_t)options->connections;
    *ret = (struct load_result){.latencies_us =
                                    mem_xzalloc((size_t)options->total * sizeof(uint32_t))};
    load.connections = mem_xzalloc(connections * sizeof(*load.connections));
    load.polls = mem_xzalloc(connections * sizeof(*load.polls));
    load.workers = mem_xzalloc(clients * sizeof(*load.workers));
    load.waiting = mem_xzalloc(clients * sizeof(struct load_worker *));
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

/* ---- the command ---- */

static const char help[] =
    "usage: concordfs bench put|fill|get|range|list|count|txn|watch|lease [OPTION..]\n"
    "\n"
    "Measures a server of etcd's API, and writes keys below --prefix there. Each client waits for\n"
    "a response before its next request. put writes random keys, and fill each in turn. range\n"
    "reads all keys, list does so in pages at one revision, and count counts them.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs bench put --clients 64 --total 100000\n"
    "  concordfs bench get --endpoints a:2379,b:2379,c:2379 --clients 64\n"
    "\n"
    "Exit status: 0 all requests succeeded, 1 some failed, 2 usage.\n";

static int take_size(const struct option_use *use)
{
    uint64_t size;
    if (!units_bytes(bytes_of_text(use->value), &size) || size < 1 || size > 1000000)
        return cmd_usage("bench", "--val-size is not a size from 1 to 1000000 bytes: \"%s\"",
                         use->value);
    *(long long *)use->field = (long long)size;
    return CMD_OK;
}

static int take_prefix(const struct option_use *use)
{
    if (!*use->value || strlen(use->value) > LOAD_PREFIX_SIZE_MAX)
        return cmd_usage("bench", "--prefix must have 1 to %d bytes", LOAD_PREFIX_SIZE_MAX);
    return option_take_text(use);
}

static const struct option_row options[] = {
    {"endpoints", 0, "LIST", "the servers, HOST:PORT,...; default: 127.0.0.1:2379",
     OPTION_TEXT(struct load_options, endpoints), .is_address_list = true},
    {"cacert", 0, "FILE", "use TLS, and verify the servers with this authority",
     OPTION_TEXT(struct load_options, server.authority)},
    {"cert", 0, "FILE", "the certificate of the clients",
     OPTION_TEXT(struct load_options, server.certificate)},
    {"key", 0, "FILE", "the key of that certificate", OPTION_TEXT(struct load_options, server.key)},
    {"clients", 0, "N", "concurrent clients; default: 1. For watch: watchers of one key",
     OPTION_NUMBER(struct load_options, clients, 1, 100000)},
    {"conns", 0, "N", "connections that they share; default: one for each client, at most 100",
     OPTION_NUMBER(struct load_options, connections, 1, 10000)},
    {"total", 0, "N", "requests of all clients, or events of all watchers; default: 10000",
     OPTION_NUMBER(struct load_options, total, 1, 100000000)},
    {"keys", 0, "N", "keys that are written or read; default: 10000",
     OPTION_NUMBER(struct load_options, keys, 1, 99999999)},
    {"prefix", 0, "PREFIX", "the prefix of the keys; default: /bench/",
     OPTION_CALL(struct load_options, prefix, take_prefix)},
    {"namespaces", 0, "N", "names keys as Kubernetes does, PREFIX NAMESPACE/NAME, in N namespaces",
     OPTION_NUMBER(struct load_options, namespaces, 1, 99999999)},
    {"limit", 0, "N", "keys in a range or page; default: all, for list 500",
     OPTION_NUMBER(struct load_options, limit, 1, 99999999)},
    {"random", 0, NULL, "random values, and ranges that differ each time",
     OPTION_FLAG(struct load_options, is_random)},
    {"val-size", 0, "N", "bytes in a value; default: 256",
     OPTION_CALL(struct load_options, value_size, take_size)},
    {"rate", 0, "N", "total requests per second; default: no limit",
     OPTION_NUMBER(struct load_options, rate, 1, 10000000)},
    {0},
};

/* In the order of enum load_kind. */
static const char *const kinds[] = {"put",   "get",  "range", "txn",  "watch",
                                    "lease", "fill", "list",  "count"};

/* ---- the result ---- */

/* Returns the latency in ms at a quantile: part is 0.5 for the median. */
static double at(const struct load_result *result, double part)
{
    long place = (long)((double)result->count * part);
    return result->count
               ? result->latencies_us[place < result->count ? place : result->count - 1] / 1000.0
               : 0;
}

/* A line for each doubling of the latency. */
static void print_histogram(const struct load_result *result)
{
    for (long i = 0; i < result->count;) {
        uint64_t bound = 64;
        while (bound <= result->latencies_us[i])
            bound *= 2;
        long first = i;
        while (i < result->count && result->latencies_us[i] < bound)
            i++;
        int stars = (int)((i - first) * 50 / result->count);
        printf("  below %9.3f ms %9ld %.*s\n", (double)bound / 1000, i - first, stars,
               "**************************************************");
    }
}

static void print_result(const struct load_result *result)
{
    printf("requests %ld, failed %ld, %.2f s\n", result->count, result->failed, result->seconds);
    printf("rate %.0f/s\n", result->seconds > 0 ? (double)result->count / result->seconds : 0);
    printf("p50 %.3f ms, p99 %.3f ms, longest %.3f ms\n", at(result, 0.5), at(result, 0.99),
           at(result, 1));
    print_histogram(result);
}

static int measure(const struct load_options *load)
{
    struct load_result result;
    struct err err = {0};
#ifdef __GLIBC__
    /* Otherwise the page faults for each large response cost as much as the server's work. */
    mallopt(M_MMAP_MAX, 0);
    mallopt(M_TRIM_THRESHOLD, 512 * MIB);
#endif
    enum err_code code = load_run(load, &result, &err);
    if (code == ERR_OK)
        print_result(&result);
    free(result.latencies_us);
    if (code != ERR_OK)
        return cmd_fail("bench", code, &err);
    if (result.failed) {
        err_set(&err, ERR_IO, "%ld requests failed, the first with %s", result.failed,
                result.first_failure);
        return cmd_fail("bench", ERR_IO, &err);
    }
    return cmd_finish("bench", CMD_OK);
}

static int bench_main(void *state, struct command_line *line)
{
    struct load_options *load = state;
    if (line->action < 0)
        return cmd_usage("bench",
                         "put, fill, get, range, list, count, txn, watch or lease is needed");
    load->kind = (enum load_kind)line->action;
    if (!load->connections)
        load->connections = load->clients < 100 ? load->clients : 100;
    if (load->kind == LOAD_WATCH)
        load->keys = 1;
    if (load->kind == LOAD_LIST && !load->limit)
        load->limit = 500;
    return measure(load);
}

COMMAND(bench, CMD_GROUP_DIAGNOSIS, "put|get|range|txn|..", "measure a server of the etcd API",
        help, options, bench_main,
        CMD_DEFAULTS(struct load_options, .endpoints = "127.0.0.1:2379", .clients = 1,
                     .total = 10000, .keys = 10000, .value_size = 256, .prefix = "/bench/",
                     .server.dial_timeout_ms = REMOTE_DIAL_MS),
        CMD_ACTIONS(kinds), .unknown_action = "unknown load");
