/* A limit for the bytes in flight that follows the rate at which they are delivered.
 *
 * The limit is a minimum, plus the bytes that were delivered recently: their sum, in which each
 * byte loses half its weight in every half-life. Choose a half-life a little above the time of a
 * delivery without queues. Then
 *   - the limit grows by half or more in each round trip while nothing queues;
 *   - on a saturated path, bytes wait for at most two half-lives, plus the time of the minimum;
 *   - after a pause the limit is small again, because the path may have become slow meanwhile.
 *
 * Zeroed memory has delivered nothing. Times are monotonic.
 */
#ifndef CLUSTER_FLIGHT_H
#define CLUSTER_FLIGHT_H

#include <stdint.h>

#include "proto/base/check.h"

struct flight {
    uint64_t recent_bytes;
    int64_t delivered_ns; /* the time at which recent_bytes had this value */
};

/* Returns what may be in flight beyond the minimum. */
static inline uint64_t flight_allowance(const struct flight *flight, int64_t half_life_ns,
                                        int64_t now_ns)
{
    CHECK(half_life_ns > 0);
    int64_t age_ns = now_ns > flight->delivered_ns ? now_ns - flight->delivered_ns : 0;
    if (age_ns / half_life_ns >= 64)
        return 0;
    /* Each whole half-life halves the bytes. Within the last one they fall linearly, by up to
     * 512/1024. */
    uint64_t bytes = flight->recent_bytes >> (uint64_t)(age_ns / half_life_ns);
    return bytes - bytes * (uint64_t)(age_ns % half_life_ns * 512 / half_life_ns) / 1024;
}

static inline void flight_note_delivery(struct flight *flight, uint64_t bytes, int64_t half_life_ns,
                                        int64_t now_ns)
{
    flight->recent_bytes = flight_allowance(flight, half_life_ns, now_ns) + bytes;
    flight->delivered_ns = now_ns;
}

#endif
