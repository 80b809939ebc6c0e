/* Serves etcd clients: a server (cluster/rpc/server.h) with the services of cluster/api. It runs on
 * the member's loop and has its own net, whose streams time out later than those between members.
 * Clients connect to the --listen-client port, if one is set, or to the local socket (socket.h).
 * A second server on the --listen-metrics port serves only health and metrics, without TLS. A third
 * feeds client mounts (hosts_uv.h).
 *
 * Loop thread only.
 */
#ifndef CLUSTER_CLIENTS_H
#define CLUSTER_CLIENTS_H

#include <stdbool.h>

#include "cluster/audit/audit.h"
#include "cluster/platform/settler.h"
#include "cluster/rpc/budget.h"
#include "cluster/start/start.h"
#include "proto/base/bytes.h"

/* A peer that acknowledges nothing for this long is absent. Hosts and monitors are disconnected
 * then, because they notice an outage themselves. For etcd's clients, see RPC_OUTAGE_MAX_MS. */
#define CLIENTS_SILENCE_MAX_MS 20000
/* How long open calls may continue at a stop. It is short, because a watch never ends by itself. */
#define CLIENTS_GRACE_MS 500
/* File descriptors that clients never get. They remain for the store's files, the log, the peers,
 * the mount and the local socket. */
#define CLIENTS_DESCRIPTORS_RESERVED 1536
#define CLIENTS_MONITORS_MAX 64  /* connections to the metrics port */
#define CLIENTS_LOG_LINES_MAX 10 /* about clients in each period; the rest is counted */
#define CLIENTS_LOG_PERIOD_MS 10000

struct clients;
struct access;
struct node;
struct reports;
struct uv_loop_s;
struct worker;

struct clients_options {
    struct uv_loop_s *loop;
    const struct start *start; /* where it listens; borrowed for the call */
    struct node *node;
    struct reports *reports;
    struct budgets budgets;            /* outlive the clients */
    struct access *access;             /* these two outlive the clients, */
    struct worker *worker;             /* and its jobs are done before access ends */
    void (*want_flush)(void *context); /* has clients_flush called at the end of this turn */
    /* Logs a line, such as that a client's certificate was refused. */
    void (*say)(void *context, const char *line);
    struct audit_log audit; /* for administrative calls */
    /* a warning for both the log and the user who waits for the start */
    void (*announce)(void *context, const char *line);
    /* The response to a client's change waits until programs on this host see the change. is_told
     * returns true if they do already. Otherwise, settle calls back once the kernel's caches are
     * invalidated. */
    bool (*is_told)(void *context);
    settle_call settle;
    void (*write_more_metrics)(void *context, struct buf *ret); /* as in struct api */
    void *context;                                              /* also of closed */
};

/* Listens on the addresses in options->start, if there are any. Errors: those of net_listen and
 * net_tls_new. *ret must be closed after an error too. */
enum err_code clients_open(struct clients **ret, const struct clients_options *options,
                           struct err *err) MUST_USE;
/* Takes over fd, a connection of the local socket. first has the bytes that were already read from
 * it. is_trusted: see rpc_is_trusted. */
void clients_take(struct clients *clients, int fd, struct bytes first, bool is_trusted);
/* Returns the encrypted net of the client port, until clients_close; NULL: it has none. */
struct net *clients_tls(const struct clients *clients);
/* Sends the output of this loop iteration. */
void clients_flush(struct clients *clients);
/* closed runs once, later; everything is freed before it. The node answers until then. */
void clients_close(struct clients *clients, void (*closed)(void *context));

#endif
