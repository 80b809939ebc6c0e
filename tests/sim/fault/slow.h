/* Slow links and slow disks. A set of hosts is a bit for each host's number.
 *
 * In ordinary runs they are faults like others, which come and go. world/slow_run.h uses them as
 * the only fault.
 */
#ifndef TESTS_SIM_SLOW_H
#define TESTS_SIM_SLOW_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/door/sim_net.h"

struct world;

struct slow_links {
    uint64_t hosts;           /* the links from and to them are slow */
    struct sim_net_rate rate; /* of each link */
    bool shares_uplink;       /* instead, the rate is that of all that one of them sends */
    int64_t round_trip_ns;
};

struct slow_faults {
    int64_t links_end_ns; /* 0: no end is due */
    uint64_t disks;       /* hosts whose disks have ever been slow */
};

/* Replaces the slow links. */
void slow_set_links(struct world *world, const struct slow_links *links);
/* Lets each flush of the hosts take between min_ns and max_ns, until slow_end_disks. */
void slow_set_disks(struct world *world, uint64_t hosts, int64_t min_ns, int64_t max_ns);
/* Lets no flush that the host begins within span_ns end before that time is over. */
void slow_hang_disk(struct world *world, uint64_t host, int64_t span_ns);
void slow_end_disks(struct world *world);
/* Makes all links and disks fast. Returns when the bytes and flushes that began slowly are done. */
int64_t slow_end(struct world *world);

/* The faults of ordinary runs. */
void slow_draw_links(struct world *world);
void slow_draw_disks(struct world *world);
void slow_draw_hang(struct world *world);
int64_t slow_next_ns(const struct world *world);
void slow_step(struct world *world);

#endif
