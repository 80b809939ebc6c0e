/* A member's view of the fleet's records (records.h). It follows their changes, and maintains
 * those that members write: the fleet key, this member's addresses, and no address of a member
 * that was removed.
 *
 * Callbacks run in those of the kv. Loop thread only.
 */
#ifndef CLUSTER_FLEET_REGISTRY_H
#define CLUSTER_FLEET_REGISTRY_H

#include "cluster/fleet/records.h"
#include "proto/feed.h"

struct registry;

struct registry_state {
    bool has_key;
    struct key_secret key;
    struct buf directory; /* fleet_directory_format; empty without a key */
    struct feed_adoptions adoptions;
    struct buf erasures; /* for fleet_erasure_find */
    struct arena arena;  /* of their prefixes */
};

struct registry_options {
    struct kv *kv;
    const char *addresses; /* of this member; "": it has none. Copied */
    /* Returns true if this member's client port requires neither a certificate nor a login. The
     * result is stored in the member's record, so that "host invite" can warn of it. */
    bool (*has_open_clients)(void *context);
    /* state was read for the first time, or may have changed. It is borrowed until the next one. */
    void (*loaded)(void *context, const struct registry_state *state);
    /* The record of a host has changed at revision. invitation is 0 if it was deleted. */
    void (*host_changed)(void *context, const struct member_key *id, uint64_t invitation,
                         kv_rev revision);
    void (*retry)(void *context, const struct fleet_retry *retry, kv_rev revision);
    /* Changes may have been missed. */
    void (*reset)(void *context);
    /* A result of the functions below may have changed. */
    void (*wake)(void *context);
    void *context;
};

struct registry *registry_new(const struct registry_options *options);
/* Retries what has failed, and notices changes of the membership. Call it every second. */
void registry_tick(struct registry *registry);
/* Returns true if the state is loaded, and every later change will be reported. */
bool registry_is_ready(const struct registry *registry);
/* Returns the time of the last adoption, also of one before a restore (feed_adoptions.known). */
kv_time registry_adopted(const struct registry *registry);
/* Returns true if the rank of this cluster (cluster_choice.h) is above rank_max, where 0 accepts
 * any. A caller may then still be served, if its invitation is newer than the restore. */
bool registry_exceeds_rank(const struct registry *registry, uint64_t rank_max);
/* Returns true if all changes of hosts up to revision have been reported. Otherwise wake follows.
 * This member must have applied revision. */
bool registry_confirm(struct registry *registry, kv_rev revision);

/* Only wake is called afterwards. */
void registry_stop(struct registry *registry);
bool registry_is_idle(const struct registry *registry);
void registry_free(struct registry *registry); /* when idle */

#endif
