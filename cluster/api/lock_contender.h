/* A contender for a lock or an election. Runs etcd's recipe on behalf of a client:
 *
 *     Each contender for NAME creates the key NAME/LEASE. The key with the lowest create revision
 *     holds the lock. Every other contender waits until the key created just before its own is
 *     deleted, and then checks again.
 *
 * Each key is attached to its owner's lease, so an owner that disappears loses the lock. If a
 * client disconnects while waiting, its key is deleted. Loop thread only.
 */
#ifndef CLUSTER_API_LOCK_CONTENDER_H
#define CLUSTER_API_LOCK_CONTENDER_H

#include "cluster/api/guard.h"
#include "cluster/api/reply.h"
#include "cluster/api/watch_quota.h"

struct lock_contender {
    struct rpc_call *call; /* NULL: it has ended */
    struct api *api;       /* may have been freed once call is NULL */
    struct kv *kv;
    struct bytes name, prefix, prefix_end, key, value; /* in arena */
    int64_t lease;
    kv_rev created;  /* create revision of key; 0: it is not there yet */
    kv_rev revision; /* of the answer */
    /* sends the answer; the contender is freed when it returns */
    void (*won)(struct lock_contender *contender);
    /* private */
    struct arena arena;
    struct guard guard;               /* the authenticated client */
    const struct auth_client *client; /* points into guard; NULL: its requests are not checked */
    struct kv_request request;
    void (*next)(struct lock_contender *contender);
    struct kv_compare compare;
    struct kv_op ops[2];
    struct kv_watch watch;
    struct watch_charge charge; /* from the first wait until the call ends */
};

/* Takes part for the client of call; name and value are copied. lease 0: one of a minute is
 * granted. */
void lock_contender_begin(struct rpc_call *call, struct bytes name, struct bytes value,
                          int64_t lease, void (*won)(struct lock_contender *contender));
/* For struct rpc_method: the state of the call is the struct lock_contender, or NULL. */
void lock_contender_ended(struct rpc_call *call);

/* Fills in a range that reads the oldest key below prefix, which is that of the lock's holder. */
void lock_contender_first(struct bytes prefix, struct bytes prefix_end, struct kv_range *ret);
/* "NAME/" and the end of what begins so, in the arena. */
void lock_contender_prefix(struct arena *arena, struct bytes name, struct bytes *ret_prefix,
                           struct bytes *ret_end);

#endif
