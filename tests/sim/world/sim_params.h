/* What a seed draws: every number of a simulated run. Printed, one a line, so that a run can be looked at
 * before it is replayed; each can be set by hand (simulate --set NAME=VALUE), which is how a failing run is
 * made smaller. */
#ifndef TESTS_SIM_SIM_PARAMS_H
#define TESTS_SIM_SIM_PARAMS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* name, lowest, highest, unit or meaning. A value is drawn between the two, or is 0 with the chance of one
 * in four where the lowest is 0. */
#define SIM_PARAMS(X)                                                                              \
    X(members, 1, 7, "voters at first")                                                            \
    X(members_more, 0, 4, "hosts that may be members beside them")                                 \
    X(clients, 1, 6, "writing and reading at a time")                                              \
    X(keys, 1, 24, "that clients touch")                                                           \
    X(operations, 100, 1200, "of all clients together")                                            \
    X(think_us, 200, 60000, "at most, between an answer and the next request")                     \
    X(value_bytes, 8, 3000, "at most")                                                             \
    X(watchers, 0, 4, "")                                                                          \
    X(leases, 0, 600, "of 1000 operations")                                                        \
    X(compactions, 0, 30, "of 1000 operations")                                                    \
    X(log_keep, 2, 200, "entries kept in memory below a checkpoint")                               \
    X(message_bytes, 1, 20000, "of entries in one append, at most")                                \
    X(inflight, 1, 64, "appends to one member that are not answered")                              \
    X(inflight_bytes, 20000, 200000, "of entries in them")                                         \
    X(uncommitted_bytes, 10000, 400000, "of a leader, then it takes no more")                      \
    X(store_log_kib, 2, 64, "written before the store's tables become durable")                    \
    X(delay_us, 20, 5000, "of a message, at least")                                                \
    X(delay_spread_us, 0, 60000, "more, at most")                                                  \
    X(sync_us, 20, 2000, "a flush, at least")                                                      \
    X(sync_spread_us, 0, 40000, "more, at most")                                                   \
    X(job_us, 5, 3000, "handing work to a thread, at most")                                        \
    X(clock_rate, 0, 100000, "millionths by which clocks are wrong, at most")                      \
    X(lost, 0, 150, "frames of messages, of 1000")                                                 \
    X(doubled, 0, 100, "")                                                                         \
    X(swapped, 0, 100, "")                                                                         \
    X(again, 0, 100, "much later")                                                                 \
    X(late, 0, 100, "pieces, of 1000")                                                             \
    X(corrupt, 0, 10, "")                                                                          \
    X(reset, 0, 10, "")                                                                            \
    X(fragment, 0, 300, "")                                                                        \
    X(fault_gap_ms, 50, 4000, "between two faults, on average")                                    \
    X(kill, 0, 100, "weights of the faults")                                                       \
    X(power, 0, 100, "")                                                                           \
    X(power_all, 0, 40, "everyone at once")                                                        \
    X(die_in_io, 0, 80, "in the middle of a write or flush")                                       \
    X(pause, 0, 100, "")                                                                           \
    X(half, 0, 60, "partitions: two sides")                                                        \
    X(bridge, 0, 60, "two sides, one host that reaches both")                                      \
    X(one_way, 0, 60, "")                                                                          \
    X(isolate, 0, 60, "the leader, or another one")                                                \
    X(flap, 0, 60, "")                                                                             \
    X(mend, 20, 200, "")                                                                           \
    X(clock_jump, 0, 60, "of wall time")                                                           \
    X(flush_error, 0, 40, "")                                                                      \
    X(full_disk, 0, 60, "")                                                                        \
    X(slow_disk, 0, 60, "")                                                                        \
    X(bit_flip, 0, 30, "of a log at rest")                                                         \
    X(spare_flip, 0, 30, "of a file that the log does not use yet")                                \
    X(latent_error, 0, 30, "a sector that cannot be read")                                         \
    X(lost_store, 0, 30, "")                                                                       \
    X(ruin, 0, 250, "chance, of 1000, that a majority is damaged in the end")                      \
    X(silent_flip, 0, 60, "of a row in a store, that nothing tells of")                            \
    X(add, 0, 100, "a host joins")                                                                 \
    X(remove, 0, 100, "")                                                                          \
    X(promote, 0, 100, "")                                                                         \
    X(demote, 0, 60, "")                                                                           \
    X(joint, 0, 60, "two changes at once")                                                         \
    X(transfer, 0, 80, "of leadership")                                                            \
    X(emptied, 0, 40, "a voter's data folder, and its first start again; where they form")         \
    X(forming, 0, 1000, "chance, of 1000, that the first members meet before they vote")           \
    X(asks, 0, 1000, "of 1000 changes, those that the leader is asked for by frames")              \
    X(keep_unsynced, 0, 1000, "sectors that stay at a loss of power, of 1000")                     \
    X(torn, 0, 300, "of those that do not, written in part")                                       \
    X(joining, 0, 1000,                                                                            \
      "of 1000 hosts that come, those that ask to join and to vote by themselves")                 \
    X(io_error, 0, 40, "of a call that is no flush")                                               \
    X(stop, 0, 100, "one is asked to end")                                                         \
    X(old, 0, 1000,                                                                                \
      "of 1000 first members, those whose program lacks the last level, until a restart")          \
    X(large_bytes, 0, 24000, "at most, of values where the quota is 1 MiB; 0: the default quota")  \
    X(move, 0, 30, "a host starts at a new address")                                               \
    X(store_error, 0, 100, "of the disk under a store")                                            \
    X(disaster, 0, 3000, "chance, of 1000, of a rollback, clone or recovery in the end")           \
    X(past, 0, 400, "of 1000 operations: restores, pins, secrets, queries of history")             \
    X(scrubs, 0, 30, "of 1000 operations")                                                         \
    X(readers, 0, 6000, "of 1000 hosts, those on which a process only reads")                      \
    X(read_leases, 0, 3000, "of 1000 starts, those with reads=lease")                              \
    X(squeeze, 0, 30, "weight of the fault that some disks are nearly full")                       \
    X(ambushes, 0, 200, "a minute: partitions at the instants that endanger reads")                \
    X(slow_links, 0, 80, "weights of faults: a low rate or a long round trip")                     \
    X(slow_flushes, 0, 40, "each flush of some or all disks")                                      \
    X(hung_disk, 0, 30, "for seconds")                                                             \
    X(slow_run, 0, 0, "1: slowness is the only fault, and has these parameters:")                  \
    X(fast_hosts, 0, 0, "whose links and disks are not slow, a bit each")                          \
    X(slow_kbit, 0, 0, "a second, of each link; 0: no limit")                                      \
    X(slow_uplink, 0, 0, "1: the links from a host share the sum of their rates")                  \
    X(slow_queue_ms, 0, 0, "of a link")                                                            \
    X(slow_trip_ms, 0, 0, "a round trip")                                                          \
    X(slow_flush_ms, 0, 0, "a flush")                                                              \
    X(bulk_clients, 0, 0, "large writes at a time, of one copy")                                   \
    X(bulk_kib, 0, 0, "of each")                                                                   \
    X(rot, 0, 200, "of values or a table, which checksums reveal")                                 \
    X(verify, 0, 40, "an operator runs it")                                                        \
    X(old_logs, 0, 800, "chance, of 1000, that all begin before release 2.0, and upgrade at once") \
    X(old_level, 0, 8, "that their programs know")                                                 \
    X(erasures, 0, 150, "of 1000 operations: erasures, and secrets for them")                      \
    X(held_walks, 0, 1000, "of 1000 starts, those with a mount that delays compactions")           \
    X(huge_keys, 0, 40, "with large_bytes; 0: one, and the files never fill the quota")            \
    X(upgrade_after, 0, 0, "operations, old hosts are restarted one by one; 0: only by chance")

/* With a small quota some keys have values of up to this size: several written at once need more than is free. */
#define SIM_HUGE_BYTES 100000

/* Multiples of this are the seeds of runs that concentrate on reads. */
#define SIM_READ_SEED_STEP 4

/* Runs that concentrate on disk space. They are costly, so none is among the first seeds, which seeds.sh repeats. */
static inline bool sim_seed_is_of_space(uint64_t seed) { return seed % 16 == 9; }

/* Returns true for the seeds of runs that concentrate on the quota, unless they are slow. */
static inline bool sim_seed_is_of_quota(uint64_t seed)
{
    return seed % 8 == 3;
}

/* Returns true for the seeds of slow runs (slow_run.h). */
static inline bool sim_seed_is_slow(uint64_t seed) { return seed % 10 == 5; }

enum sim_param {
#define X(name, low, high, text) SIM_##name,
    SIM_PARAMS(X)
#undef X
        SIM_PARAM_COUNT
};

struct sim_params {
    uint64_t seed;
    int64_t value[SIM_PARAM_COUNT];
};

static inline int64_t sim_param(const struct sim_params *params, enum sim_param param)
{
    return params->value[param];
}
#define PARAM(params, name) sim_param((params), SIM_##name)

/* What a leader takes: a huge value as well, whatever else is under way. */
static inline uint64_t sim_uncommitted_bytes(const struct sim_params *params)
{
    int64_t huge = PARAM(params, large_bytes) ? PARAM(params, clients) * 2 * SIM_HUGE_BYTES : 0;
    return (uint64_t)(PARAM(params, uncommitted_bytes) + huge);
}

/* Returns true if the files may fill the quota, so that a write which makes them larger may never succeed. */
static inline bool sim_files_may_fill(const struct sim_params *params)
{
    return PARAM(params, large_bytes) && PARAM(params, huge_keys);
}

/* Returns true if clients restore and pin. Pins and the reserve of restores can fill a small quota. */
static inline bool sim_has_restores(const struct sim_params *params)
{
    return !PARAM(params, large_bytes) || PARAM(params, huge_keys);
}

/* Returns the slow hosts of a slow run, a bit each. */
static inline uint64_t sim_slow_hosts(const struct sim_params *params) { return ~(uint64_t)PARAM(params, fast_hosts); }

void sim_params_draw(struct sim_params *params, uint64_t seed);
/* "name=value". False: no such name, or no number. */
bool sim_params_set(struct sim_params *params, const char *text);
const char *sim_param_name(enum sim_param param);
int64_t sim_param_low(enum sim_param param);
void sim_params_print(const struct sim_params *params, FILE *to);

#endif
