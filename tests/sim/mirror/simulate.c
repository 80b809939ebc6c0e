/* Runs the seeds or the planted bugs of a scenario; see README.md. */
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "tests/sim/mirror/scenario.h"

#define RUN_SECONDS_MAX 120
#define MUTANT_SEEDS_MAX 300
#define OPEN_FOLDERS_MAX 16

struct series {
    const struct scenario *scenario;
    uint64_t *totals; /* shared with the processes of the runs */
    bool is_verbose;
};

static int64_t read_monotonic(struct clock *clock)
{
    return container_of(clock, struct scenario_clock, clock)->now_ns;
}

static int64_t read_wall(struct clock *clock)
{
    return read_monotonic(clock) +
           container_of(clock, struct scenario_clock, clock)->wall_offset_ns;
}

void scenario_clock_init(struct scenario_clock *time, int64_t wall_ns)
{
    *time = (struct scenario_clock){.clock = {read_monotonic, read_wall, read_monotonic},
                                    .wall_offset_ns = wall_ns};
}

static char *make_folder(void)
{
    char *path =
        mem_xformat("%s/concordfs-sim-XXXXXX", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    CHECK(mkdtemp(path));
    return path;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

/* Each run is a process, so that a failed assertion is a result. */
static bool passes(const struct series *series, uint64_t seed, enum mutant mutant)
{
    int status = 0;
    char *folder = series->scenario->needs_folder ? make_folder() : NULL;
    fflush(NULL);
    pid_t pid = fork();
    CHECK(pid >= 0);
    if (pid == 0) {
        CHECK(!folder || chdir(folder) == 0);
        free(folder);
        alarm(RUN_SECONDS_MAX);
#ifdef CONCORD_VERIFY /* always, except for the linter */
        mutant_on = mutant;
#endif
        series->scenario->run(seed, series->totals, series->is_verbose);
        exit(0);
    }
    CHECK(waitpid(pid, &status, 0) == pid);
    CHECK(!folder || nftw(folder, remove_entry, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS) == 0);
    free(folder);
    return status == 0;
}

static int run_seeds(struct series *series, uint64_t first, uint64_t count)
{
    const char *const *names = series->scenario->totals;
    uint64_t failed = 0;
    series->is_verbose = count == 1;
    for (uint64_t seed = first; seed < first + count; seed++) {
        if (passes(series, seed, MUTANT_NONE))
            continue;
        printf("seed %" PRIu64 " FAILED\n", seed);
        failed++;
    }
    for (size_t i = 0; names[i]; i++)
        printf("%" PRIu64 " %s%s", series->totals[i], names[i], names[i + 1] ? ", " : "\n");
    printf("%" PRIu64 " seeds from %" PRIu64 ", %" PRIu64 " failed\n", count, first, failed);
    return failed > 0;
}

/* Returns the seed that hints name for a planted bug, or otherwise first. */
static uint64_t first_seed_of(const char *name, char *const *hints, uint64_t first)
{
    size_t size = strlen(name);
    for (; *hints; hints++)
        if (strncmp(*hints, name, size) == 0 && (*hints)[size] == '=')
            return strtoull(*hints + size + 1, NULL, 10);
    return first;
}

/* A planted bug is caught if a seed fails with it and passes without it. hints are the arguments of
 * the form MUTANT=FIRST_SEED. */
static int run_mutants(const struct series *series, uint64_t first, char *const *hints)
{
    size_t count = 0, caught = 0;
    uint64_t sound[SCENARIO_MUTANTS_MAX]; /* seeds that pass without a planted bug */
    for (; series->scenario->mutants[count].name; count++) {
        const char *name = series->scenario->mutants[count].name;
        uint64_t seed = first_seed_of(name, hints, first), end = seed + MUTANT_SEEDS_MAX;
        while (seed < end && passes(series, seed, series->scenario->mutants[count].mutant))
            seed++;
        bool is_sound = false;
        for (size_t i = 0; i < caught; i++)
            is_sound |= sound[i] == seed;
        bool is_caught = seed < end && (is_sound || passes(series, seed, MUTANT_NONE));
        printf("%s: %s, seed %" PRIu64 "\n", name, is_caught ? "caught" : "MISSED", seed);
        if (is_caught)
            sound[caught++] = seed;
    }
    printf("%zu of %zu planted bugs caught\n", caught, count);
    return caught < count;
}

int main(int argc, char **argv)
{
    struct series series = {0};
    if (argc >= 3)
        series.scenario = strcmp(argv[1], "mirrors") == 0    ? &mirror_scenario
                          : strcmp(argv[1], "rollouts") == 0 ? &rollout_scenario
                          : strcmp(argv[1], "services") == 0 ? &service_scenario
                          : strcmp(argv[1], "verdicts") == 0 ? &verdict_scenario
                                                             : NULL;
    if (!series.scenario) {
        fprintf(stderr,
                "usage: %s mirrors|rollouts|services|verdicts COUNT|mutants [FIRST_SEED "
                "[MUTANT=FIRST_SEED...]]\n",
                argv[0]);
        return 2;
    }
    verify_is_on = true;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    series.totals = mmap(NULL, SCENARIO_TOTALS_MAX * sizeof *series.totals, PROT_READ | PROT_WRITE,
                         MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(series.totals != MAP_FAILED);
    uint64_t first = argc >= 4 ? strtoull(argv[3], NULL, 10) : rand_system_seed() % 1000000000;
    if (strcmp(argv[2], "mutants") == 0)
        return run_mutants(&series, first, argv + 3);
    return run_seeds(&series, first, strtoull(argv[2], NULL, 10));
}
