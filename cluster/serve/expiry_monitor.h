/* Reports what is about to expire (cluster/fleet/expiry_list.h) and the hosts that are locked out
 * (cluster/fleet/lockout.h) in a member's status and metrics.
 *
 * It keeps a copy of the fleet's records, so a report never waits for the store or a quorum. Dates
 * are compared when a report is requested, so an idle member is not woken.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_SERVE_EXPIRY_MONITOR_H
#define CLUSTER_SERVE_EXPIRY_MONITOR_H

#include "cluster/fleet/range_follower.h"
#include "cluster/serve/event_loop.h"
#include "proto/status_report.h"

struct net;

/* Zeroed memory is stopped, and reports nothing. All is private. */
struct expiry_monitor {
    struct event_loop *events; /* NULL: stopped */
    struct net *peer_tls, *client_tls;
    struct range_follower records;
    struct event_alarm alarm;
    int64_t paused_until_ms;
};

/* Borrows its arguments until expiry_monitor_stop. The nets are of net_tls.h, or NULL. */
void expiry_monitor_start(struct expiry_monitor *monitor, struct event_loop *events, struct kv *kv,
                          struct net *peer_tls, struct net *client_tls);
/* Can be repeated. Keep the monitor until the kv has stopped. */
void expiry_monitor_stop(struct expiry_monitor *monitor);

void expiry_monitor_write_status(struct expiry_monitor *monitor, const struct status_writer *to);
void expiry_monitor_write_metrics(struct expiry_monitor *monitor, struct buf *ret);

#endif
