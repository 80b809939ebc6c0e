#include "cluster/serve/hosts_uv.h"

#include <stdlib.h>

#include "cluster/fleet/host_service.h"
#include "cluster/fleet/reports.h"
#include "cluster/member/node.h"
#include "cluster/net/net_tls.h"
#include "cluster/serve/clients.h"
#include "proto/base/mem.h"

/* While others wait, a peer has so long. Both are below a host's timeout for connecting. */
#define REPLACE_AFTER_MS 1000
#define BUSY_HANDSHAKE_MAX_MS 2000

struct hosts {
    struct port port;
    struct node *node;
    struct host_service *service;
    struct net *encrypted;
    struct key_secret key;
    uv_timer_t timer;
    bool has_open_port; /* start_has_open_clients */
    bool knows_key;     /* handshakes wait until then */
    bool wants_turn, is_port_closed;
    void (*closed)(void *context);
    void *closed_context;
};

static void wake(void *context)
{
    struct hosts *hosts = context;
    hosts->wants_turn = true;
    port_want_flush(&hosts->port);
}

static void on_timer(uv_timer_t *timer)
{
    wake(container_of(timer, struct hosts, timer));
}

static void warn(void *context, const char *line)
{
    port_warn(&((struct hosts *)context)->port, line);
}

static bool has_open_clients(void *context)
{
    const struct hosts *hosts = context;
    return hosts->has_open_port && !store_is_guarded(node_store(hosts->node));
}

static void set_key(void *context, const struct key_secret *key)
{
    struct hosts *hosts = context;
    hosts->knows_key = true;
    if (!key || memcmp(key, &hosts->key, sizeof *key) == 0)
        return;
    hosts->key = *key;
    net_tls_replace_key(hosts->encrypted, key);
}

enum err_code hosts_open(struct hosts **ret, struct ports *ports, const struct start *start,
                         struct node *node, struct reports *reports, struct err *err)
{
    struct hosts *hosts = *ret = mem_xzalloc(sizeof *hosts);
    char *addresses = start_hosts_addresses(start);
    hosts->node = node;
    reports_expect_hosts(reports);
    hosts->has_open_port = start_has_open_clients(start);
    port_init(&hosts->port, ports,
              (struct port_limits){.streams_max = RPC_CONNECTIONS_MAX + RPC_UNAUTHENTICATED_MAX,
                                   .descriptors_reserved = CLIENTS_DESCRIPTORS_RESERVED,
                                   .replace_after_ms = REPLACE_AFTER_MS});
    CHECK(uv_timer_init(ports->loop, &hosts->timer) == 0);
    hosts->service =
        host_service_new(&(struct host_service_options){.kv = node_kv(node),
                                                        .reports = reports,
                                                        .clock = clock_system(),
                                                        .addresses = addresses,
                                                        .has_open_clients = has_open_clients,
                                                        .set_key = set_key,
                                                        .warn = warn,
                                                        .wake = wake,
                                                        .context = hosts});
    free(addresses);
    key_draw(hosts->key.bytes, sizeof hosts->key.bytes); /* a placeholder until set_key */
    struct net_tls_options tls = {.below = hosts->port.net,
                                  .member = &(struct tls_member){.secret = &hosts->key},
                                  .say = port_warn,
                                  .say_context = &hosts->port,
                                  .want_turn = port_want_flush,
                                  .now_ms = port_now_ms,
                                  .busy_handshake_max_ms = BUSY_HANDSHAKE_MAX_MS};
    CHECK(net_tls_new(&hosts->encrypted, &tls, NULL) == ERR_OK);
    struct rpc_server_options server = {.net = hosts->encrypted,
                                        .address = start->listen_hosts,
                                        .host = host_service_rpc(hosts->service),
                                        .certificate = net_tls_peer_fingerprint};
    enum err_code code = port_open(&hosts->port, &server, err);
    return code == ERR_OK ? ERR_OK : err_wrap(err, code, "--listen-hosts");
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct hosts *hosts = container_of((uv_timer_t *)handle, struct hosts, timer);
    void (*closed)(void *context) = hosts->closed;
    void *context = hosts->closed_context;
    host_service_free(hosts->service);
    net_tls_free(hosts->encrypted);
    free(hosts);
    closed(context);
}

static void turn(struct hosts *hosts)
{
    hosts->wants_turn = false;
    int64_t due_ms = host_service_turn(hosts->service), now_ms = port_now_ms();
    if (hosts->is_port_closed && host_service_is_idle(hosts->service))
        uv_close((uv_handle_t *)&hosts->timer, on_timer_closed);
    else if (due_ms != INT64_MAX)
        uv_timer_start(&hosts->timer, on_timer, due_ms > now_ms ? (uint64_t)(due_ms - now_ms) : 1,
                       0);
}

void hosts_flush(struct hosts *hosts)
{
    if (uv_is_closing((uv_handle_t *)&hosts->timer))
        return;
    if (hosts->knows_key && !hosts->closed)
        net_tls_turn(hosts->encrypted);
    if (hosts->wants_turn)
        turn(hosts);
    port_flush(&hosts->port);
}

static void on_port_closed(void *context)
{
    struct hosts *hosts = context;
    hosts->is_port_closed = true;
    wake(hosts);
}

void hosts_close(struct hosts *hosts, void (*closed)(void *context), void *context)
{
    hosts->closed = closed;
    hosts->closed_context = context;
    host_service_stop(hosts->service);
    port_close(&hosts->port, on_port_closed, hosts);
}
