/* A member's end of the hosts' streams (host_protocol.h). It admits each host (enrolment.h), gives
 * it the feed of the prefix in its record (feeds.h), and keeps its reports (reports.h).
 *
 * Invariants
 *   - No request of a host names a key.
 *   - A message of the feed leaves only after this member has acted on every revocation that is as
 *     old as its content. So a revoked host gets no later change, however far a member is behind.
 *   - Until a peer is admitted, it has the small limits of an unauthenticated client (rpc.h).
 *   - A key has one stream. A host that sends too much is disconnected.
 *   - If a displaced host returns and displaces another stream, two mounts have its key. Its
 *     reports have that problem until the other mount has had time to return.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_HOST_SERVICE_H
#define CLUSTER_FLEET_HOST_SERVICE_H

#include "cluster/platform/clock.h"
#include "cluster/net/key_tls.h"
#include "cluster/rpc/rpc.h"
#include "proto/kv.h"

struct host_service;
struct reports;

struct host_service_options {
    struct kv *kv; /* these three are borrowed */
    struct reports *reports;
    struct clock *clock;
    const char *addresses; /* at which hosts reach this member; "": none. Copied */
    bool (*has_open_clients)(void *context);
    /* The key to prove to hosts; NULL: the cluster has none yet. May be repeated. */
    void (*set_key)(void *context, const struct key_secret *key);
    void (*warn)(void *context, const char *line); /* hosts can cause any number of them */
    void (*wake)(void *context);                   /* requests a call of host_service_turn */
    void *context;
};

struct host_service *host_service_new(const struct host_service_options *options);
/* For a server whose rpc_certificate is the fingerprint of the peer's key. */
struct rpc_host host_service_rpc(struct host_service *service);
/* Returns the time of the next turn that is due without a wake, in monotonic ms. */
int64_t host_service_turn(struct host_service *service);
/* Ends all streams. Turn until it is idle. */
void host_service_stop(struct host_service *service);
bool host_service_is_idle(const struct host_service *service);
/* When it is idle, and its server is closed. */
void host_service_free(struct host_service *service);

/* Returns what a host or publisher is told after a request to kv has failed with err. */
const char *host_service_failure_text(struct kv *kv, const struct err *err);

#endif
