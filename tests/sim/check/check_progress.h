/* What must hold while slowness is the only fault (world/slow_run.h).
 *
 * The limits follow from the parameters of the run, not from what the members measure. A violation
 * is reported with world_stuck, because it costs only progress.
 */
#ifndef TESTS_SIM_CHECK_PROGRESS_H
#define TESTS_SIM_CHECK_PROGRESS_H

#include "tests/sim/world/sim_world.h"

#define PROGRESS_HOSTS_MAX 7

/* A span of a run. At its beginning and at its end, all members have the same log. */
struct progress_span {
    const char *name; /* completes a sentence: "while a file is copied" */
    int64_t began_ns;
    raft_term term;
    size_t first_operation;
    uint64_t link_bytes[PROGRESS_HOSTS_MAX][PROGRESS_HOSTS_MAX];
};

void progress_begin(struct world *world, struct progress_span *span, const char *name);

/* Checks that at most so many terms began. */
void check_elections(struct world *world, const struct progress_span *span, uint64_t terms_max);
/* Checks that no request failed for lack of time. */
void check_no_timeouts(struct world *world, const struct progress_span *span);
/* Checks that no small request waited for more than a few large ones. */
void check_small_requests(struct world *world, const struct progress_span *span);
/* Checks that no link carried much more than the clients wrote. After each of the crashes, what was
 * in flight may be sent again. */
void check_wire_bytes(struct world *world, const struct progress_span *span, int64_t crashes);

/* Returns the time within which the members must have a leader, while the run's slowness lasts. */
int64_t progress_election_ns(const struct world *world);
/* Returns the time within which a copy of so many large puts must end. */
int64_t progress_copy_ns(const struct world *world, int64_t puts);

#endif
