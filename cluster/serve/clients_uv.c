#include "cluster/serve/clients.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <uv.h>

#include "cluster/api/guard.h"
#include "cluster/api/range_cache.h"
#include "cluster/api/gateway/gateway.h"
#include "cluster/host/clock.h"
#include "cluster/host/net_address.h"
#include "cluster/member/node.h"
#include "cluster/net/net_tls.h"
#include "cluster/net/net_uv.h"
#include "cluster/rpc/server.h"
#include "proto/base/mem.h"

#define KERNEL_UNSENT_MAX (256 * KIB)

/* A server with its net and its timer. */
struct port {
    struct clients *clients;
    struct net *net;
    struct rpc_server *server; /* NULL: not open */
    uv_timer_t timer;          /* for the server's next alarm */
};

struct clients {
    struct clients_options options;
    struct api api;
    struct settler *settler;
    uv_timer_t seconds;
    struct port main, metrics;
    size_t open_ports;
    struct net *encrypted; /* over main.net; NULL: no TLS */
    int64_t log_period_ms; /* its start */
    size_t log_lines;      /* in this period, including the suppressed ones */
    struct gateway *gateway;
    void (*closed)(void *context);
};

static int64_t now_ms(void)
{
    return clock_monotonic_ns(clock_system()) / NS_PER_MS;
}

static void on_timer(uv_timer_t *timer)
{
    rpc_server_tick(container_of(timer, struct port, timer)->server);
}

static void set_alarm(void *context, int64_t at_ms)
{
    struct port *port = context;
    int64_t delay_ms = at_ms - now_ms();
    uv_update_time(port->timer.loop);
    uv_timer_start(&port->timer, on_timer, delay_ms > 0 ? (uint64_t)delay_ms : 0, 0);
}

static void want_flush(void *context)
{
    const struct clients_options *options = &((struct port *)context)->clients->options;
    options->want_flush(options->context);
}

static void end_log_period(struct clients *clients)
{
    char line[80];
    if (now_ms() - clients->log_period_ms < CLIENTS_LOG_PERIOD_MS)
        return;
    if (clients->log_lines > CLIENTS_LOG_LINES_MAX) {
        (void)snprintf(line, sizeof(line), "%zu more warnings about clients were suppressed",
                       clients->log_lines - CLIENTS_LOG_LINES_MAX);
        clients->options.say(clients->options.context, line);
    }
    clients->log_lines = 0;
}

/* Logs a line that clients can cause, at a limited rate. */
static void warn(void *context, const char *line)
{
    struct clients *clients = ((struct port *)context)->clients;
    end_log_period(clients);
    if (!clients->log_lines)
        clients->log_period_ms = now_ms();
    if (++clients->log_lines <= CLIENTS_LOG_LINES_MAX)
        clients->options.say(clients->options.context, line);
}

static void on_second(uv_timer_t *timer)
{
    struct clients *clients = container_of(timer, struct clients, seconds);
    api_tick(&clients->api, now_ms());
    end_log_period(clients);
    if (clients->encrypted)
        want_flush(&clients->main);
}

/* Nobody wakes a member each second that no client has asked for anything. */
static void start_seconds(struct clients *clients)
{
    uint64_t progress_ms = (uint64_t)clients->api.progress_ms;
    uint64_t period_ms = progress_ms && progress_ms < 1000 ? progress_ms : 1000;
    if (!uv_is_active((uv_handle_t *)&clients->seconds))
        CHECK(uv_timer_start(&clients->seconds, on_second, period_ms, period_ms) == 0);
}

static bool settle(void *context, struct settle_wait *wait)
{
    struct clients *clients = context;
    if (clients->options.is_told(clients->options.context))
        return false;
    settler_wait(clients->settler, wait);
    return true;
}

/* ---- opening ---- */

static enum err_code encrypt(struct clients *clients, const struct start *start, struct err *err)
{
    const struct tls_files files = {start->certificate, start->key,
                                    start->client_authority[0] ? start->client_authority : NULL};
    return net_tls_new(&clients->encrypted,
                       &(struct net_tls_options){.below = clients->main.net,
                                                 .server = &files,
                                                 .say = warn,
                                                 .say_context = &clients->main,
                                                 .want_turn = want_flush,
                                                 .now_ms = now_ms},
                       err);
}

/* Plain HTTP serves the gateway, health and metrics. */
static void answer_http(void *context, struct rpc *rpc, uint64_t token,
                        const struct rpc_http *request)
{
    struct clients *clients = container_of((struct api *)context, struct clients, api);
    if (!gateway_http(clients->gateway, rpc, token, request))
        api_http(context, rpc, token, request);
}

static void port_init(struct clients *clients, struct port *port, const struct start *start,
                      size_t streams_max, size_t descriptors_reserved)
{
    struct net_uv_options options = {.silence_ms = CLIENTS_SILENCE_MAX_MS,
                                     .context = port,
                                     .say_waiting = start_waits_for_addresses(start) ? warn : NULL,
                                     .say_full = warn,
                                     .streams_max = streams_max,
                                     .descriptors_reserved = descriptors_reserved,
                                     .kernel_unsent_max = KERNEL_UNSENT_MAX};
    port->clients = clients;
    port->net = net_uv_new(clients->options.loop, &options);
    CHECK(uv_timer_init(clients->options.loop, &port->timer) == 0);
    clients->open_ports++;
}

static enum err_code port_open(struct port *port, struct rpc_server_options *options,
                               struct err *err)
{
    options->budgets = port->clients->options.budgets;
    options->now_ms = now_ms;
    options->set_alarm = set_alarm;
    options->want_flush = want_flush;
    options->warn = warn;
    options->context = port;
    return rpc_server_open(&port->server, options, err);
}

static const struct rpc_method *find_no_method(void *context, struct bytes path)
{
    (void)context, (void)path;
    return NULL;
}

static enum err_code listen_for_monitors(struct clients *clients, const struct start *start,
                                         struct err *err)
{
    struct rpc_server_options options = {
        .net = clients->metrics.net,
        .address = start->listen_metrics,
        .host = {.find = find_no_method, .http = api_http, .context = &clients->api}};
    enum err_code code = port_open(&clients->metrics, &options, err);
    return code == ERR_OK ? ERR_OK : err_wrap(err, code, "--listen-metrics");
}

static enum err_code listen_for_clients(struct clients *clients, const struct start *start,
                                        struct err *err)
{
    enum err_code code = start->certificate[0] ? encrypt(clients, start, err) : ERR_OK;
    struct rpc_server_options options = {
        .net = clients->encrypted ? clients->encrypted : clients->main.net,
        .address = start->listen_client[0] ? start->listen_client : NULL,
        .host = {.find = api_find,
                 .http = answer_http,
                 .context = &clients->api,
                 .admit = guard_admit,
                 .left = guard_left,
                 .begun = api_call_begun,
                 .ended = api_call_ended,
                 .traffic = &clients->api.call_metrics.traffic},
        .certificate = start->client_authority[0] ? net_tls_peer_name : NULL,
    };
    if (code == ERR_OK)
        code = port_open(&clients->main, &options, err);
    return code == ERR_OK ? ERR_OK : err_wrap(err, code, "--listen-client");
}

enum err_code clients_open(struct clients **ret, const struct clients_options *options,
                           struct err *err)
{
    struct clients *clients = mem_xzalloc(sizeof(*clients));
    clients->options = *options;
    clients->options.start = NULL;
    clients->api = (struct api){
        .kv = node_kv(options->node),
        .node = options->node,
        .access = options->access,
        .worker = options->worker,
        .progress_ms = options->start->progress_ms,
        .settle = settle,
        .settle_context = clients,
        .range_cache = range_cache_new(),
    };
    clients->settler = settler_new(options->loop, options->settle, options->context);
    port_init(clients, &clients->main, options->start, RPC_CONNECTIONS_MAX,
              CLIENTS_DESCRIPTORS_RESERVED);
    port_init(clients, &clients->metrics, options->start, CLIENTS_MONITORS_MAX, 0);
    clients->gateway =
        gateway_new(&(struct gateway_options){.want_flush = want_flush, .context = &clients->main});
    CHECK(uv_timer_init(options->loop, &clients->seconds) == 0);
    if (options->start->listen_client[0] || options->start->listen_metrics[0])
        start_seconds(clients);
    *ret = clients;
    enum err_code code = listen_for_clients(clients, options->start, err);
    if (code == ERR_OK && options->start->listen_metrics[0])
        code = listen_for_monitors(clients, options->start, err);
    return code;
}

/* ---- the local socket ---- */

struct arrival_here {
    struct clients *clients;
    bool is_trusted;
};

static bool on_local(void *context, struct net_stream *stream, struct net_handler *ret_handler)
{
    const struct arrival_here *arrival = context;
    struct clients *clients = arrival->clients;
    return rpc_server_accept(clients->main.server, clients->main.net, stream, arrival->is_trusted,
                             ret_handler);
}

void clients_take(struct clients *clients, int fd, struct bytes first, bool is_trusted)
{
    struct arrival_here arrival = {clients, is_trusted};
    if (!clients->main.server) {
        close(fd);
        return;
    }
    start_seconds(clients);
    net_uv_give(clients->main.net, fd, "the local socket", first,
                &(struct net_acceptor){on_local, &arrival});
}

void clients_flush(struct clients *clients)
{
    if (clients->encrypted)
        net_tls_turn(clients->encrypted);
    gateway_flush(clients->gateway);
    if (clients->main.server)
        rpc_server_flush(clients->main.server);
    if (clients->metrics.server)
        rpc_server_flush(clients->metrics.server);
}

/* ---- closing: each port's server, net and timer; then the settler and the last timer ---- */

static void on_seconds_closed(uv_handle_t *handle)
{
    struct clients *clients = container_of((uv_timer_t *)handle, struct clients, seconds);
    void (*closed)(void *) = clients->closed;
    void *context = clients->options.context;
    net_tls_free(clients->encrypted);
    range_cache_free(clients->api.range_cache);
    gateway_free(clients->gateway);
    free(clients);
    closed(context);
}

static void on_settler_closed(void *context)
{
    struct clients *clients = context;
    uv_close((uv_handle_t *)&clients->seconds, on_seconds_closed);
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct clients *clients = container_of((uv_timer_t *)handle, struct port, timer)->clients;
    if (--clients->open_ports == 0)
        settler_close(clients->settler, on_settler_closed, clients);
}

static void on_net_closed(void *context)
{
    struct port *port = context;
    uv_close((uv_handle_t *)&port->timer, on_timer_closed);
}

static void on_server_closed(void *context)
{
    struct port *port = context;
    port->server = NULL;
    net_uv_close(port->net, on_net_closed, port);
}

static void port_close(struct port *port)
{
    if (port->server)
        rpc_server_close(port->server, CLIENTS_GRACE_MS, on_server_closed);
    else
        on_server_closed(port);
}

void clients_close(struct clients *clients, void (*closed)(void *context))
{
    clients->closed = closed;
    port_close(&clients->main);
    port_close(&clients->metrics);
}
