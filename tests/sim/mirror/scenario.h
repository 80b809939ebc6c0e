/* What simulate.c can run. A run is a process, which exits with 1 if a check fails. */
#ifndef TESTS_SIM_MIRROR_SCENARIO_H
#define TESTS_SIM_MIRROR_SCENARIO_H

#include "cluster/platform/clock.h"
#include "proto/base/mutant.h"

#define SCENARIO_TOTALS_MAX 64
#define SCENARIO_MUTANTS_MAX 48
#define SCENARIO_MUTANT(name, text) {MUTANT_##name, #name},

/* Both lists end at the first NULL name. */
struct scenario {
    void (*run)(uint64_t seed, uint64_t *totals, bool is_verbose);
    bool needs_folder; /* a run gets an empty working directory, in memory if possible */
    const char *totals[SCENARIO_TOTALS_MAX]; /* the names of what all runs count */
    struct {
        enum mutant mutant;
        const char *name;
    } mutants[SCENARIO_MUTANTS_MAX];
};

extern const struct scenario mirror_scenario, rollout_scenario, service_scenario, verdict_scenario;

struct scenario_clock {
    struct clock clock;
    int64_t now_ns, wall_offset_ns;
};

void scenario_clock_init(struct scenario_clock *time, int64_t wall_ns);

#endif
