#include "cluster/member/node_metrics.h"

#include "cluster/member/node_internal.h"

/* An empty store has revision 1. Until the first compaction, the history begins with this one. */
#define FIRST_WRITE_REVISION 2

const struct peers *node_peers(const struct node *node)
{
    return node->common.peers;
}

const struct mount_metrics *node_mount_metrics(const struct node *node)
{
    struct kv_observer *observer = node->applier.observer;
    return observer && observer->metrics ? observer->metrics(observer) : NULL;
}

struct fleet_link *node_fleet_link(struct node *node)
{
    return &node->fleet_link;
}

bool node_history_age(const struct node *node, int64_t *ret_ns)
{
    const struct common *common = &node->common;
    struct store_history history;
    struct err err;
    if (common->fault_code != ERR_OK || common_store_is_held(common))
        return false;
    store_history_get(common->store, &history);
    kv_time now = clock_wall_ns(common->clock), since = history.since ? history.since : now;
    if (!history.since && history.revision >= FIRST_WRITE_REVISION &&
        store_time(common->store, FIRST_WRITE_REVISION, &since, &err) != ERR_OK)
        return false;
    *ret_ns = now > since ? now - since : 0;
    return true;
}
