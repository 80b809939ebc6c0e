#include "cluster/serve/port_uv.h"

#include <stdio.h>

#include "cluster/platform/clock.h"
#include "cluster/net/net_uv.h"
#include "cluster/serve/clients.h"

#define KERNEL_UNSENT_MAX (256 * KIB)

int64_t port_now_ms(void)
{
    return clock_monotonic_ns(clock_system()) / NS_PER_MS;
}

void port_want_flush(void *context)
{
    const struct ports *ports = ((struct port *)context)->ports;
    ports->want_flush(ports->context);
}

void ports_end_log_period(struct ports *ports)
{
    char line[80];
    if (port_now_ms() - ports->log_period_ms < CLIENTS_LOG_PERIOD_MS)
        return;
    if (ports->log_lines > CLIENTS_LOG_LINES_MAX) {
        (void)snprintf(line, sizeof(line), "%zu more warnings about clients were suppressed",
                       ports->log_lines - CLIENTS_LOG_LINES_MAX);
        ports->say(ports->context, line);
    }
    ports->log_lines = 0;
}

void port_warn(void *context, const char *line)
{
    struct ports *ports = ((struct port *)context)->ports;
    ports_end_log_period(ports);
    if (!ports->log_lines)
        ports->log_period_ms = port_now_ms();
    if (++ports->log_lines <= CLIENTS_LOG_LINES_MAX)
        ports->say(ports->context, line);
}

static void on_timer(uv_timer_t *timer)
{
    rpc_server_tick(container_of(timer, struct port, timer)->server);
}

static void set_alarm(void *context, int64_t at_ms)
{
    struct port *port = context;
    int64_t delay_ms = at_ms - port_now_ms();
    /* libuv counts the delay from its cached time, which is that of the iteration's start. */
    uv_update_time(port->timer.loop);
    uv_timer_start(&port->timer, on_timer, delay_ms > 0 ? (uint64_t)delay_ms : 0, 0);
}

static void announce(void *context, const char *line)
{
    const struct ports *ports = ((struct port *)context)->ports;
    ports->announce(ports->context, line);
}

void port_init(struct port *port, struct ports *ports, struct port_limits limits)
{
    struct net_uv_options options = {.silence_ms = CLIENTS_SILENCE_MAX_MS,
                                     .context = port,
                                     .say_waiting = ports->waits_for_addresses ? port_warn : NULL,
                                     .say_loopback = announce,
                                     .say_full = port_warn,
                                     .streams_max = limits.streams_max,
                                     .descriptors_reserved = limits.descriptors_reserved,
                                     .replace_after_ms = limits.replace_after_ms,
                                     .outage_ms = limits.outage_ms,
                                     .kernel_unsent_max = KERNEL_UNSENT_MAX};
    *port = (struct port){.ports = ports, .net = net_uv_new(ports->loop, &options)};
    CHECK(uv_timer_init(ports->loop, &port->timer) == 0);
}

enum err_code port_open(struct port *port, struct rpc_server_options *options, struct err *err)
{
    options->budgets = port->ports->budgets;
    options->now_ms = port_now_ms;
    options->set_alarm = set_alarm;
    options->want_flush = port_want_flush;
    options->warn = port_warn;
    options->context = port;
    return rpc_server_open(&port->server, options, err);
}

void port_flush(struct port *port)
{
    if (port->server)
        rpc_server_flush(port->server);
}

/* ---- closing: the server, the net, the timer ---- */

static void on_timer_closed(uv_handle_t *handle)
{
    struct port *port = container_of((uv_timer_t *)handle, struct port, timer);
    port->closed(port->closed_context);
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

void port_close(struct port *port, void (*closed)(void *context), void *context)
{
    port->closed = closed;
    port->closed_context = context;
    if (port->server)
        rpc_server_close(port->server, CLIENTS_GRACE_MS, on_server_closed);
    else
        on_server_closed(port);
}
