/* How long commands wait.
 *
 * A server is frozen if it shows no sign of life within the patience, although it was sent a probe
 * that needs neither a quorum nor the disk. Long work does not make a server frozen, because it
 * answers probes meanwhile.
 *
 * A deadline is a time of the monotonic clock in ms. A negative timeout means no limit.
 */
#ifndef CLUSTER_PATIENCE_H
#define CLUSTER_PATIENCE_H

#include <limits.h>

#include "cluster/platform/clock.h"
#include "proto/base/limits.h"

#define PATIENCE_DEFAULT_MS 10000 /* a slow disk can block a member's loop for seconds */
#define DEADLINE_NONE INT64_MAX
#define FROZEN_ADVICE "it may be frozen: check its process and its disk"

/* Returns the patience for a value of --command-timeout, where 0 means that none was given. */
static inline int patience_ms(int command_timeout_ms)
{
    return command_timeout_ms ? command_timeout_ms : PATIENCE_DEFAULT_MS;
}

static inline int64_t deadline_now_ms(void)
{
    return clock_monotonic_ns(clock_system()) / NS_PER_MS;
}

static inline int64_t deadline_after_ms(int timeout_ms)
{
    return timeout_ms < 0 ? DEADLINE_NONE : deadline_now_ms() + timeout_ms;
}

static inline int64_t deadline_earlier(int64_t one_ms, int64_t other_ms)
{
    return one_ms < other_ms ? one_ms : other_ms;
}

/* Returns the timeout that ends at until_ms; 0 if that has passed. */
static inline int deadline_left_ms(int64_t until_ms)
{
    if (until_ms == DEADLINE_NONE)
        return -1;
    int64_t left = until_ms - deadline_now_ms();
    return left < 0 ? 0 : left > INT_MAX ? INT_MAX : (int)left;
}

#endif
