#include "tests/sim/world/slow_run.h"

#include "tests/sim/check/check_progress.h"
#include "tests/sim/fault/faults_internal.h"
#include "tests/sim/world/clients.h"

#define COPY_BYTES_MAX (3 * MIB)
#define DISK_EPISODES 3
#define DISK_SLOW_NS (6 * NS_PER_S)
#define RECOVER_NS (3 * NS_PER_S) /* in which members measure that all is fast again */
/* The longest random election timeout, while all is fast. */
#define TIMEOUT_MAX_NS (2 * ELECTION_DEFAULT_MS * NS_PER_MS)
#define TICK_NS (HEARTBEAT_DEFAULT_MS * NS_PER_MS)
#define HANG_NS (8 * NS_PER_S)
#define HAND_OVER_NS (3 * NS_PER_S)

/* ---- waiting ---- */

static void run_for(struct world *world, int64_t span_ns)
{
    int64_t until_ns = world->now_ns + span_ns;
    while (world->now_ns < until_ns && world_step(world))
        ;
}

/* Runs until is_reached. If that takes longer than limit_ns, the run fails with the text missing.
 * Returns false if the run has failed, for any reason. */
static bool await(struct world *world, bool (*is_reached)(struct world *world), int64_t limit_ns,
                  const char *missing, const struct progress_span *span)
{
    int64_t until_ns = world->now_ns + limit_ns;
    while (!is_reached(world) && world->now_ns <= until_ns && world_step(world))
        ;
    if (world->now_ns > until_ns || !is_reached(world))
        world_stuck(world, "%s within %lld ms %s", missing, (long long)(limit_ns / NS_PER_MS),
                    span->name);
    return !world->has_failed;
}

/* Returns true if all hosts that run follow the same leader. */
static bool is_led(struct world *world)
{
    const struct sim_host *leader = world_leader(world);
    for (size_t i = 0; leader && i < world->host_count; i++)
        if (world->hosts[i].node && raft_leader(node_raft(world->hosts[i].node)) != leader->number)
            return false;
    return leader != NULL;
}

static bool has_leader(struct world *world)
{
    return world_leader(world) != NULL;
}

static bool has_copied(struct world *world)
{
    return !clients_are_copying(world->clients);
}

/* Returns true if no request is open, and all hosts have applied the leader's log. */
static bool is_quiet(struct world *world)
{
    if (clients_asked_hosts(world->clients) || !is_led(world))
        return false;
    raft_index last = raft_last_index(node_raft(world_leader(world)->node));
    for (size_t i = 0; i < world->host_count; i++)
        if (!world->hosts[i].node || raft_applied(node_raft(world->hosts[i].node)) != last)
            return false;
    return true;
}

/* Returns true if no running host still follows a host that is down. */
static bool is_dead_leader_given_up(struct world *world)
{
    for (size_t i = 0; i < world->host_count; i++) {
        const struct node *node = world->hosts[i].node;
        raft_id leader = node ? raft_leader(node->common.raft) : RAFT_NOBODY;
        if (leader != RAFT_NOBODY && !world_host(world, leader)->node)
            return false;
    }
    return true;
}

static bool has_leader_with_working_disk(struct world *world)
{
    return world_leader(world) && !world_leader(world)->hung_until_ns;
}

/* ---- actions ---- */

static void slow_down_disks(struct world *world)
{
    int64_t flush_ns = PARAM(world->params, slow_flush_ms) * NS_PER_MS;
    if (flush_ns)
        slow_set_disks(world, sim_slow_hosts(world->params), flush_ns * 9 / 10, flush_ns);
}

static void slow_down_links(struct world *world)
{
    const struct sim_params *params = world->params;
    bool shares_uplink = PARAM(params, slow_uplink);
    /* A shared uplink has the sum of the rates of the links to all peers. */
    int64_t links = shares_uplink ? PARAM(params, members) - 1 : 1;
    slow_set_links(world, &(struct slow_links){
                              .hosts = sim_slow_hosts(params),
                              .rate = {PARAM(params, slow_kbit) * 1000 / 8 * links,
                                       PARAM(params, slow_queue_ms) * NS_PER_MS},
                              .shares_uplink = shares_uplink,
                              .round_trip_ns = PARAM(params, slow_trip_ms) * NS_PER_MS,
                          });
}

/* Starts a copy on a random host: as many large puts as a link carries in so many seconds, but
 * about COPY_BYTES_MAX at most, and that much without a limit on the rate. Returns their number. */
static int64_t start_copy(struct world *world, int64_t seconds)
{
    int64_t bytes = PARAM(world->params, slow_kbit) * 1000 / 8 * seconds;
    int64_t value = PARAM(world->params, bulk_kib) * KIB;
    int64_t count = (bytes && bytes < COPY_BYTES_MAX ? bytes : COPY_BYTES_MAX) / value + 1;
    clients_copy(world, faults_draw_host(world, faults_is_up)->number, (size_t)count);
    return count;
}

/* Waits for the end of a copy, and then until all members are equal. */
static bool finish(struct world *world, const struct progress_span *span, int64_t puts)
{
    int64_t limit_ns = progress_copy_ns(world, puts);
    if (!await(world, has_copied, limit_ns, "the copy does not end", span))
        return false;
    clients_hold(world, true);
    await(world, is_quiet, limit_ns, "the members do not become equal", span);
    clients_hold(world, false);
    return !world->has_failed;
}

static bool is_follower(struct world *world, const struct sim_host *host)
{
    return host != world_leader(world);
}

/* ---- the steps; tests/sim/README.md has the limits that they check ---- */

static void form(struct world *world)
{
    struct progress_span span;
    progress_begin(world, &span, "at the first start");
    run_for(world, RECOVER_NS);
    finish(world, &span, 0);
}

static void copy_steadily(struct world *world)
{
    struct progress_span span;
    progress_begin(world, &span, "during a copy");
    slow_down_links(world);
    int64_t puts = start_copy(world, 15);
    for (int i = 0; i < DISK_EPISODES; i++) {
        slow_down_disks(world);
        run_for(world, DISK_SLOW_NS);
        slow_end_disks(world);
        run_for(world, RECOVER_NS);
    }
    slow_down_disks(world);
    run_for(world, DISK_SLOW_NS); /* the later steps begin on disks that are known to be slow */
    check_elections(world, &span, 1);
    if (!finish(world, &span, puts))
        return;
    check_elections(world, &span, 1);
    check_no_timeouts(world, &span);
    check_small_requests(world, &span);
    check_wire_bytes(world, &span, 0);
}

/* Returns true if a leader with a slow disk has given way to one with a fast disk. A flush that
 * begins a segment of the log syncs several times, and may count as hung. */
static bool has_handed_over(struct world *world, const struct sim_host *former)
{
    uint64_t slow = PARAM(world->params, slow_flush_ms) ? sim_slow_hosts(world->params) : 0;
    return slow & bit(former->number) && !(slow & bit(world_leader(world)->number));
}

static void restart_follower(struct world *world)
{
    struct progress_span span;
    struct sim_host *follower = faults_draw_host(world, is_follower);
    const struct sim_host *leader = world_leader(world);
    progress_begin(world, &span, "when a follower restarts");
    world_crash_host(world, follower, false);
    int64_t puts = start_copy(world, 4);
    run_for(world, faults_ms(world, 500, 5000));
    world_start_host(world, follower);
    if (!finish(world, &span, puts))
        return;
    /* Such a handover is the only election that is allowed. */
    check_elections(world, &span, has_handed_over(world, leader));
    check_no_timeouts(world, &span);
    check_wire_bytes(world, &span, 1);
}

static void kill_leader(struct world *world)
{
    struct progress_span span;
    struct sim_host *leader = world_leader(world);
    progress_begin(world, &span, "when the leader dies");
    int64_t puts = start_copy(world, 4);
    run_for(world, faults_ms(world, 0, 4000));
    world_crash_host(world, leader, false);
    if (!await(world, is_led, progress_election_ns(world), "no leader", &span))
        return;
    world_start_host(world, leader);
    if (!finish(world, &span, puts))
        return;
    check_elections(world, &span, 3);
    check_wire_bytes(world, &span, 1);
}

static void restart_all(struct world *world)
{
    struct progress_span span;
    int64_t started_ns = world->now_ns;
    progress_begin(world, &span, "after a cold start");
    for (size_t i = 0; i < world->host_count; i++)
        world_crash_host(world, &world->hosts[i], true);
    for (size_t i = 0; i < world->host_count; i++) {
        world_start_host(world, &world->hosts[i]);
        if (world->hosts[i].busy_until_ns > started_ns)
            started_ns = world->hosts[i].busy_until_ns;
    }
    /* The time for the election begins when the slowest host has finished its start. */
    int64_t limit_ns = started_ns - world->now_ns + progress_election_ns(world);
    if (await(world, is_led, limit_ns, "no leader", &span) && finish(world, &span, 0))
        check_elections(world, &span, 3);
}

static void kill_leader_when_fast(struct world *world)
{
    struct progress_span span;
    progress_begin(world, &span, "after the slowness");
    int64_t done_ns = slow_end(world);
    run_for(world, (done_ns > world->now_ns ? done_ns - world->now_ns : 0) + RECOVER_NS);
    check_elections(world, &span, 0);
    if (world->has_failed)
        return;
    struct sim_host *leader = world_leader(world);
    world_crash_host(world, leader, false);
    if (!await(world, is_dead_leader_given_up, TIMEOUT_MAX_NS + TICK_NS,
               "the dead leader is not given up", &span) ||
        !await(world, has_leader, 2 * TIMEOUT_MAX_NS + TICK_NS, "no leader", &span))
        return;
    world_start_host(world, leader);
    finish(world, &span, 0);
}

static void hang_leader(struct world *world)
{
    struct progress_span span;
    progress_begin(world, &span, "when the leader's disk hangs");
    slow_hang_disk(world, world_leader(world)->number, HANG_NS);
    /* A write makes the leader begin a flush, which then hangs. */
    clients_copy(world, faults_draw_host(world, is_follower)->number, 1);
    if (!await(world, has_leader_with_working_disk, HAND_OVER_NS, "no other leader", &span))
        return;
    run_for(world, span.began_ns + HANG_NS - world->now_ns);
    slow_end_disks(world);
    if (finish(world, &span, 0))
        check_elections(world, &span, 1);
}

void slow_run(struct world *world)
{
    static void (*const steps[])(struct world * world) = {
        form,        copy_steadily,         restart_follower, restart_all,
        kill_leader, kill_leader_when_fast, hang_leader,
    };
    for (size_t i = 0; i < ARRAY_COUNT(steps) && !world->has_failed; i++)
        steps[i](world);
    faults_count(world, WORLD_slow_runs);
}
