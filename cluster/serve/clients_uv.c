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

struct clients {
    struct clients_options options;
    struct api api;
    char *address; /* that api tells clients; NULL: no port is open */
    struct settler *settler;
    uv_timer_t timer; /* for the server's next alarm */
    uv_timer_t seconds;
    struct net *net, *encrypted; /* encrypted: over net; NULL: it is not */
    struct rpc_server *server;
    struct gateway *gateway;
    void (*closed)(void *context);
};

static int64_t now_ms(void)
{
    return clock_monotonic_ns(clock_system()) / NS_PER_MS;
}

static void on_timer(uv_timer_t *timer)
{
    struct clients *clients = container_of(timer, struct clients, timer);
    rpc_server_tick(clients->server);
}

static void set_alarm(void *context, int64_t at_ms)
{
    struct clients *clients = context;
    int64_t delay_ms = at_ms - now_ms();
    uv_update_time(clients->options.loop);
    uv_timer_start(&clients->timer, on_timer, delay_ms > 0 ? (uint64_t)delay_ms : 0, 0);
}

static void want_flush(void *context)
{
    struct clients *clients = context;
    clients->options.want_flush(clients->options.context);
}

static void on_second(uv_timer_t *timer)
{
    struct clients *clients = container_of(timer, struct clients, seconds);
    api_tick(&clients->api, now_ms());
}

/* Nobody wakes a member each second that no client has asked for anything. */
static void start_seconds(struct clients *clients)
{
    if (!uv_is_active((uv_handle_t *)&clients->seconds))
        CHECK(uv_timer_start(&clients->seconds, on_second, 1000, 1000) == 0);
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
                       &(struct net_tls_options){.below = clients->net,
                                                 .server = &files,
                                                 .say = clients->options.say,
                                                 .say_context = clients->options.context},
                       err);
}

/* Over HTTP/1.1 there are the gateway and what monitoring asks. */
static void answer_http(void *context, struct rpc *rpc, uint64_t token,
                        const struct rpc_http *request)
{
    struct clients *clients = container_of((struct api *)context, struct clients, api);
    if (!gateway_http(clients->gateway, rpc, token, request))
        api_http(context, rpc, token, request);
}

static enum err_code listen_for(struct clients *clients, const struct start *start, struct err *err)
{
    struct net_uv_options of_net = {
        .silence_ms = CLIENTS_SILENCE_MAX_MS,
        .context = clients->options.context,
        .say_waiting = start_waits_for_addresses(start) ? clients->options.say : NULL};
    clients->net = net_uv_new(clients->options.loop, &of_net);
    enum err_code code = start->certificate[0] ? encrypt(clients, start, err) : ERR_OK;
    struct rpc_server_options options = {
        .net = clients->encrypted ? clients->encrypted : clients->net,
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
        .now_ms = now_ms,
        .set_alarm = set_alarm,
        .want_flush = want_flush,
        .context = clients,
    };
    clients->gateway = gateway_new(&(struct gateway_options){
        .host = options.host, .now_ms = now_ms, .want_flush = want_flush, .context = clients});
    return code == ERR_OK ? rpc_server_open(&clients->server, &options, err) : code;
}

enum err_code clients_open(struct clients **ret, const struct clients_options *options,
                           struct err *err)
{
    struct clients *clients = mem_xzalloc(sizeof(*clients));
    clients->options = *options;
    clients->options.start = NULL;
    clients->address = start_client_url(options->start);
    clients->api = (struct api){
        .kv = node_kv(options->node),
        .node = options->node,
        .access = options->access,
        .worker = options->worker,
        .client_address = clients->address ? clients->address : "",
        .settle = settle,
        .settle_context = clients,
        .range_cache = range_cache_new(),
    };
    clients->settler = settler_new(options->loop, options->settle, options->context);
    CHECK(uv_timer_init(options->loop, &clients->timer) == 0);
    CHECK(uv_timer_init(options->loop, &clients->seconds) == 0);
    if (clients->address)
        start_seconds(clients);
    *ret = clients;
    return listen_for(clients, options->start, err);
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
    return rpc_server_accept(clients->server, clients->net, stream, arrival->is_trusted,
                             ret_handler);
}

void clients_take(struct clients *clients, int fd, struct bytes first, bool is_trusted)
{
    struct arrival_here arrival = {clients, is_trusted};
    if (!clients->server) {
        close(fd);
        return;
    }
    start_seconds(clients);
    net_uv_give(clients->net, fd, "the local socket", first,
                &(struct net_acceptor){on_local, &arrival});
}

void clients_flush(struct clients *clients)
{
    gateway_flush(clients->gateway);
    if (clients->server)
        rpc_server_flush(clients->server);
}

/* ---- closing: the server, its net, settler and timers ---- */

static void on_timer_closed(uv_handle_t *handle)
{
    struct clients *clients = container_of((uv_timer_t *)handle, struct clients, timer);
    void (*closed)(void *) = clients->closed;
    void *context = clients->options.context;
    range_cache_free(clients->api.range_cache);
    gateway_free(clients->gateway);
    free(clients->address);
    free(clients);
    closed(context);
}

static void on_seconds_closed(uv_handle_t *handle)
{
    struct clients *clients = container_of((uv_timer_t *)handle, struct clients, seconds);
    uv_close((uv_handle_t *)&clients->timer, on_timer_closed);
}

static void on_settler_closed(void *context)
{
    struct clients *clients = context;
    uv_close((uv_handle_t *)&clients->seconds, on_seconds_closed);
}

static void on_net_closed(void *context)
{
    struct clients *clients = context;
    net_tls_free(clients->encrypted);
    settler_close(clients->settler, on_settler_closed, clients);
}

static void on_server_closed(void *context)
{
    struct clients *clients = context;
    clients->server = NULL;
    net_uv_close(clients->net, on_net_closed, clients);
}

void clients_close(struct clients *clients, void (*closed)(void *context))
{
    clients->closed = closed;
    if (clients->server)
        rpc_server_close(clients->server, CLIENTS_GRACE_MS, on_server_closed);
    else
        on_server_closed(clients);
}
