/* The connection of the feeder for etcd. It tries the endpoints in turn, with growing pauses
 * between rounds, and logs in again when the token is rejected. A connection carries one request at
 * a time and one watch stream, and all its calls require a leader.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_MIRROR_ETCD_LINK_H
#define CLUSTER_MIRROR_ETCD_LINK_H

#include "cluster/mirror/etcd_feeder.h"

struct etcd_link;

/* Messages are borrowed. */
struct etcd_link_events {
    void (*connected)(void *context); /* and logged in */
    /* err is NULL, or has COMPACTED, DENIED or, for anything else, NO_LEADER. */
    void (*response)(void *context, struct bytes message, const struct err *err);
    void (*watch_response)(void *context, struct bytes message);
    /* The connection is gone, with its request, watch and alarm. why is NULL unless every endpoint
     * has failed since the last etcd_link_works. */
    void (*lost)(void *context, const struct err *why);
    void (*alarm)(void *context);
};

/* Borrows all arguments. Errors: as etcd_feeder_open. */
enum err_code etcd_link_open(struct etcd_link **ret, const struct feeder_context *daemon,
                             const struct etcd_feeder_options *options,
                             const struct etcd_link_events *events, void *context,
                             struct err *err) MUST_USE;
/* No event follows. closed runs later, after the link was freed. */
void etcd_link_close(struct etcd_link *link, void (*closed)(void *context));

/* These need a connection. The first two take message. */
void etcd_link_request(struct etcd_link *link, const char *path, struct buf *message);
void etcd_link_send_to_watch(struct etcd_link *link, struct buf *message);
void etcd_link_set_alarm(struct etcd_link *link, int64_t delay_ms);
void etcd_link_pause(struct etcd_link *link, bool is_paused);
void etcd_link_works(struct etcd_link *link);

/* Both end the connection, if there is one, and call lost. The second connects again at once. */
void etcd_link_fail(struct etcd_link *link, const struct err *why);
void etcd_link_restart(struct etcd_link *link);

/* Returns the endpoint that is connected, or NULL. */
const char *etcd_link_endpoint(const struct etcd_link *link);

#endif
