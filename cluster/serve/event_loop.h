/* The event loop of a daemon, for a member or a client mount. It runs the turns of its owner, and
 * offers descriptors to poll, alarms, signals, worker threads and calls from other threads.
 *
 * All calls are for the thread that created it, except event_loop_post. The process must not fork
 * without exec once a worker has run.
 */
#ifndef CLUSTER_SERVE_EVENT_LOOP_H
#define CLUSTER_SERVE_EVENT_LOOP_H

#include "cluster/platform/worker.h"
#include "cluster/rpc/budget.h"

struct event_loop;
struct uv_loop_s;

/* These run in this order at the end of an iteration, after its I/O and timers. */
struct event_loop_owner {
    /* After event_loop_want_turn, or when it is due. Returns when the next turn is due, in
     * monotonic ns; INT64_MAX: never. */
    int64_t (*turn)(void *context);
    void (*flush)(void *context); /* after event_loop_want_flush; may be NULL */
    void (*check)(void *context); /* in every iteration */
    void *context;
};

struct event_loop *event_loop_new(const struct event_loop_owner *owner);
/* Waits for all jobs, and runs their done. No job may be submitted afterwards. Can be repeated. */
void event_loop_end_workers(struct event_loop *loop);
/* Includes event_loop_end_workers, runs the calls that were posted, and closes all handles. The
 * owner is not called any more. */
void event_loop_free(struct event_loop *loop);

/* Runs until event_loop_stop. */
void event_loop_run(struct event_loop *loop);
void event_loop_stop(struct event_loop *loop);
/* The loop does not sleep before the turn or flush. */
void event_loop_want_turn(struct event_loop *loop);
void event_loop_want_flush(struct event_loop *loop);

struct uv_loop_s *event_loop_uv(struct event_loop *loop);
struct worker *event_loop_worker(struct event_loop *loop);
/* Returns the memory budgets of all connections of this process. */
struct budgets event_loop_budgets(const struct event_loop *loop);

/* Runs call(context) on the loop, soon, once. Any thread. */
void event_loop_post(struct event_loop *loop, void (*call)(void *context), void *context);
/* Returns the only descriptor that event_loop_post uses. */
int event_loop_post_fd(const struct event_loop *loop);

/* Embedded in its owner, who stops it before the descriptor is closed. */
struct event_poll {
    int fd;
    void (*readable)(struct event_poll *poll);
    void *handle; /* the loop's; NULL: stopped */
};
void event_poll_start(struct event_loop *loop, struct event_poll *poll);
/* Called by a poll's readable when it has answered a caller and found nothing more to read. Lets
 * that caller run, and returns true if the descriptor is to be read again at once, which saves an
 * iteration of the loop. Returns false if the loop has other work, does not spin, or has not polled
 * for 200 µs. */
bool event_loop_linger(struct event_loop *loop);
/* Lets the loop sleep at once. Call it if the next event needs this very core: polling would only
 * delay it, and each yield may give a time slice to a third program. */
void event_loop_end_spin(struct event_loop *loop);
void event_poll_stop(struct event_poll *poll); /* can be repeated */

/* Embedded in its owner, who stops it before it is freed. */
struct event_alarm {
    void (*fire)(struct event_alarm *alarm);
    void *handle; /* the loop's; NULL: never set */
};
/* Replaces the previous time. Negative: never. */
void event_alarm_set(struct event_loop *loop, struct event_alarm *alarm, int64_t delay_ms);
void event_alarm_stop(struct event_alarm *alarm); /* can be repeated */

/* Delivers SIGTERM and SIGINT on the loop. Call it once, on the loop's thread, which blocks them
 * from then on. One that the loop no longer receives stays pending, also across execve(2). */
void event_loop_on_stop_signal(struct event_loop *loop, void (*caught)(void *context, int number),
                               void *context);

#endif
