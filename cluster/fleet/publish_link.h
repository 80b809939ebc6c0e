/* A publisher's end of its call (publish_protocol.h): a client (client.h) that uses any member of a
 * credential. It stores nothing.
 *
 * When a member fails, the request is repeated with the next one, for up to PUBLISH_FAILOVER_MS.
 * Each change has one token until it succeeds, so it is made at most once. client_call can fail
 * with:
 *
 *     DENIED      the cluster refuses the credential or the request; nothing has changed
 *     NO_LEADER   no member serves it; nothing has changed
 *     TIMEOUT     a change was sent, and its outcome is unknown
 *
 * Blocks; one thread.
 */
#ifndef CLUSTER_FLEET_PUBLISH_LINK_H
#define CLUSTER_FLEET_PUBLISH_LINK_H

#include "cluster/client/client.h"
#include "cluster/fleet/host_invitation.h"

#define PUBLISH_FAILOVER_MS 30000

/* Connects and authenticates. It gives up at once if no member is reachable. is_interrupted may be
 * NULL; when it returns true, no further member is tried. Close client in any case. */
enum err_code publish_link_open(struct client *client, const struct host_invitation *credential,
                                bool (*is_interrupted)(void), struct err *err) MUST_USE;
/* Returns true if the open client has fallen back to a restored cluster (cluster_choice.h). */
bool publish_link_uses_copy(const struct client *client);
/* Returns an address at which another cluster than the chosen one has responded, or NULL. With
 * is_replaced, it looks for a cluster that "host adopt" has replaced. Otherwise it looks for one
 * with the same adoption: a restored copy of the chosen cluster, or its original. */
const char *publish_link_other_cluster(const struct client *client, bool is_replaced);

#endif
