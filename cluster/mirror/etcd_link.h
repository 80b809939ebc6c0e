/* The connection of the feeder for etcd: a grpc_link that tries the endpoints in turn, logs in, and
 * logs in again when the token is rejected. Its stream is the watch. All its calls require a
 * leader.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_MIRROR_ETCD_LINK_H
#define CLUSTER_MIRROR_ETCD_LINK_H

#include "cluster/mirror/etcd_feeder.h"
#include "cluster/mirror/grpc_link.h"

/* context is the etcd_link. Messages are borrowed. */
struct etcd_link_events {
    void (*connected)(void *context); /* and logged in */
    /* err is NULL, or has COMPACTED, DENIED or, for anything else, NO_LEADER. */
    void (*response)(void *context, struct bytes message, const struct err *err);
    void (*watch_response)(void *context, struct bytes message);
    /* The connection is gone, with its request, watch and alarm. why is NULL unless every endpoint
     * has failed since the last grpc_link_establish. */
    void (*lost)(void *context, const struct err *why);
    void (*alarm)(void *context);
    void (*release)(void *context); /* after grpc_link_close: the link's memory may be freed */
};

/* The feeder embeds it, sets the first three fields, and uses grpc for all but requests. */
struct etcd_link {
    const struct feeder_context *daemon;
    const struct etcd_feeder_options *options;
    const struct etcd_link_events *events;
    struct grpc_link *grpc;

    /* private */
    struct etcd_endpoint *endpoints;
    size_t endpoint_count, current;
    struct err failure; /* the most informative one of this round; OK: none */
    const char *path;   /* of request, which is repeated after a login; NULL: there is none */
    struct buf request;
    int login_count; /* since the last response */
    bool is_logging_in;
};

/* Errors: as etcd_feeder_open. Close grpc also after an error. */
enum err_code etcd_link_open(struct etcd_link *link, struct err *err) MUST_USE;
/* Takes message. Requires a connection without a request. */
void etcd_link_request(struct etcd_link *link, const char *path, struct buf *message);
/* Ends the connection, if there is one, calls lost, and connects again at once. */
void etcd_link_restart(struct etcd_link *link);

#endif
