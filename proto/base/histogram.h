/* A latency histogram with power-of-two buckets, for monitoring. Zeroed memory is an empty
 * histogram. A histogram is filled and read with one and the same scale. */
#ifndef PROTO_HISTOGRAM_H
#define PROTO_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#define HISTOGRAM_BOUNDS_MAX 16

/* The upper bounds of the buckets: first_ns, twice that, and so on. */
struct histogram_scale {
    int64_t first_ns;
    size_t bound_count;
};

/* 1 ms to 8 s, as in etcd's disk metrics */
#define HISTOGRAM_COARSE ((struct histogram_scale){1000000, 14})
/* 0.1 ms to 3 s, as in etcd's round-trip times */
#define HISTOGRAM_FINE ((struct histogram_scale){100000, HISTOGRAM_BOUNDS_MAX})

struct histogram {
    /* up to each bound, and above the last; not cumulative */
    uint64_t counts[HISTOGRAM_BOUNDS_MAX + 1];
    uint64_t sum_us;
};

static inline void histogram_add(struct histogram *histogram, struct histogram_scale scale,
                                 int64_t took_ns)
{
    size_t place = 0;
    while (place < scale.bound_count && took_ns > scale.first_ns << place)
        place++;
    histogram->counts[place]++;
    histogram->sum_us += took_ns > 0 ? ((uint64_t)took_ns + 500) / 1000 : 0;
}

#endif
