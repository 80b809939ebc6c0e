/* Advances the rollouts of a cluster (proto/rollout.h) while this member is its leader. Every
 * member has a struct rollouts. While no folder has a policy, it costs one idle watch.
 *
 * A member that wrongly believes that it leads does no harm: its writes are guarded (folder.h).
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_ROLLOUTS_H
#define CLUSTER_FLEET_ROLLOUT_ROLLOUTS_H

#include "cluster/fleet/rollout/roster.h"
#include "cluster/platform/clock.h"
#include "proto/base/log.h"

struct range_follower;
struct rollouts;

/* All pointers are borrowed. */
struct rollouts_options {
    struct kv *kv;
    struct clock *clock;
    roster_survey *survey;
    void (*wake)(void *context); /* requests a call of rollouts_turn */
    void (*log)(void *context, enum log_level level, const char *line);
    void *context;
};

/* Logs text about folder, as one line. */
void rollouts_announce(const struct rollouts_options *options, struct bytes folder,
                       struct bytes text);

struct rollouts *rollouts_new(const struct rollouts_options *options);
/* Runs one turn. Returns the ms after which the next turn is due even without a call of wake, or a
 * negative number if none is due. */
int64_t rollouts_turn(struct rollouts *rollouts);
/* Returns this member's copy of the keys from ROLLOUT_PREFIX on, which its turns keep recent. */
const struct range_follower *rollouts_keys(const struct rollouts *rollouts);
/* Calls on_view once in a later turn, with the context of the options. This works on any member,
 * not only on the leader. */
void rollouts_request_view(struct rollouts *rollouts,
                           void (*on_view)(void *context, const struct roster_view *view));
/* Cancels its requests and watches. No turn may follow. */
void rollouts_stop(struct rollouts *rollouts);
/* Call it after rollouts_stop, once the kv has ended all requests. Accepts NULL. */
void rollouts_free(struct rollouts *rollouts);

#endif
