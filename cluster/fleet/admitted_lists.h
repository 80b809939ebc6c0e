/* The admitted hosts of all running rollouts (proto/rollout.h), decoded for the feeds.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ADMITTED_LISTS_H
#define CLUSTER_FLEET_ADMITTED_LISTS_H

#include "proto/rollout.h"

struct admitted_lists {
    struct bytes folders[ROLLOUT_FOLDERS_MAX];
    struct rollout_admitted lists[ROLLOUT_FOLDERS_MAX];
    size_t count;
};

/* stored has the keys below ROLLOUT_ADMITTED_PREFIX, and is borrowed. Skips malformed ones. */
void admitted_lists_set(struct admitted_lists *all, const struct kv_range_result *stored);
/* Returns the target to which host is admitted, or 0. */
kv_rev admitted_lists_find_target(const struct admitted_lists *all, uint64_t host);
/* Returns the newest test of the folders that overlap prefix, or 0. */
uint64_t admitted_lists_find_test(const struct admitted_lists *all, struct bytes prefix);

#endif
