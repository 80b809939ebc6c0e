/* Advances the rollouts of a cluster (proto/rollout.h) while this member is its leader. Every
 * member has one. Without a policy it costs one idle watch.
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

/* All is borrowed. */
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
/* Returns the ms until the next turn that is due without a wake; negative: none. */
int64_t rollouts_turn(struct rollouts *rollouts);
/* Returns this member's copy of the keys from ROLLOUT_PREFIX on, which its turns keep recent. */
const struct range_follower *rollouts_keys(const struct rollouts *rollouts);
/* Calls on_view once in a later turn, with the context of the options. Any member may. */
void rollouts_request_view(struct rollouts *rollouts,
                           void (*on_view)(void *context, const struct roster_view *view));
/* Cancels its requests and watches. No turn may follow. */
void rollouts_stop(struct rollouts *rollouts);
/* Call it after rollouts_stop, once the kv has ended all requests. Accepts NULL. */
void rollouts_free(struct rollouts *rollouts);

#endif
