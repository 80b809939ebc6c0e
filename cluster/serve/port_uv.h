/* An RPC server (cluster/rpc/server.h) on a libuv loop, with its net and its timer.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_SERVE_PORT_UV_H
#define CLUSTER_SERVE_PORT_UV_H

#include <uv.h>

#include "cluster/rpc/server.h"

/* What the ports of a member share. */
struct ports {
    uv_loop_t *loop;
    struct budgets budgets;
    bool waits_for_addresses;          /* start_waits_for_addresses */
    void (*want_flush)(void *context); /* has port_flush called at the end of this turn */
    void (*say)(void *context, const char *line);
    void (*announce)(void *context, const char *line); /* as in struct clients_options */
    void *context;

    /* private */
    int64_t log_period_ms; /* its start */
    size_t log_lines;      /* in this period, including the suppressed ones */
};

struct port {
    struct ports *ports;
    struct net *net;
    struct rpc_server *server; /* NULL: not open */

    /* private */
    uv_timer_t timer; /* for the server's next alarm */
    void (*closed)(void *context);
    void *closed_context;
};

/* Logs how many warnings were suppressed, if their period is over. Call it every second. */
void ports_end_log_period(struct ports *ports);

/* As in struct net_uv_options. */
struct port_limits {
    size_t streams_max, descriptors_reserved;
    int replace_after_ms, outage_ms;
};

void port_init(struct port *port, struct ports *ports, struct port_limits limits);
/* The caller sets net, address, host and certificate of options. Errors as net_listen. */
enum err_code port_open(struct port *port, struct rpc_server_options *options,
                        struct err *err) MUST_USE;
void port_flush(struct port *port);
/* After port_init. closed runs once, later. */
void port_close(struct port *port, void (*closed)(void *context), void *context);

/* For options with callbacks; context is the port. */
int64_t port_now_ms(void);
void port_want_flush(void *context);
/* Logs a line that clients can cause, at a limited rate. */
void port_warn(void *context, const char *line);

#endif
