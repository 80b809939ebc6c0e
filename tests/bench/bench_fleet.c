/* The load generator of bench_fleet.sh. One thread has all connections of both sides.
 *
 *   bench_fleet change INVITATION FEEDS AUTHORITY OURS ETCD ETCD,ETCD,.. MOUNT..
 *       Opens FEEDS feeds, watches the mounts with inotify, and opens as many watches of etcd, each
 *       on its own connection. Then it puts a key at OURS and at ETCD in turn, and measures the
 *       time until all have it; BENCH_ROUNDS=0 leaves this comparison out. The feeds then stay
 *       until standard input ends. They report like mounts with --on-change. If a file gets the
 *       content "broken", the command fails on the last host that receives it. For each line of
 *       input, it prints the most hosts that have been changing at once since the previous line.
 *       With "warn equal" or "warn different", all hosts have a warning of each kind.
 *       OURS and ETCD are the addresses for puts, the list has those for etcd's watches, and
 *       AUTHORITY is the certificate that verifies them.
 *   bench_fleet stat FILE FILE
 *       Compares the time of stat(2).
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "cluster/mirror/member_link.h"
#include "cluster/mirror/mirror.h"
#include "cluster/net/net_tls.h"
#include "cluster/net/net_uv.h"
#include "cluster/rpc/rpc_client.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"
#include "tests/bench/bench.h"

#define PREFIX "/app/"
#define PREFIX_END "/app0"
#define NAME "changed"
#define VALUE_SIZE 256
#define CONNECTS_AT_ONCE 50
#define OPENS_AT_ONCE 64
#define TICK_MS 50 /* also the time that a command takes */
#define PATIENCE_NS (600 * NS_PER_S)
#define PAUSE_NS (600 * NS_PER_MS) /* so each mount has made its checkpoint before the next put */
#define WARM_UP_ROUNDS 2
#define STAT_CALLS 200000
#define STAT_ROUNDS 7

/* Field numbers in the messages of etcd. */
enum { PUT_KEY = 1, PUT_VALUE };
enum { WATCH_CREATE = 1, WATCH_KEY = 1, WATCH_END = 2, WATCH_CREATED = 3, WATCH_EVENTS = 11 };

/* Counts the receivers that are still waited for. */
struct arrivals {
    size_t missing;
    int64_t last_ns;
};

static uv_loop_t *loop;
static struct net *net;
static struct arrivals feeds, mounts, watchers, responses, input;

static void arrive(struct arrivals *arrivals)
{
    arrivals->missing -= arrivals->missing > 0;
    arrivals->last_ns = bench_now_ns();
}

static void await(const struct arrivals *arrivals, const char *what)
{
    for (int64_t until_ns = bench_now_ns() + PATIENCE_NS; arrivals->missing;) {
        if (bench_now_ns() > until_ns)
            bench_die("%zu %s are missing", arrivals->missing, what);
        uv_run(loop, UV_RUN_ONCE);
    }
}

static void pause_a_while(void)
{
    for (int64_t until_ns = bench_now_ns() + PAUSE_NS; bench_now_ns() < until_ns;)
        uv_run(loop, UV_RUN_ONCE);
}

/* ---- connections to etcd's API ---- */

struct connection {
    struct net_stream *stream;
    struct rpc_client *client;
    struct rpc_ask call;
};

static void connection_flush(struct connection *connection)
{
    struct buf out = {0};
    if (rpc_client_take(connection->client, &out) && net_write(net, connection->stream, &out))
        bench_die("cannot write to a server");
    buf_release(&out);
}

static void on_connected(void *context)
{
    connection_flush(context);
}

static void on_read(void *context, struct bytes from)
{
    struct connection *connection = context;
    struct err err;
    if (rpc_client_receive(connection->client, from, &err))
        bench_die("%s", err.text);
    connection_flush(connection);
}

static bool has_compared; /* from then on, a closed connection is no error */

static void on_closed(void *context, const struct err *why)
{
    (void)context;
    if (!has_compared)
        bench_die("a connection has ended: %s", why->text);
}

static void on_call_ended(struct rpc_ask *call, enum grpc_status status, struct bytes text)
{
    const struct connection *connection = container_of(call, struct connection, call);
    if (status && !has_compared)
        bench_die("a call to %s has failed: %.*s", net_address(net, connection->stream),
                  (int)text.size, (const char *)text.data);
    arrive(&responses);
}

static void connection_open(struct connection *connection, const char *address)
{
    static const struct net_events events = {
        .connected = on_connected, .read = on_read, .closed = on_closed};
    struct err err;
    connection->client = rpc_client_new(address);
    if (net_connect(net, address, &(struct net_handler){&events, connection}, &connection->stream,
                    &err))
        bench_die("%s", err.text);
}

static void on_watch_message(struct rpc_ask *call, struct bytes message)
{
    (void)call;
    if (wire_find_u64(message, WATCH_CREATED) || wire_count(message, WATCH_EVENTS))
        arrive(&watchers);
}

static void watcher_open(struct connection *connection, const char *address)
{
    struct buf range = {0}, request = {0};
    wire_put_bytes(&range, WATCH_KEY, BYTES_LITERAL(PREFIX));
    wire_put_bytes(&range, WATCH_END, BYTES_LITERAL(PREFIX_END));
    wire_put_bytes(&request, WATCH_CREATE, buf_bytes(&range));
    connection_open(connection, address);
    connection->call = (struct rpc_ask){.message = on_watch_message, .ended = on_call_ended};
    rpc_client_call(connection->client, &connection->call, "/etcdserverpb.Watch/Watch");
    rpc_client_send(connection->client, &connection->call, buf_bytes(&request), false);
    buf_release(&range);
    buf_release(&request);
    watchers.missing++;
}

static void on_put_message(struct rpc_ask *call, struct bytes message)
{
    (void)call, (void)message;
}

/* Returns the time at which it was sent. */
static int64_t put(struct connection *writer)
{
    struct buf request = {0};
    uint8_t value[VALUE_SIZE];
    key_draw(value, sizeof value);
    wire_put_bytes(&request, PUT_KEY, BYTES_LITERAL(PREFIX NAME));
    wire_put_bytes(&request, PUT_VALUE, bytes_of(value, sizeof value));
    writer->call = (struct rpc_ask){.message = on_put_message, .ended = on_call_ended};
    responses.missing++;
    int64_t sent_ns = bench_now_ns();
    rpc_client_call(writer->client, &writer->call, "/etcdserverpb.KV/Put");
    rpc_client_send(writer->client, &writer->call, buf_bytes(&request), true);
    connection_flush(writer);
    buf_release(&request);
    return sent_ns;
}

/* ---- hosts without a copy ---- */

struct host {
    struct member_link *link;
    struct list waiting; /* for a link */
    char name[FLEET_NAME_SIZE];
    struct key_secret key;
    struct tls_context *context;
    bool is_welcomed;
    struct feed_position position;
    struct feed_point next;
    kv_rev next_returned_to;
    uint64_t cluster_id;
    kv_rev revision;                    /* of the last change */
    uint64_t changed_ms, checkpoint_ms; /* first unsaved change, last checkpoint; 0: none */
    uint64_t test;                      /* that the leader of a rollout has requested; 0: none */
    struct buf content;                 /* of the file NAME */
    bool is_changing;                   /* from a new content to the end of the command */
    bool is_broken;
    struct host_report report;
};

static size_t host_count, changing_count, changing_peak;
static size_t broken_count; /* of deliveries of "broken" */
static bool holds_reports;  /* during a measurement, so that reports do not add to its time */

static void host_report(struct host *host)
{
    struct host_report *report = &host->report;
    if (!host->changed_ms)
        report->through = host->position.point.revision;
    if (host->test && !host->changed_ms && !report->hook.is_running)
        report->tested = host->test;
    if (host->link && report->revision && !holds_reports)
        member_link_report(host->link, report);
}

static void host_checkpoint(struct host *host)
{
    host->changed_ms = 0;
    host->checkpoint_ms = uv_now(loop);
    host->report.cluster_id = host->position.cluster_id;
    host->report.revision = host->revision;
    host->report.returned_to = host->position.returned_to;
    host->report.hook.is_running = true;
    host_report(host);
}

static void host_end_command(struct host *host)
{
    static const struct hook_status success = {.outcome = HOOK_SUCCEEDED},
                                    failure = {.outcome = HOOK_FAILED,
                                               .exit_status = 1,
                                               .message = "the file is broken"};
    struct hook_status *hook = &host->report.hook;
    *hook = host->is_broken ? failure : success;
    hook->first = hook->last = host->report.revision;
    if (host->is_changing && !host->changed_ms) {
        host->is_changing = false;
        changing_count--;
    }
    host_report(host);
}

/* Imitates the timing of a client mount: a checkpoint some time after a change, and then a command
 * that runs for one tick. */
static void host_tick(struct host *host)
{
    uint64_t now_ms = uv_now(loop);
    if (host->report.hook.is_running)
        host_end_command(host);
    else if (host->changed_ms && now_ms >= host->changed_ms + MIRROR_CHECKPOINT_DELAY_MS &&
             now_ms >= host->checkpoint_ms + MIRROR_CHECKPOINT_MS)
        host_checkpoint(host);
}

static void host_warn(struct host *host, const char *path)
{
    struct host_warnings *list = &host->report.warnings;
    struct host_warning warning = {HOST_WARNING_INVITATION, .last = HOST_WARNING_STANDING};
    for (list->size = 0; warning.kind < HOST_WARNING_KINDS; warning.kind++) {
        host_warnings_add(list, &warning);
        warning = (struct host_warning){warning.kind, host->next.revision, host->next.revision, 1,
                                        bytes_of_text(path)};
    }
}

static void host_put(struct host *host, struct bytes key, struct bytes value)
{
    if (bytes_equal(value, BYTES_LITERAL("broken")))
        host->is_broken = ++broken_count % host_count == 0;
    else if (bytes_starts_with(value, BYTES_LITERAL("warn ")))
        host_warn(host, bytes_equal(value, BYTES_LITERAL("warn equal")) ? NAME : host->name);
    if (!bytes_equal(key, BYTES_LITERAL(PREFIX NAME)) ||
        bytes_equal(value, buf_bytes(&host->content)))
        return;
    buf_assign(&host->content, value);
    if (!host->is_changing && ++changing_count > changing_peak)
        changing_peak = changing_count;
    host->is_changing = true;
}

static struct feed_position on_begin(void *context)
{
    struct feed_position position = ((struct host *)context)->position;
    return position;
}

static void on_feed(void *context, struct bytes message)
{
    struct host *host = context;
    struct cursor items = cursor_of(message);
    struct feed_item item;
    while (feed_item_next(&items, &item)) {
        if (item.kind == FEED_SOURCE) {
            host->cluster_id = item.source.cluster_id;
        } else if (item.kind == FEED_SEED || item.kind == FEED_BEGIN) {
            host->next = item.point;
            host->next_returned_to = item.source.returned_to;
            host->is_broken = false;
        } else if (item.kind == FEED_PUT) {
            host_put(host, item.key, item.value);
        } else if (item.kind == FEED_PROGRESS) {
            host->position.point = item.point;
            host->test = item.test;
            host_report(host);
        } else if (item.kind == FEED_END) {
            host->position = (struct feed_position){host->cluster_id, .point = host->next,
                                                    .returned_to = host->next_returned_to};
            host->revision = host->next.revision;
            host->changed_ms = host->changed_ms ? host->changed_ms : uv_now(loop);
            arrive(&feeds);
        }
    }
    if (items.failed)
        bench_die("a feed is malformed");
}

/* Real hosts compute their handshakes in parallel. If this thread began thousands at once, each
 * would look stalled to its member. So a few links are opened in each iteration of the loop. */
static struct host_invitation invitation;
static LIST_HEAD(waiting_hosts);
static uv_idle_t opener;

/* A real host keeps its link, and so builds its TLS context only once. That costs as much as a
 * handshake, so here it outlives the links (ld --wrap). */
static struct host *opening_host;

__typeof__(tls_context_new_member) real_context_new __asm__("__real_tls_context_new_member");
__typeof__(tls_context_new_member) reuse_context __asm__("__wrap_tls_context_new_member");
__typeof__(tls_context_free) keep_context __asm__("__wrap_tls_context_free");

enum err_code reuse_context(struct tls_context **ret, const struct tls_member *member,
                            bool is_server, void (*say)(void *context, const char *line),
                            void *say_context, struct err *err)
{
    struct tls_context **kept = &opening_host->context;
    enum err_code code =
        *kept ? ERR_OK : real_context_new(kept, member, is_server, say, say_context, err);
    *ret = *kept;
    return code;
}

void keep_context(struct tls_context *context)
{
    (void)context;
}

static void on_idle(uv_idle_t *idle);

static void host_queue(struct host *host)
{
    host->link = NULL;
    host->is_welcomed = false;
    list_push_back(&waiting_hosts, &host->waiting);
    uv_idle_start(&opener, on_idle);
}

static void on_welcomed(void *context, const char *group, const struct fleet_directory *directory)
{
    (void)group, (void)directory;
    ((struct host *)context)->is_welcomed = true;
}

static void on_lost(void *context, const struct err *why, bool is_last)
{
    struct host *host = context;
    (void)is_last;
    if (bench_setting("BENCH_VERBOSE", 0))
        (void)fprintf(stderr, "%s: %s\n", host->is_welcomed ? "lost" : "failed", why->text);
    if (!host->is_welcomed)
        return;
    member_link_close(host->link, NULL, NULL);
    host_queue(host);
}

static void on_idle(uv_idle_t *idle)
{
    static const struct member_link_events events = {
        .begin = on_begin, .feed = on_feed, .lost = on_lost, .welcomed = on_welcomed};
    for (int i = 0; i < OPENS_AT_ONCE && !list_is_empty(&waiting_hosts); i++) {
        struct host *host = container_of(list_pop_front(&waiting_hosts), struct host, waiting);
        opening_host = host;
        host->link = member_link_new(&(struct member_link_options){.loop = loop,
                                                                   .invitation = &invitation,
                                                                   .key = host->key,
                                                                   .name = host->name,
                                                                   .mountpoint = "/none",
                                                                   .events = &events,
                                                                   .context = host});
        host_report(host);
    }
    if (list_is_empty(&waiting_hosts))
        uv_idle_stop(idle);
}

static void host_init(struct host *host, size_t number)
{
    (void)snprintf(host->name, sizeof host->name, "feed%zu", number);
    key_draw(host->key.bytes, sizeof host->key.bytes);
    host->report = (struct host_report){.hook.outcome = HOOK_SUCCEEDED, .version = "bench"};
    host_queue(host);
}

/* ---- real mounts ---- */

static bool *mount_has_changed; /* by watch descriptor; they count from 1 */

static void on_inotify(uv_poll_t *poll, int status, int events)
{
    _Alignas(struct inotify_event) char space[8192];
    int fd = -1;
    (void)status, (void)events, (void)uv_fileno((uv_handle_t *)poll, &fd);
    ssize_t size = read(fd, space, sizeof space);
    for (ssize_t at = 0; at < size;) {
        const struct inotify_event *event = (const struct inotify_event *)(space + at);
        at += (ssize_t)(sizeof *event + event->len);
        if (event->wd < 1 || mount_has_changed[event->wd])
            continue;
        mount_has_changed[event->wd] = true;
        arrive(&mounts);
    }
}

static void watch_mounts(char **paths, size_t count)
{
    static uv_poll_t poll;
    int fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    mount_has_changed = mem_xzalloc((count + 1) * sizeof *mount_has_changed);
    for (size_t i = 0; i < count; i++)
        if (inotify_add_watch(fd, paths[i], IN_CLOSE_WRITE) != (int)i + 1)
            bench_die("cannot watch %s", paths[i]);
    uv_poll_init(loop, &poll, fd);
    uv_poll_start(&poll, UV_READABLE, on_inotify);
}

/* ---- the measurement ---- */

struct fleet {
    struct host *hosts;
    struct connection *watchers, our_writer, etcd_writer;
    size_t host_count, mount_count;
    struct samples feeds, all, etcd;
};

static void on_tick(uv_timer_t *timer)
{
    const struct fleet *fleet = timer->data;
    for (size_t i = 0; i < fleet->host_count && !holds_reports; i++)
        host_tick(&fleet->hosts[i]);
}

static void open_hosts(struct fleet *fleet, const char *text)
{
    static uv_timer_t tick;
    struct err err;
    if (host_invitation_parse(bytes_of_text(text), &invitation, &err))
        bench_die("%s", err.text);
    fleet->hosts = mem_xzalloc(fleet->host_count * sizeof *fleet->hosts);
    feeds.missing = host_count = fleet->host_count;
    uv_idle_init(loop, &opener);
    for (size_t i = 0; i < fleet->host_count; i++)
        host_init(&fleet->hosts[i], i);
    uv_timer_init(loop, &tick);
    tick.data = fleet;
    uv_timer_start(&tick, on_tick, TICK_MS, TICK_MS);
    int64_t begun_ns = bench_now_ns();
    await(&feeds, "seeds");
    printf("%5zu hosts enrolled and seeded in %.1f s\n", fleet->host_count,
           (double)(bench_now_ns() - begun_ns) / NS_PER_S);
}

static void open_watchers(struct fleet *fleet, char *list)
{
    char *addresses[KV_MEMBERS_MAX] = {strsep(&list, ",")};
    size_t address_count = 1, count = fleet->host_count + fleet->mount_count;
    while (list && address_count < ARRAY_COUNT(addresses))
        addresses[address_count++] = strsep(&list, ",");
    fleet->watchers = mem_xzalloc(count * sizeof *fleet->watchers);
    for (size_t i = 0; i < count; i++) {
        watcher_open(&fleet->watchers[i], addresses[i % address_count]);
        if ((i + 1) % CONNECTS_AT_ONCE == 0 || i + 1 == count)
            await(&watchers, "watches");
    }
}

/* Hosts report after their checkpoint, which is not part of the time. */
static void measure_ours(struct fleet *fleet, bool counts)
{
    memset(mount_has_changed, 0, (fleet->mount_count + 1) * sizeof *mount_has_changed);
    feeds.missing = fleet->host_count;
    mounts.missing = fleet->mount_count;
    holds_reports = true;
    int64_t sent_ns = put(&fleet->our_writer);
    await(&feeds, "revisions");
    await(&mounts, "inotify events");
    if (counts) {
        samples_add(&fleet->feeds, feeds.last_ns - sent_ns);
        samples_add(&fleet->all,
                    (feeds.last_ns > mounts.last_ns ? feeds.last_ns : mounts.last_ns) - sent_ns);
    }
    await(&responses, "responses");
    holds_reports = false;
    pause_a_while();
}

static void measure_etcd(struct fleet *fleet, bool counts)
{
    watchers.missing = fleet->host_count + fleet->mount_count;
    holds_reports = true;
    int64_t sent_ns = put(&fleet->etcd_writer);
    await(&watchers, "events");
    holds_reports = false;
    if (counts)
        samples_add(&fleet->etcd, watchers.last_ns - sent_ns);
    await(&responses, "responses");
    pause_a_while();
}

static void print_times(const char *what, size_t count, struct samples *times, struct samples *etcd)
{
    printf("%5zu %-42s median %6.1f ms, slowest %6.1f ms, %4.2f of etcd\n", count, what,
           samples_at(times, 0.5) / 1000, samples_at(times, 1) / 1000,
           samples_at(times, 0.5) / samples_at(etcd, 0.5));
}

static void on_input(uv_poll_t *poll, int status, int events)
{
    char letter;
    (void)poll, (void)status, (void)events;
    if (read(STDIN_FILENO, &letter, 1) != 1) {
        arrive(&input);
    } else if (letter == '\n') {
        printf("%zu\n", changing_peak);
        (void)fflush(stdout);
        changing_peak = changing_count;
    }
}

static void report_until_input_ends(void)
{
    static uv_poll_t poll;
    input.missing = uv_poll_init(loop, &poll, STDIN_FILENO) == 0;
    if (input.missing)
        uv_poll_start(&poll, UV_READABLE | UV_DISCONNECT, on_input);
    while (input.missing)
        uv_run(loop, UV_RUN_ONCE);
}

enum { INVITATION, FEEDS, AUTHORITY, OURS, ETCD, ETCD_LIST, MOUNTS };

static void compare_with_etcd(struct fleet *fleet, char **words, long round_count)
{
    struct err err;
    struct net_tls_options tls = {.below = net_uv_new(loop, NULL),
                                  .client = &(struct tls_files){.authority = words[AUTHORITY]}};
    if (net_tls_new(&net, &tls, &err))
        bench_die("%s", err.text);
    open_watchers(fleet, words[ETCD_LIST]);
    watch_mounts(words + MOUNTS, fleet->mount_count);
    connection_open(&fleet->our_writer, words[OURS]);
    connection_open(&fleet->etcd_writer, words[ETCD]);
    pause_a_while();
    for (long round = -WARM_UP_ROUNDS; round < round_count; round++) {
        measure_ours(fleet, round >= 0);
        measure_etcd(fleet, round >= 0);
    }
    size_t total = fleet->host_count + fleet->mount_count;
    print_times("watchers of etcd", total, &fleet->etcd, &fleet->etcd);
    print_times("feeds, up to inotify on the real mounts", total, &fleet->all, &fleet->etcd);
    print_times("of them without a mount", fleet->host_count, &fleet->feeds, &fleet->etcd);
    has_compared = true;
}

static void run_change(char **words, size_t count)
{
    static struct fleet fleet;
    long round_count = bench_setting("BENCH_ROUNDS", 21);
    fleet.host_count = strtoul(words[FEEDS], NULL, 10);
    fleet.mount_count = count - MOUNTS;
    loop = uv_default_loop();
    open_hosts(&fleet, words[INVITATION]);
    if (round_count)
        compare_with_etcd(&fleet, words, round_count);
    printf("measured\n");
    (void)fflush(stdout);
    report_until_input_ends();
}

static void run_stat(char **paths)
{
    double best_ns[2] = {0};
    struct stat attributes;
    for (int round = 0; round < 2 * STAT_ROUNDS; round++) {
        int64_t begun_ns = bench_now_ns();
        for (int i = 0; i < STAT_CALLS; i++)
            if (stat(paths[round % 2], &attributes) != 0)
                bench_die("cannot stat %s", paths[round % 2]);
        double took_ns = (double)(bench_now_ns() - begun_ns) / STAT_CALLS;
        if (round < 2 || took_ns < best_ns[round % 2])
            best_ns[round % 2] = took_ns;
    }
    printf("hot stat: %.0f ns, %.2f of tmpfs (%.0f ns)\n", best_ns[0], best_ns[0] / best_ns[1],
           best_ns[1]);
}

int main(int argc, char **argv)
{
    if (argc >= 8 && strcmp(argv[1], "change") == 0)
        run_change(argv + 2, (size_t)argc - 2);
    else if (argc == 4 && strcmp(argv[1], "stat") == 0)
        run_stat(argv + 2);
    else
        bench_die("run \"make bench-fleet\"");
    return 0;
}
