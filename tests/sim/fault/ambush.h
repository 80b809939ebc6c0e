/* Ambushes: partitions that wait for the instant in which they endanger reads. A partition at a
 * random time seldom hits a window of a few milliseconds. They come beside the faults of faults.c,
 * one at a time, and end after a second. They inspect members only to choose that instant.
 */
#ifndef TESTS_SIM_AMBUSH_H
#define TESTS_SIM_AMBUSH_H

#include <stdint.h>

#include "proto/base/entry.h"

struct sim_host;
struct world;

enum ambush_stage {
    AMBUSH_IDLE,
    /* An ambush begins with one of these. */
    AMBUSH_HOLDER,            /* cuts off a holder that has just renewed its lease */
    AMBUSH_HOLDER_AND_LEADER, /* the same, and the leadership moves */
    AMBUSH_SUSPEND,           /* suspends such a holder */
    AMBUSH_FULL_DISK,         /* fills its disk, so that it renews and acknowledges nothing */
    AMBUSH_GRANT,             /* delays a grant on its way; then DELAYING */
    AMBUSH_MARK,              /* removes the mark of a holder; then UNMARKED */
    AMBUSH_LEADER,            /* transfers the leadership; then CANDIDATE */
    /* Later stages. */
    AMBUSH_DELAYING,  /* then HOLDER */
    AMBUSH_UNMARKED,  /* as HOLDER_AND_LEADER, once the holder has applied the change */
    AMBUSH_CANDIDATE, /* cuts off the old leader and another host, before they hear of the term */
    AMBUSH_SPRUNG,
};

struct ambush {
    enum ambush_stage stage;
    int64_t until_ns; /* the end of the stage */
    uint64_t target;  /* the number of a host; 0: any */
    raft_term term;   /* of the old leader */
    uint64_t cut[64]; /* what it has added to world.cut */
};

int64_t ambush_next_ns(const struct world *world);
void ambush_step(struct world *world);
/* Called after each step of a host that is up. */
void ambush_after(struct world *world, struct sim_host *host);

#endif
