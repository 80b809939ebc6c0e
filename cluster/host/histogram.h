/* A latency histogram with power-of-two buckets, for monitoring. Zeroed memory is an empty
 * histogram. */
#ifndef CLUSTER_HISTOGRAM_H
#define CLUSTER_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#define HISTOGRAM_BOUNDS 14 /* 1, 2, 4 .. 8192 ms: the bounds of etcd's */

struct histogram {
    /* up to each bound, and above the last; not cumulative */
    uint64_t counts[HISTOGRAM_BOUNDS + 1];
    uint64_t sum_us;
};

static inline void histogram_add(struct histogram *histogram, int64_t took_ns)
{
    size_t place = 0;
    while (place < HISTOGRAM_BOUNDS && took_ns > (INT64_C(1000000) << place))
        place++;
    histogram->counts[place]++;
    histogram->sum_us += took_ns > 0 ? (uint64_t)took_ns / 1000 : 0;
}

#endif
