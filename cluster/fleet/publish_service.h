/* A member's end of the publishers' calls (publish_protocol.h). It authenticates each, and serves
 * its requests through publish_guard.h.
 *
 * Invariants
 *   - The result of a read leaves only after a later linearizable read has found the credential. So
 *     a read that ends after a revocation yields nothing, however far this member is behind.
 *   - A change that an earlier attempt has made is answered with that revision.
 *   - A call has one request at a time, and a credential a bounded number of calls.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_PUBLISH_SERVICE_H
#define CLUSTER_FLEET_PUBLISH_SERVICE_H

#include "cluster/fleet/host_service.h"
#include "cluster/fleet/registry.h"

struct publish_service;

/* Borrows options and registry. */
struct publish_service *publish_service_new(const struct host_service_options *options,
                                            const struct registry *registry);
/* Returns the method for PUBLISH_CALL_PATH. Its begin must call publish_service_begin. */
struct rpc_method publish_service_method(void (*begin)(struct rpc_call *call));
void publish_service_begin(struct publish_service *service, struct rpc_call *call);
/* Ends idle calls. Call it every second. */
void publish_service_tick(struct publish_service *service);

/* Ends all calls. options->wake runs when a request of one has ended. */
void publish_service_stop(struct publish_service *service);
bool publish_service_is_idle(const struct publish_service *service);
void publish_service_free(struct publish_service *service); /* when idle and without calls */

#endif
