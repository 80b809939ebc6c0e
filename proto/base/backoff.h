/* Exponential back-off: a pause that doubles after each failure, up to a maximum. All times of a
 * call have the same unit. Callers add their own jitter. */
#ifndef PROTO_BASE_BACKOFF_H
#define PROTO_BASE_BACKOFF_H

#include <stdint.h>

#define BACKOFF_UNLIMITED INT64_MAX

/* Returns first * 2^doublings, but at most max. Neither time may be negative. Never overflows. */
static inline int64_t backoff_pause(int64_t first, int64_t max, uint64_t doublings)
{
    uint64_t shift = doublings < 63 ? doublings : 63;
    return first > max >> shift ? max : first << shift;
}

/* Returns the pause that follows previous, which is 0 before the first failure. */
static inline int64_t backoff_next(int64_t first, int64_t max, int64_t previous)
{
    return previous ? backoff_pause(previous, max, 1) : backoff_pause(first, max, 0);
}

#endif
