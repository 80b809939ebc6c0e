/* Runs mirrors and their feeds with faults; see README.md. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/mutant.h"
#include "tests/sim/mirror/checked.h"

#define HOST_COUNT 5
#define STEPS 2500
#define SETTLE_STEPS_MAX 20000
#define RUN_SECONDS_MAX 120
#define MUTANT_SEEDS_MAX 300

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
    X(guards)                                                                                      \
    X(days)

enum fault {
#define X(name) FAULT_##name,
    FAULTS(X)
#undef X
        FAULT_COUNT
};

/* Shared with the processes of the runs. */
struct totals {
    uint64_t faults[FAULT_COUNT];
    uint64_t entries, seeds;
};

struct run {
    struct clock clock;
    int64_t now_ns, wall_offset_ns;
    struct rand rand;
    struct source source;
    struct host hosts[HOST_COUNT];
    struct checked checked; /* of the last host */
    struct totals *totals;
};

static int64_t monotonic_ns(struct clock *clock)
{
    return container_of(clock, struct run, clock)->now_ns;
}

static int64_t wall_ns(struct clock *clock)
{
    return monotonic_ns(clock) + container_of(clock, struct run, clock)->wall_offset_ns;
}

static size_t below(struct run *run, size_t bound)
{
    return (size_t)rand_below(&run->rand, bound);
}

static void inject(struct run *run, enum fault fault)
{
    struct source *source = &run->source;
    struct host *host = &run->hosts[below(run, HOST_COUNT)];
    struct source_member *member = &source->members[below(run, SOURCE_MEMBERS)];
    run->totals->faults[fault]++;
    switch (fault) {
    case FAULT_kills:
        host_crash(host);
        break;
    case FAULT_stops:
        host_stop(host);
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
    case FAULT_guards:
        source->is_guarded = !source->is_guarded;
        break;
    default:
        source->has_generations = true; /* the members were upgraded during this pause */
        run->now_ns += (int64_t)below(run, 2 * MIRROR_HISTORY_S) * NS_PER_S;
        break;
    }
}

static void step(struct run *run)
{
    run->now_ns += (int64_t)below(run, 40) * NS_PER_MS;
    if (run->source.clock < wall_ns(&run->clock))
        run->source.clock = wall_ns(&run->clock);
    if (below(run, 2))
        source_run_member(&run->source, &run->source.members[below(run, SOURCE_MEMBERS)],
                          below(run, 4), run->now_ns / NS_PER_MS);
    host_step(&run->hosts[below(run, HOST_COUNT)]);
}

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

static void run_seed(uint64_t seed, struct totals *totals)
{
    struct run run = {.clock = {monotonic_ns, wall_ns, monotonic_ns}, .totals = totals};
    struct kv_op everything = {.kind = KV_OP_DELETE,
                               .del = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("0")}};
    rand_init(&run.rand, seed);
    source_init(&run.source, &run.rand);
    run.wall_offset_ns = run.source.clock;
    for (size_t i = 0; i < HOST_COUNT; i++)
        host_init(&run.hosts[i], &run.source, i < PREFIX_COUNT ? i : 0, &run.clock);
    checked_init(&run.checked, &run.hosts[HOST_COUNT - 1]);
    run_faults(&run);
    for (size_t i = 0; i < HOST_COUNT; i++)
        host_fill_disk(&run.hosts[i], false);
    for (size_t i = 0; i < SOURCE_MEMBERS; i++)
        run.source.members[i].has_quorum = true;
    if (run.source.history)
        source_adopt(&run.source);
    settle(&run);
    source_append(&run.source,
                  (struct entry_request){.kind = ENTRY_TXN,
                                         .txn = {.success = &everything, .success_count = 1}});
    settle(&run);
    totals->entries += run.source.count;
    for (size_t i = 0; i < HOST_COUNT; i++) {
        totals->seeds += run.hosts[i].seeds;
        host_release(&run.hosts[i]);
    }
    checked_release(&run.checked);
    source_release(&run.source);
}

/* Each run is a process, so that a failed assertion is a result. */
static bool passes(uint64_t seed, enum mutant mutant, struct totals *totals)
{
    int status = 0;
    fflush(NULL);
    pid_t pid = fork();
    CHECK(pid >= 0);
    if (pid == 0) {
        alarm(RUN_SECONDS_MAX);
#ifdef CONCORD_VERIFY /* always, except for the linter */
        mutant_on = mutant;
#endif
        run_seed(seed, totals);
        exit(0);
    }
    CHECK(waitpid(pid, &status, 0) == pid);
    return status == 0;
}

static int run_seeds(uint64_t first, uint64_t count, struct totals *totals)
{
    static const char *const names[] = {
#define X(name) #name,
        FAULTS(X)
#undef X
    };
    uint64_t failed = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        if (passes(seed, MUTANT_NONE, totals))
            continue;
        printf("seed %" PRIu64 " FAILED\n", seed);
        failed++;
    }
    for (size_t i = 0; i < FAULT_COUNT; i++)
        printf("%" PRIu64 " %s, ", totals->faults[i], names[i]);
    printf("%" PRIu64 " entries, %" PRIu64 " copies fetched\n", totals->entries, totals->seeds);
    printf("%" PRIu64 " seeds from %" PRIu64 ", %" PRIu64 " failed\n", count, first, failed);
    return failed > 0;
}

static int run_mutants(uint64_t first, struct totals *totals)
{
    static const struct {
        enum mutant mutant;
        const char *name;
    } mutants[] = {
#define X(name, text) {MUTANT_##name, #name},
        MIRROR_MUTANTS(X)
#undef X
    };
    size_t caught = 0;
    for (size_t i = 0; i < ARRAY_COUNT(mutants); i++) {
        uint64_t seed = first;
        while (seed < first + MUTANT_SEEDS_MAX && passes(seed, mutants[i].mutant, totals))
            seed++;
        bool is_caught = seed < first + MUTANT_SEEDS_MAX && passes(seed, MUTANT_NONE, totals);
        printf("%s: %s, seed %" PRIu64 "\n", mutants[i].name, is_caught ? "caught" : "MISSED",
               seed);
        caught += is_caught;
    }
    printf("%zu of %zu planted bugs caught\n", caught, ARRAY_COUNT(mutants));
    return caught < ARRAY_COUNT(mutants);
}

int main(int argc, char **argv)
{
    if (argc < 2 || argc > 3) {
        fprintf(stderr, "usage: %s COUNT|mutants [FIRST_SEED]\n", argv[0]);
        return 2;
    }
    struct totals *totals =
        mmap(NULL, sizeof *totals, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(totals != MAP_FAILED);
    uint64_t first = argc == 3 ? strtoull(argv[2], NULL, 10) : rand_system_seed() % 1000000000;
    if (strcmp(argv[1], "mutants") == 0)
        return run_mutants(first, totals);
    return run_seeds(first, strtoull(argv[1], NULL, 10), totals);
}
