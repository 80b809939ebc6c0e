/* Another program leaves little space on some disks, for some seconds. Nothing is refused, unlike
 * on a full disk. Sometimes a backup stalls on one of them.
 * Only for stores in memory. */
#ifndef TESTS_SIM_SQUEEZE_H
#define TESTS_SIM_SQUEEZE_H

#include <stdint.h>

struct world;

/* All zeros: none. One at a time. */
struct squeeze {
    uint64_t hosts;    /* a bit each */
    int64_t ease_ns;   /* then the disks get almost enough space; INT64_MAX: not any more */
    int64_t finish_ns; /* then they get all of it */
};

/* Begins one, unless one is under way. */
void squeeze_begin(struct world *world);
int64_t squeeze_next_ns(const struct world *world);
void squeeze_step(struct world *world);
void squeeze_end(struct world *world);

#endif
