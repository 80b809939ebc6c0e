/* One request of the leader's rollouts at a time, with the memory that it borrows.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_TASK_H
#define CLUSTER_FLEET_ROLLOUT_TASK_H

#include "cluster/fleet/fleet_txn.h"
#include "proto/author.h"
#include "proto/history.h"

struct task {
    /* filled in by the caller; all else is zeroed */
    struct kv *kv;
    void (*wake)(void *context); /* is called when the request has ended */
    void *context;

    enum { TASK_IDLE, TASK_RUNNING, TASK_ENDED } state;
    enum err_code code;        /* ENDED */
    struct kv_request request; /* ENDED: has the result */
    struct fleet_txn txn;      /* the caller fills it in while IDLE, and task_write submits it */

    /* private */
    struct history_query query;
    struct history_change change;
    struct author author;
    struct arena arena;
};

/* These need an idle task, and copy what they are given. */
void task_write(struct task *task);
void task_query(struct task *task, struct history_query query);
void task_change(struct task *task, struct history_change change);
/* The note of the change also names requester, as "user@host". */
void task_change_for(struct task *task, struct bytes requester, struct history_change change);

/* Returns true if an ended task may succeed when it is repeated. */
bool task_may_retry(const struct task *task);
/* Makes an ended task idle. Then it holds no memory. */
void task_reset(struct task *task);
/* Asks a running task to end soon. */
void task_cancel(struct task *task);

#endif
