/* The scenario of rollouts: changes, faults, and the phases of a run. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/fleet/rollout/steps.h"
#include "proto/base/mem.h"
#include "tests/sim/rollout/world.h"

#define FAULTS_MS 120000
/* Several attempts, of which each may wait for a test and for a silent host. */
#define SETTLE_MS_MAX ((int64_t)2 * (STEPS_TEST_MS + ROLLOUT_SILENCE_MS))

/* Each event has the highest number of times that it happens in a minute. Promotions, aborts and
 * unsets must stay in the order of enum rollout_request. Those from unsets on are rare in a calm
 * run, since they end the policy or excuse hosts from the limit. */
/* clang-format off */
#define FAULTS(X) \
    X(changes, 30) X(bursts, 8) X(bad_changes, 8) X(repairs, 8) \
    X(wide_changes, 6) X(withdrawals, 3) X(policies, 3) X(limits, 4) \
    X(pauses, 3) X(unrelated_pauses, 1) X(restarts, 10) X(retries, 2) \
    X(enrolments, 6) X(returns, 12) X(broken_hosts, 8) X(cuts, 30) X(stalls, 6) \
    X(full_members, 6) X(elections, 12) X(member_restarts, 6) \
    X(promotions, 2) X(aborts, 3) X(unsets, 1) \
    X(revocations, 2) X(boots, 30) X(absences, 8) X(full_disks, 10) X(lost_quorums, 10) \
    X(compactions, 20) X(restores, 1)
/* clang-format on */

enum fault {
#define X(name, rate) FAULT_##name,
    FAULTS(X)
#undef X
        FAULT_COUNT
};

void trace(const struct world *world, const char *format, ...)
{
    va_list arguments;
    if (!world->is_verbose)
        return;
    printf("%7" PRId64 " ", now_ms(world));
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
}

static void step(struct world *world)
{
    world->time.now_ns += (int64_t)below(world, 40) * NS_PER_MS;
    if (world->source.clock < clock_wall_ns(&world->time.clock))
        world->source.clock = clock_wall_ns(&world->time.clock);
    members_step(world);
    pace_step(world);
    for (size_t i = 0; i < AGENT_COUNT; i++)
        if (below(world, 2))
            agent_step(&world->agents[i]);
}

/* ---- faults ---- */

/* Restores the cluster from an older backup, runs "host adopt", and restarts all hosts. The
 * callback for new entries is off until the judge has read the shortened log. */
static void restore_cluster(struct world *world)
{
    void (*appended)(struct source * source) = world->source.appended;
    members_stop(world);
    world->source.appended = NULL;
    source_go_back(&world->source, true);
    judge_go_back(world);
    world->source.appended = appended;
    appended(&world->source);
    source_adopt(&world->source);
    members_start(world);
    for (size_t i = 0; i < AGENT_COUNT; i++) {
        struct agent *agent = &world->agents[i];
        buf_clear(&agent->successes);
        operator_enrol(agent, agent->state != AGENT_UNENROLLED);
    }
}

/* After a boot, a host runs again at once. After an absence, it stays off until its return. */
static void inject_on_host(struct world *world, enum fault fault)
{
    struct agent *agent = &world->agents[below(world, AGENT_COUNT)];
    trace(world, "  of host%td", agent - world->agents);
    if (fault == FAULT_enrolments && agent->state == AGENT_UNENROLLED)
        operator_enrol(agent, true);
    else if (fault == FAULT_revocations)
        operator_enrol(agent, false);
    else if (fault == FAULT_boots || fault == FAULT_absences)
        agent_crash(agent);
    else if (fault == FAULT_broken_hosts)
        agent->is_broken = below(world, 3) == 0;
    else if (fault == FAULT_cuts)
        host_disconnect(&agent->host);
    else if (fault == FAULT_stalls || fault == FAULT_returns)
        agent->is_stalled = fault == FAULT_stalls && agent->reported_to && judge_is_held(agent);
    else if (fault == FAULT_full_disks)
        host_fill_disk(&agent->host, below(world, 3) == 0);
    if ((fault == FAULT_absences || fault == FAULT_returns) && agent->state != AGENT_UNENROLLED)
        agent->state = fault == FAULT_returns ? AGENT_RUNNING : AGENT_SWITCHED_OFF;
}

static void inject(struct world *world, enum fault fault)
{
    struct source *source = &world->source;
    size_t member = below(world, SOURCE_MEMBERS);
    world->totals[TOTAL_FAULTS + fault]++;
    trace(world, "%s", rollout_scenario.totals[TOTAL_FAULTS + fault]);
    switch (fault) {
    case FAULT_changes:
    case FAULT_bursts:
        for (size_t count = fault == FAULT_bursts ? 2 + below(world, 8) : 1; count; count--) {
            source_change(source, false);
            step(world);
        }
        break;
    case FAULT_bad_changes:
    case FAULT_repairs:
        operator_poison(world, fault == FAULT_bad_changes);
        break;
    case FAULT_policies:
        operator_set_policy(world);
        break;
    case FAULT_wide_changes:
        operator_change_all(world);
        break;
    case FAULT_withdrawals:
        operator_withdraw(world);
        break;
    case FAULT_limits:
        operator_set_limit(world);
        break;
    case FAULT_pauses:
    case FAULT_unrelated_pauses:
        operator_pause(world, fault == FAULT_pauses);
        break;
    case FAULT_promotions:
    case FAULT_aborts:
    case FAULT_unsets:
        operator_request(world, ROLLOUT_REQUEST_PROMOTE + (fault - FAULT_promotions));
        break;
    case FAULT_restarts:
    case FAULT_retries:
        operator_request(world,
                         fault == FAULT_retries ? ROLLOUT_REQUEST_RETRY : ROLLOUT_REQUEST_RESTART);
        break;
    case FAULT_full_members:
        world->is_full = below(world, 4) == 0;
        break;
    case FAULT_elections:
        world->leader = member;
        world->term++;
        break;
    case FAULT_member_restarts:
        members_restart(world, member);
        break;
    case FAULT_lost_quorums:
        source->members[member].has_quorum = below(world, 4);
        break;
    case FAULT_compactions:
        source_append(source, (struct entry_request){.kind = ENTRY_COMPACT,
                                                     .compact.revision =
                                                         store_revision(source->newest.store)});
        break;
    case FAULT_restores:
        restore_cluster(world);
        break;
    default:
        inject_on_host(world, fault);
        break;
    }
}

/* Independent events rarely come while most hosts have a change, and that is when a limit matters. */
static void interrupt_attempt(struct world *world)
{
    static const enum fault faults[] = {FAULT_withdrawals, FAULT_aborts, FAULT_promotions,
                                        FAULT_restarts, FAULT_pauses};
    if (!world->has_limits || judge_count_admitted(world) < 3 || below(world, 300))
        return;
    if (below(world, 3)) {
        inject(world, faults[below(world, ARRAY_COUNT(faults))]);
        return;
    }
    for (struct agent *agent = world->agents; agent < world->agents + AGENT_COUNT; agent++)
        agent->is_broken = !judge_is_admitted(agent) && below(world, 2);
}

static void run_faults(struct world *world)
{
    size_t rates[FAULT_COUNT] = {
#define X(name, rate) rate,
        FAULTS(X)
#undef X
    };
    bool is_calm = world->has_limits && below(world, 3);
    /* Each event other than changes is off in a third of the runs. */
    for (size_t i = 0; i < FAULT_COUNT; i++) {
        rates[i] = i == FAULT_changes || below(world, 3) ? 1 + below(world, rates[i]) : 0;
        if (is_calm && i >= FAULT_unsets && below(world, 6))
            rates[i] = 0;
    }
    /* Otherwise an edit waits behind every attempt. */
    if (is_calm) {
        rates[FAULT_changes] = 1 + rates[FAULT_changes] / 8;
        rates[FAULT_bursts] /= 8;
    }
    world->has_faults = true;
    while (now_ms(world) < FAULTS_MS) {
        for (enum fault fault = 0; fault < FAULT_COUNT; fault++)
            if (below(world, 3000) < rates[fault]) /* a minute has 3000 steps of 20 ms */
                inject(world, fault);
        if (world->record.state == ROLLOUT_ENDED && below(world, 300) == 0)
            operator_set_policy(world);
        interrupt_attempt(world);
        if (below(world, 600) == 0)
            operator_resume(world);
        step(world);
    }
    operator_resume(world);
    world->has_faults = world->is_full = false;
    for (size_t i = 0; i < SOURCE_MEMBERS; i++)
        world->source.members[i].has_quorum = true;
}

/* ---- the end of a run ---- */

/* An absence during the faults is often over before the leader's patience. */
static void silence_listed_host(struct world *world)
{
    struct agent *agent = &world->agents[below(world, AGENT_COUNT)];
    if (agent->state != AGENT_RUNNING || !(judge_is_admitted(agent) || judge_is_held(agent)))
        return;
    trace(world, "host%td falls silent", agent - world->agents);
    agent_crash(agent);
    agent->state = AGENT_SWITCHED_OFF;
}

/* Runs until is_done, and reports rule as violated if that takes too long. A blocked rollout gets
 * "rollout retry". */
static void settle(struct world *world, bool (*is_done)(struct world *world), const char *rule)
{
    int64_t until_ms = now_ms(world) + SETTLE_MS_MAX;
    trace(world, "settling, or else: %s", rule);
    while (!is_done(world)) {
        judge_require(world, now_ms(world) < until_ms, rule);
        if (rollout_phase_of(&world->record, false) == ROLLOUT_PHASE_BLOCKED)
            operator_request(world, ROLLOUT_REQUEST_RETRY);
        for (int i = 0; i < 20; i++)
            step(world);
    }
}

/* Returns true if the rollout has ended, or has declared that it cannot continue. */
static bool has_nothing_to_await(struct world *world)
{
    enum rollout_phase phase = rollout_phase_of(&world->record, false);
    return judge_is_settled(world) || phase == ROLLOUT_PHASE_NO_HOSTS ||
           phase == ROLLOUT_PHASE_BLOCKED;
}

static bool are_all_current(struct world *world)
{
    for (size_t i = 0; i < AGENT_COUNT; i++)
        if (!agent_is_current(&world->agents[i]))
            return false;
    return judge_is_settled(world);
}

static void repair_hosts(struct world *world)
{
    for (size_t i = 0; i < AGENT_COUNT; i++) {
        struct agent *agent = &world->agents[i];
        host_fill_disk(&agent->host, false);
        if (agent->state == AGENT_UNENROLLED)
            operator_enrol(agent, true);
        agent->state = AGENT_RUNNING;
        agent->is_broken = agent->is_stalled = false;
        if (agent->hook.outcome != HOOK_FAILED && !agent->hook.is_running)
            continue;
        /* Like "host retry", this makes a command that has failed or may fail run again. */
        agent->fingerprint = agent->result_fingerprint = FINGERPRINT_NONE;
        agent->examined = 0;
    }
}

/* ---- an incident, after that ---- */

static void run_for(struct world *world, int64_t duration_ms)
{
    for (int64_t until_ms = now_ms(world) + duration_ms; now_ms(world) < until_ms;)
        step(world);
}

/* A host that is not admitted may still be failing on files from before the policy. */
static bool is_about_to_fail(struct world *world)
{
    for (const struct agent *agent = world->agents; agent < world->agents + AGENT_COUNT; agent++)
        if (judge_is_admitted(agent) && agent->hook.is_running &&
            agent->result.outcome == HOOK_FAILED)
            return true;
    return judge_is_settled(world);
}

/* A failure, "abort" and "promote" must each take effect while the folder stays paused. */
static void run_incident(struct world *world)
{
    static const enum rollout_request requests[] = {ROLLOUT_REQUEST_NONE, ROLLOUT_REQUEST_ABORT,
                                                    ROLLOUT_REQUEST_PROMOTE};
    enum rollout_request request = requests[below(world, ARRAY_COUNT(requests))];
    operator_set_strict_policy(world);
    if (request) {
        operator_change_all(world);
        run_for(world, (int64_t)below(world, HEALTHY_MS));
    } else {
        operator_poison(world, true);
        settle(world, is_about_to_fail, "a bad change reaches no host");
    }
    operator_pause(world, true);
    if (request)
        operator_request(world, request);
    settle(world, are_all_current, "a pause holds up a failure, an abort or a promotion");
}

static void run_seed(uint64_t seed, uint64_t *totals, bool is_verbose)
{
    struct world *world = mem_xzalloc(sizeof *world);
    world->totals = totals;
    world->is_verbose = is_verbose;
    world->term = 1;
    rand_init(&world->rand, seed);
    /* The policy is on "/p/", or in a quarter of the runs on "/p/d/". */
    world->folder = below(world, 4) == 0;
    world->has_limits = below(world, 3);
    source_init(&world->source, &world->rand, true);
    scenario_clock_init(&world->time, world->source.clock);
    report_table_init(&world->reports, 1);
    judge_init(world);
    members_start(world);
    agents_init(world);
    for (size_t i = 0; i < AGENT_COUNT; i++)
        if (below(world, 5))
            operator_enrol(&world->agents[i], true);
    for (size_t count = below(world, 20); count; count--)
        source_change(&world->source, false);
    operator_set_policy(world);

    run_faults(world);
    silence_listed_host(world);
    settle(world, has_nothing_to_await, "a rollout waits for hosts that are absent or failing");
    repair_hosts(world);
    settle(world, judge_is_settled, "a rollout does not end although its hosts are connected");
    /* Writing and deleting the poison makes a good change. It is made twice, because the first
     * rollout can fail on hosts that still report old failures. */
    for (int attempt = 0; attempt < 2; attempt++) {
        operator_poison(world, true);
        operator_poison(world, false);
        /* Two writes that cancel each other do not count as a change. */
        operator_request(world, ROLLOUT_REQUEST_RETRY);
        settle(world, judge_is_settled, "the rollout of a good change does not end");
    }
    judge_require(world, !has_poison(&world->source.newest.kv, run_direct, false),
                  "a repair was undone");
    settle(world, are_all_current, "a host does not get the confirmed state");
    if (below(world, 2))
        run_incident(world);

    agents_release(world);
    members_stop(world);
    report_table_release(&world->reports);
    judge_release(world);
    source_release(&world->source);
    free(world);
}

const struct scenario rollout_scenario = {
    .run = run_seed,
#define X(name, rate) #name,
    .totals = {"confirmed", "promoted", "undone", "failed and not undone", "withdrawn",
               "jumps to a return", "jumps from a return", "paced changes outwards",
               "after promote", "back after a failure", "after an abort", "after a withdrawal",
               "after a restart", "full waves of several", "hosts hurried by --at-once",
               "attempts paused", "results in a pause", "steps with a blind host", FAULTS(X)},
#undef X
    .mutants = {ROLLOUT_MUTANTS(SCENARIO_MUTANT)}};
