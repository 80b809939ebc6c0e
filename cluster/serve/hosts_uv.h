/* The port of --listen-hosts: TLS with the fleet key, and the hosts' service
 * (cluster/fleet/host_service.h). It has its own queue of handshakes, and shares the memory budget
 * with etcd's clients.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_SERVE_HOSTS_UV_H
#define CLUSTER_SERVE_HOSTS_UV_H

#include "cluster/serve/port_uv.h"
#include "cluster/start/start.h"

struct hosts;
struct node;
struct reports;

/* Borrows start for the call, and the others until closed. Errors as net_listen; *ret is to be
 * closed then, too. */
enum err_code hosts_open(struct hosts **ret, struct ports *ports, const struct start *start,
                         struct node *node, struct reports *reports, struct err *err) MUST_USE;
/* Call it after ports->want_flush. */
void hosts_flush(struct hosts *hosts);
/* Flush until closed runs. The node must answer until then. */
void hosts_close(struct hosts *hosts, void (*closed)(void *context), void *context);

#endif
