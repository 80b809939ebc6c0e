/* The scenario of mirrors and their feeds with faults. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/mirror/checked.h"
#include "tests/sim/mirror/scenario.h"

#define HOST_COUNT 5
#define STEPS 2500
#define SETTLE_STEPS_MAX 20000

/* The first four strike a host, and the others a member or the cluster. "guards" switches whether
 * the keys of etcd's clients are private, and "days" advances the clock by up to twice the history
 * of a mirror. */
#define FAULTS(X)                                                                                  \
    X(kills)                                                                                       \
    X(stops)                                                                                       \
    X(cuts)                                                                                        \
    X(full_disks)                                                                                  \
    X(member_restarts)                                                                             \
    X(lost_quorums)                                                                                \
    X(restores)                                                                                    \
    X(rollbacks)                                                                                   \
    X(adoptions)                                                                                   \
    X(erasures)                                                                                    \
    X(guards)                                                                                      \
    X(days)

enum fault {
#define X(name) FAULT_##name,
    FAULTS(X)
#undef X
        FAULT_COUNT
};

enum { TOTAL_ENTRIES = FAULT_COUNT, TOTAL_SEEDS };

struct run {
    struct scenario_clock time;
    struct rand rand;
    struct source source;
    struct host hosts[HOST_COUNT];
    struct checked checked; /* of the last host */
    uint64_t *totals;
};

static size_t below(struct run *run, size_t bound)
{
    return (size_t)rand_below(&run->rand, bound);
}

static void inject(struct run *run, enum fault fault)
{
    struct source *source = &run->source;
    struct host *host = &run->hosts[below(run, HOST_COUNT)];
    struct source_member *member = &source->members[below(run, SOURCE_MEMBERS)];
    run->totals[fault]++;
    switch (fault) {
    case FAULT_kills:
        host_crash(host);
        break;
    case FAULT_stops:
        host_stop_cleanly(host);
        break;
    case FAULT_cuts:
        host_disconnect(host);
        break;
    case FAULT_full_disks:
        host_fill_disk(host, below(run, 3) == 0);
        break;
    case FAULT_member_restarts:
        source_restart_member(member);
        break;
    case FAULT_lost_quorums:
        member->has_quorum = below(run, 3);
        break;
    case FAULT_restores:
        source_go_back(source, true);
        break;
    case FAULT_rollbacks:
        source_go_back(source, false);
        break;
    case FAULT_adoptions:
        source_adopt(source);
        break;
    case FAULT_erasures:
        source_erase(source);
        break;
    case FAULT_guards:
        source->is_guarded = !source->is_guarded;
        break;
    default:
        run->time.now_ns += (int64_t)below(run, 2 * MIRROR_HISTORY_S) * NS_PER_S;
        break;
    }
}

static void step(struct run *run)
{
    run->time.now_ns += (int64_t)below(run, 40) * NS_PER_MS;
    if (run->source.clock < clock_wall_ns(&run->time.clock))
        run->source.clock = clock_wall_ns(&run->time.clock);
    if (below(run, 2))
        source_run_member(&run->source, &run->source.members[below(run, SOURCE_MEMBERS)],
                          below(run, 4), run->time.now_ns / NS_PER_MS);
    host_step(&run->hosts[below(run, HOST_COUNT)]);
}

/* Runs without faults until each host in turn is current, and checks it. */
static void settle(struct run *run)
{
    for (size_t i = 0, steps = 0; i < HOST_COUNT; steps++) {
        if (steps == SETTLE_STEPS_MAX) {
            printf("host %zu does not catch up\n", i);
            exit(1);
        }
        step(run);
        if (steps > 300 && host_is_current(&run->hosts[i]))
            host_check_end(&run->hosts[i++]);
    }
}

static void run_faults(struct run *run)
{
    size_t rates[FAULT_COUNT], changes = 4 + below(run, 30);
    bool may_be_huge = below(run, 20) == 0;
    /* Each step picks one kind of fault, which happens with its rate in 1000. Each kind is off in a
     * quarter of the runs, and faults of hosts are ten times as frequent as the others. */
    for (size_t i = 0; i < FAULT_COUNT; i++)
        rates[i] = below(run, 4) ? below(run, i < FAULT_member_restarts ? 200 : 20) : 0;
    for (size_t i = 0; i < STEPS; i++) {
        enum fault fault = (enum fault)below(run, FAULT_COUNT);
        if (below(run, 1000) < rates[fault])
            inject(run, fault);
        if (below(run, changes) == 0)
            source_change(&run->source, may_be_huge);
        if (below(run, 20) == 0)
            host_read_strictly(&run->hosts[below(run, HOST_COUNT)]);
        step(run);
    }
}

static void run_seed(uint64_t seed, uint64_t *totals, bool is_verbose)
{
    struct run run = {.totals = totals};
    struct kv_op everything = {.kind = KV_OP_DELETE,
                               .del = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0")}};
    (void)is_verbose;
    rand_init(&run.rand, seed);
    source_init(&run.source, &run.rand, false);
    scenario_clock_init(&run.time, run.source.clock);
    for (size_t i = 0; i < HOST_COUNT; i++)
        host_init(&run.hosts[i], &run.source, i < PREFIX_COUNT ? i : 0, &run.time.clock);
    checked_init(&run.checked, &run.hosts[HOST_COUNT - 1]);
    run_faults(&run);
    for (size_t i = 0; i < HOST_COUNT; i++)
        host_fill_disk(&run.hosts[i], false);
    for (size_t i = 0; i < SOURCE_MEMBERS; i++)
        run.source.members[i].has_quorum = true;
    /* If the cluster has gone back, hosts may keep their copies until "host adopt". */
    if (run.source.history)
        source_adopt(&run.source);
    settle(&run);
    /* Without any file, host_check_end can require that no chunk is left. */
    source_append(&run.source,
                  (struct entry_request){.kind = ENTRY_TXN,
                                         .txn = {.success = &everything, .success_count = 1}});
    settle(&run);
    totals[TOTAL_ENTRIES] += run.source.count;
    for (size_t i = 0; i < HOST_COUNT; i++) {
        totals[TOTAL_SEEDS] += run.hosts[i].seeds;
        host_release(&run.hosts[i]);
    }
    checked_release(&run.checked);
    source_release(&run.source);
}

const struct scenario mirror_scenario = {.run = run_seed,
#define X(name) #name,
                                         .totals = {FAULTS(X) "entries", "copies fetched"},
#undef X
                                         .mutants = {MIRROR_MUTANTS(SCENARIO_MUTANT)}};
