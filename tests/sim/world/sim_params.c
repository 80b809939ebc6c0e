#include "tests/sim/world/sim_params.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/rand.h"

static const struct {
    const char *name;
    int64_t low, high;
    const char *text;
} table[SIM_PARAM_COUNT] = {
#define X(name, low, high, text) {#name, low, high, text},
    SIM_PARAMS(X)
#undef X
};

/* Small values are as likely as large ones: the square of an even draw. */
static int64_t draw(struct rand *rand, int64_t low, int64_t high)
{
    uint64_t part = rand_below(rand, 1001);
    if (low == 0 && rand_below(rand, 4) == 0)
        return 0;
    return low + (int64_t)((uint64_t)(high - low) * part / 1000 * part / 1000);
}

/* The usual faults keep a cluster without a leader for much of a run, and reads go stale only beside one that commits.
 * So these runs have no lasting partitions or damage. They keep crashes, pauses, full and slow disks, and changes of the
 * membership. */
static void focus_on_reads(struct sim_params *params, struct rand *rand)
{
    static const enum sim_param absent[] = {
        SIM_half, SIM_bridge, SIM_one_way, SIM_isolate, SIM_flap, SIM_power_all, SIM_bit_flip, SIM_latent_error,
        SIM_silent_flip, SIM_emptied, SIM_ruin, SIM_corrupt, SIM_reset, SIM_old, SIM_large_bytes, SIM_past, SIM_scrubs,
        SIM_watchers, SIM_disaster, SIM_slow_links, SIM_slow_flushes, SIM_hung_disk, SIM_rot, SIM_old_logs,
        SIM_erasures, SIM_held_walks,
    };
    int64_t *value = params->value;
    for (size_t i = 0; i < ARRAY_COUNT(absent); i++)
        value[absent[i]] = 0;
    value[SIM_members] = 3 + (int64_t)rand_below(rand, 3);
    value[SIM_operations] = 300 + value[SIM_operations] / 4;
    value[SIM_value_bytes] = 8 + value[SIM_value_bytes] / 16;
    value[SIM_think_us] = 100000 + value[SIM_think_us];
    value[SIM_fault_gap_ms] += 1000;
    value[SIM_delay_spread_us] /= 4;
    value[SIM_sync_spread_us] /= 4;
    value[SIM_late] /= 8;
    value[SIM_clock_rate] = table[SIM_clock_rate].high;
    value[SIM_readers] = 1000;
    value[SIM_ambushes] = 300;
    value[SIM_read_leases] = rand_below(rand, 3) ? 800 : 0;
    if (value[SIM_read_leases]) {
        value[SIM_lost] = 40 + value[SIM_lost] / 2;     /* so that a grant overtakes entries */
    } else {                                            /* five voters, and soon a learner */
        value[SIM_members] = 5;
        value[SIM_demote] = 300;
    }
}

/* History is deleted for disks only if there is more than 1 MiB of it, which few other runs have. The checkers
 * also need a leader that lasts, and that gets no old reports. */
static void focus_on_space(struct sim_params *params)
{
    static const enum sim_param absent[] = {
        SIM_large_bytes, SIM_compactions, SIM_scrubs, SIM_leases, SIM_past, SIM_again, SIM_old, SIM_half,
        SIM_bridge, SIM_one_way, SIM_flap, SIM_corrupt, SIM_reset, SIM_ambushes, SIM_readers, SIM_rot, SIM_old_logs,
        SIM_erasures, SIM_held_walks,
    };
    int64_t *value = params->value;
    for (size_t i = 0; i < ARRAY_COUNT(absent); i++)
        value[absent[i]] = 0;
    value[SIM_members] += value[SIM_members] < 3 ? 2 : 0;
    value[SIM_fault_gap_ms] += 1000;
    value[SIM_value_bytes] = 16000;
    value[SIM_uncommitted_bytes] = table[SIM_uncommitted_bytes].high;
    value[SIM_operations] = 900;
    value[SIM_think_us] = 100000 * value[SIM_clients];
    value[SIM_squeeze] = 1000;
}

/* The files fill the quota, and the history its ceiling. In most of these runs the level rises meanwhile, which needs a
 * restart of each old host, and then a leader that hears all members. */
static void focus_on_quota(struct sim_params *params, struct rand *rand)
{
    static const enum sim_param halved[] = {SIM_half,    SIM_bridge, SIM_one_way,
                                            SIM_isolate, SIM_flap,   SIM_lost};
    int64_t *value = params->value;
    for (size_t i = 0; i < ARRAY_COUNT(halved); i++)
        value[halved[i]] /= 2;
    value[SIM_large_bytes] = 2000 + value[SIM_large_bytes] * 9 / 10;
    value[SIM_huge_keys] = 12 + value[SIM_huge_keys] / 2;
    value[SIM_clients] += value[SIM_clients] < 3 ? 2 : 0;
    value[SIM_operations] = 700 + value[SIM_operations] / 3;
    value[SIM_think_us] += 20000 * value[SIM_clients];
    value[SIM_compactions] /= 8;
    value[SIM_scrubs] /= 8;
    value[SIM_erasures] /= 4;
    value[SIM_leases] /= 2;
    value[SIM_past] = 50 + value[SIM_past] / 2;
    value[SIM_kill] += 30;
    value[SIM_fault_gap_ms] = 300 + value[SIM_fault_gap_ms] / 2;
    value[SIM_old_logs] = 0;
    value[SIM_old] = rand_below(rand, 4) ? 600 : 0;
    value[SIM_upgrade_after] = 100 + (int64_t)rand_below(rand, 300);
}

#define DRAW_FROM(rand, choices) ((choices)[rand_below((rand), ARRAY_COUNT(choices))])

/* The members have the program's own limits, on a net and disks that are fast until the run slows them down. */
static void focus_on_slowness(struct sim_params *params, struct rand *rand)
{
    static const int64_t kbits[] = {256, 500, 1000, 2000, 2000, 5000, 20000};
    static const int64_t trips_ms[] = {30, 100, 200, 300, 300}, flushes_ms[] = {100, 400, 1000, 1000};
    static const int64_t values_kib[] = {64, 64, 128, 256, 1024};
    static const enum sim_param kept[] = {SIM_keys, SIM_watchers, SIM_leases, SIM_fragment, SIM_keep_unsynced, SIM_torn};
    struct sim_params drawn = *params;
    int64_t *value = params->value;
    memset(params->value, 0, sizeof params->value);
    for (size_t i = 0; i < ARRAY_COUNT(kept); i++)
        value[kept[i]] = drawn.value[kept[i]];
    value[SIM_slow_run] = 1;
    value[SIM_members] = rand_below(rand, 4) ? 3 : 5;
    value[SIM_clients] = 3;
    value[SIM_operations] = INT32_MAX;
    value[SIM_think_us] = 800000;
    value[SIM_value_bytes] = 200;
    value[SIM_store_log_kib] = 4096;
    value[SIM_message_bytes] = MESSAGE_SIZE_MAX;
    value[SIM_inflight] = INFLIGHT_MESSAGES_MAX;
    value[SIM_inflight_bytes] = INFLIGHT_BYTES_MAX;
    value[SIM_uncommitted_bytes] = APPLY_LAG_BYTES_MAX;
    value[SIM_delay_us] = value[SIM_sync_us] = value[SIM_job_us] = 100;
    value[SIM_delay_spread_us] = value[SIM_sync_spread_us] = 400;
    value[SIM_fault_gap_ms] = 60000;
    /* Half of the runs have one kind of slowness; the others have any two, or all three. */
    static const int64_t kinds[] = {1, 1, 1, 2, 4, 4, 3, 3, 5, 5, 6, 7};
    int64_t kind = DRAW_FROM(rand, kinds);
    value[SIM_slow_kbit] = kind & 1 ? DRAW_FROM(rand, kbits) : 0;
    value[SIM_slow_trip_ms] = kind & 2 ? DRAW_FROM(rand, trips_ms) : 0;
    value[SIM_slow_flush_ms] = kind & 4 ? DRAW_FROM(rand, flushes_ms) : 0;
    value[SIM_slow_uplink] = (int64_t)rand_below(rand, 2);
    value[SIM_slow_queue_ms] = draw(rand, 20, 2000);
    value[SIM_fast_hosts] = rand_below(rand, 4) ? 0 : (int64_t)rand_below(rand, 1u << value[SIM_members]) << 1;
    value[SIM_bulk_kib] = DRAW_FROM(rand, values_kib);
    value[SIM_bulk_clients] = 1 << rand_below(rand, 6);
}

void sim_params_draw(struct sim_params *params, uint64_t seed)
{
    struct rand rand;
    rand_init(&rand, seed);
    params->seed = seed;
    for (int i = 0; i < SIM_PARAM_COUNT; i++)
        params->value[i] = draw(&rand, table[i].low, table[i].high);
    /* Three and five are what people run. */
    if (rand_below(&rand, 2) == 0)
        params->value[SIM_members] = 3 + 2 * (int64_t)rand_below(&rand, 2);
    /* Restores and pins are refused less often with the default quota. */
    if (params->value[SIM_past] && rand_below(&rand, 3) == 0)
        params->value[SIM_large_bytes] = 0;
    if (seed % SIM_READ_SEED_STEP == 0)
        focus_on_reads(params, &rand);
    if (sim_seed_is_of_space(seed))
        focus_on_space(params);
    if (sim_seed_is_of_quota(seed))
        focus_on_quota(params, &rand);
    if (sim_seed_is_slow(seed))
        focus_on_slowness(params, &rand);
}

bool sim_params_set(struct sim_params *params, const char *text)
{
    const char *equals = strchr(text, '=');
    char *end = NULL;
    if (!equals)
        return false;
    long long value = strtoll(equals + 1, &end, 10);
    for (int i = 0; i < SIM_PARAM_COUNT; i++)
        if (strlen(table[i].name) == (size_t)(equals - text) &&
            strncmp(table[i].name, text, (size_t)(equals - text)) == 0 && *end == 0 &&
            end != equals + 1 && value >= 0) {
            params->value[i] = value;
            return true;
        }
    return false;
}

const char *sim_param_name(enum sim_param param) { return table[param].name; }
int64_t sim_param_low(enum sim_param param) { return table[param].low; }

void sim_params_print(const struct sim_params *params, FILE *to)
{
    for (int i = 0; i < SIM_PARAM_COUNT; i++)
        fprintf(to, "  %-16s %8" PRId64 "  %s\n", table[i].name, params->value[i], table[i].text);
}
