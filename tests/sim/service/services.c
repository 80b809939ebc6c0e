/* The scenario of services: its events, and the phases of a run. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "tests/sim/service/site.h"

#define START_MS SECONDS(1000) /* the members have been up for so long */
#define EVENTS_MS SECONDS(180)
#define ROLLOUT_MAX_MS SECONDS(780) /* three steps, after an outage and a prolonged bake */
#define SMALL_FLEET 6
#define LARGE_FLEET 100
#define RUNS_PER_LARGE_FLEET 60
#define DELIVERY_MS SECONDS(15) /* until broken hosts have failed on the last change too */
#define RECOVERY_MAX_MS SECONDS(60)
#define INSPECTION_MAX_MS SECONDS(70) /* each minute, and then the commands */

/* With the highest number of times that it happens in an average run. */
/* clang-format off */
#define EVENTS(X) \
    X(good_changes, 6) X(bad_changes, 5) X(repeats, 10) X(reverts, 5) X(heartbeats, 10) \
    X(swap_files, 5) X(elections, 3) X(member_restarts, 2) X(outages, 2) \
    X(enrolments, 8) X(departures, 2) X(reboots, 5) X(crashes, 2) X(cuts, 2) X(defects, 4) \
    X(repairs, 4) X(edits, 8) X(undos, 8) X(backend_outages, 2) X(replacements, 10)
/* clang-format on */

enum event {
#define X(name, rate) EVENT_##name,
    EVENTS(X)
#undef X
        EVENT_COUNT
};

void site_trace(const struct site *site, const char *format, ...)
{
    if (site->is_verbose) {
        va_list arguments;
        va_start(arguments, format);
        printf("%" PRId64 " ", site->now_ms);
        vprintf(format, arguments);
        putchar('\n');
        va_end(arguments);
    }
}

static void tick(struct site *site)
{
    site->now_ms += TICK_MS;
    site->time.now_ns = site->now_ms * NS_PER_MS;
    cluster_tick(site);
    if (site->engine)
        writers_tick(site);
    FOR_EACH_MACHINE(machine, site)
        machine_tick(machine);
    promises_tick(site);
}

/* ---- events ---- */

static void enrol(struct machine *machine, struct site *site)
{
    machine_init(machine, site);
    site_trace(site, "host%zu: check %d, which needs the service %d; start in %" PRId64 " ms",
               machine->number, machine->has_check, machine->check_needs_service,
               machine->start_delay_ms);
    if (machine->kind != CLIENT_MOUNT)
        site_trace(site, "  sync, render %d, unused %#x", machine->kind == CLIENT_RENDERER,
                   machine->unused);
    write_enrolment(machine, true);
    daemon_install(machine);
    machine->state = MACHINE_OFF;
}

static void leave(struct machine *machine)
{
    machine_shut_down(machine, true, NEVER);
    if (draw(machine->site, 2)) {
        while (daemon_is_running(machine->daemon))
            tick(machine->site);
        write_enrolment(machine, false);
        daemon_uninstall(machine);
        machine->state = MACHINE_UNENROLLED;
    }
}

/* An autoscaler revokes nothing. */
static void replace(struct machine *machine)
{
    struct site *site = machine->site;
    machine_shut_down(machine, true, NEVER);
    if (site->machine_count == MACHINES_MAX)
        return;
    struct machine *successor = &site->machines[site->machine_count++];
    *successor = *machine;
    enrol(successor, site);
}

static struct machine *any_machine(struct site *site)
{
    return &site->machines[draw(site, (int64_t)site->machine_count)];
}

static void repair(struct machine *machine)
{
    machine->defect = DEFECT_NONE;
    if (machine_is_dead(machine))
        machine_start_service(machine);
}

/* Prefers a host that has a change, since events matter most there. */
static struct machine *pick_machine(struct site *site)
{
    FOR_EACH_MACHINE(machine, site)
        if (machine->boot_ms < NEVER &&
            !machine_sees_equal(machine, machine->loaded, site->confirmed) && draw(site, 3) == 0)
            return machine;
    return any_machine(site);
}

/* Returns false if the event is impossible now. */
static bool strike_machine(struct site *site, enum event event)
{
    struct machine *machine = pick_machine(site);
    if (machine->state != (event == EVENT_enrolments ? MACHINE_UNENROLLED : MACHINE_RUNNING))
        return false;
    site_trace(site, "  of host%zu", machine->number);
    if (event == EVENT_enrolments) {
        enrol(machine, site);
    } else if (event == EVENT_departures) {
        leave(machine);
    } else if (event == EVENT_replacements) {
        replace(machine);
    } else if (event == EVENT_reboots || event == EVENT_crashes) {
        bool is_final = event == EVENT_crashes && draw(site, 3) == 0;
        machine_shut_down(machine, event == EVENT_reboots,
                          is_final ? NEVER : draw(site, SECONDS(60)));
    } else if (event == EVENT_cuts) {
        machine->cut_until_ms = site->now_ms + draw(site, SECONDS(draw(site, 8) ? 60 : 500));
        promises_note_accident(machine);
    } else if (event == EVENT_defects) {
        machine->defect = machine->has_check && draw(site, 3) ? DEFECT_CHECK : DEFECT_SERVICE;
        promises_note_accident(machine);
    } else if (event == EVENT_edits) {
        return directory_edit(machine->daemon, (size_t)draw(site, FILE_COUNT));
    } else {
        repair(machine);
    }
    return true;
}

static bool strike(struct site *site, enum event event, struct writer *writer)
{
    int64_t outage_ms = SECONDS(1 + draw(site, 60));
    switch (event) {
    case EVENT_good_changes:
        writer_change(site, writer, HARM_NONE);
        break;
    case EVENT_bad_changes:
        writer_change(site, writer,
                      (enum harm)(1 + draw(site, draw(site, 2) ? HARM_GREED : HARM_COUNT - 1)));
        break;
    case EVENT_repeats:
        writer_repeat(site, writer);
        break;
    case EVENT_reverts:
        writer_revert(site, writer);
        break;
    case EVENT_undos:
        writer_undo(site, writer);
        break;
    case EVENT_backend_outages:
        site->backend_up_ms = site->now_ms + 2 * outage_ms;
        FOR_EACH_MACHINE(machine, site)
            promises_note_accident(machine);
        break;
    case EVENT_heartbeats:
        write_heartbeat(site);
        break;
    case EVENT_swap_files:
        write_swap_file(site);
        break;
    case EVENT_elections:
        site->store.status.raft_term++;
        break;
    case EVENT_member_restarts:
        cluster_stop_member(site, (size_t)draw(site, MEMBER_COUNT), outage_ms);
        break;
    case EVENT_outages:
        for (size_t i = 0; i < MEMBER_COUNT; i++)
            cluster_stop_member(site, i, outage_ms);
        break;
    default:
        return strike_machine(site, event);
    }
    return true;
}

/* All hosts that use a file vanish before it changes. Independent events rarely do that. */
static void change_during_partition(struct site *site)
{
    size_t file = (size_t)draw(site, FILE_COUNT);
    int64_t change_ms = site->now_ms + SECONDS(45);
    site_trace(site, "the users of file %zu are cut off", file);
    FOR_EACH_MACHINE(machine, site) {
        if (machine->state != MACHINE_RUNNING || !machine_uses(machine, file))
            continue;
        machine->cut_until_ms = change_ms + draw(site, EVENTS_MS);
        promises_note_accident(machine);
    }
    while (site->now_ms < change_ms)
        tick(site);
    writer_change_file(site, site->writers, file, (enum harm)draw(site, HARM_COUNT));
}

/* ---- the operator ---- */

static bool is_due(struct site *site, int64_t mean_pause_ms)
{
    return rand_below(&site->operator_rand, (uint64_t)(mean_pause_ms / TICK_MS)) == 0;
}

/* Sets a number or a percentage, or lifts the limit. A large fleet gets at most 25 waves. */
static void choose_limit(struct site *site)
{
    uint32_t kind = (uint32_t)rand_below(&site->operator_rand, 6);
    uint32_t scale = site->machine_count >= LARGE_FLEET ? 4 : 1;
    if (kind == 1)
        write_limit(site, 0, 5 + (uint32_t)rand_below(&site->operator_rand, 50));
    else
        write_limit(site, scale * (kind == 0 ? 0 : kind == 2 ? 2 : 1), 0);
}

/* Types "rollout restart" soon after a correction, but also too late, and for no reason. Limits and
 * pauses come at any time. */
static void operate(struct site *site)
{
    bool has_reason =
        site->record.state == ROLLOUT_RUNNING && site->last_edit > site->record.target;
    if (!site->has_operator || !site->engine)
        return;
    if (is_due(site, has_reason ? SECONDS(8) : SECONDS(20)))
        write_restart(site);
    if (is_due(site, EVENTS_MS))
        choose_limit(site);
    if (is_due(site, site->is_paused ? SECONDS(20) : SECONDS(120)))
        write_pause(site, !site->is_paused);
}

/* Each run leaves out about half of the kinds, so that the others meet more often. */
static void run_events(struct site *site)
{
    int64_t rates[EVENT_COUNT] = {
#define X(name, rate) rate,
        EVENTS(X)
#undef X
    };
    struct writer *writer = site->writers;
    for (enum event event = 0; event < EVENT_COUNT; event++)
        rates[event] =
            draw(site, event <= EVENT_repeats ? 5 : 2) ? 1 + draw(site, rates[event]) : 0;
    for (int64_t end_ms = site->now_ms + EVENTS_MS; site->now_ms < end_ms; tick(site)) {
        operate(site);
        /* One lot for each tick of the phase, so an event happens rates[event] times on average. */
        int64_t lot = draw(site, EVENTS_MS / TICK_MS);
        enum event event = 0;
        while (event < EVENT_COUNT && lot >= rates[event])
            lot -= rates[event++];
        if (event == EVENT_COUNT || !site->engine)
            continue;
        if (event <= EVENT_bad_changes)
            writer = &site->writers[draw(site, WRITER_COUNT)];
        site_trace(site, "%s", service_scenario.totals[SITE_EVENTS + event]);
        site->totals[SITE_EVENTS + event] += strike(site, event, writer);
    }
    memset(site->writers, 0, sizeof site->writers);
}

/* ---- the end of a run ---- */

static bool reaches(struct site *site, bool (*is_done)(struct site *site), int64_t timeout_ms)
{
    for (int64_t end_ms = site->now_ms + timeout_ms; site->now_ms < end_ms; tick(site))
        if (is_done(site))
            return true;
    return false;
}

static bool are_faults_over(struct site *site)
{
    FOR_EACH_MACHINE(machine, site) {
        bool is_booting = machine->state == MACHINE_OFF && machine->boot_ms < NEVER;
        if (is_booting || (machine->state == MACHINE_RUNNING && machine->connected_ms == NEVER))
            return false;
    }
    return site->engine && site->now_ms >= site->backend_up_ms;
}

static bool is_confirmed(struct site *site)
{
    return files_equal(site->folder, site->confirmed) && !rollout_has_target(&site->record);
}

static bool is_decided(struct site *site)
{
    const struct rollout_record *record = &site->record;
    bool is_blocked =
        record->target >= site->corrected && record->progress.wait == ROLLOUT_WAIT_LOST;
    return is_confirmed(site) || is_blocked ||
           (record->result_count && record->results[0].target >= site->corrected);
}

static bool are_all_serving(struct site *site)
{
    FOR_EACH_MACHINE(machine, site) {
        if (machine->state != MACHINE_RUNNING)
            continue;
        const struct hook_status *result = host_report_result(daemon_report(machine->daemon));
        if (!machine_sees_equal(machine, machine->loaded, site->confirmed) ||
            result->outcome != HOOK_SUCCEEDED)
            return false;
    }
    return true;
}

/* A step needs one host that can succeed. The others stay as they are. */
static const struct machine *provide_host(struct site *site)
{
    struct machine *machine = any_machine(site);
    site_trace(site, "host%zu is repaired", machine->number);
    if (machine->state == MACHINE_UNENROLLED)
        enrol(machine, site);
    if (machine->state == MACHINE_OFF)
        machine->boot_ms = site->now_ms;
    machine->reload_starts_service = true;
    machine->check_needs_service = false;
    repair(machine);
    return machine;
}

/* Returns true if the last write is confirmed. */
static bool await_verdict(struct site *site)
{
    struct files files = site->folder;
    site->corrected = store_revision(site->store.store);
    return reaches(site, is_decided, ROLLOUT_MAX_MS) && files_equal(site->confirmed, files);
}

static bool correct(struct site *site)
{
    write_correction(site);
    return await_verdict(site);
}

static void run_for(struct site *site, int64_t duration_ms)
{
    for (int64_t end_ms = site->now_ms + duration_ms; site->now_ms < end_ms;)
        tick(site);
}

static void repair_all(struct site *site)
{
    run_for(site, DELIVERY_MS);
    site_trace(site, "all hosts are repaired");
    FOR_EACH_MACHINE(machine, site) {
        machine->reload_starts_service = true;
        machine->check_needs_service = false;
        repair(machine);
    }
}

static void await_connections(struct site *site)
{
    promises_require(site, reaches(site, are_faults_over, SECONDS(1000)),
                     "P2: a host stays cut off");
}

static void finish(struct site *site)
{
    /* Otherwise a late attempt could shut down the last host. */
    for (size_t i = 0; i <= site->version_count; i++)
        if (site->versions[i].harm == HARM_HALT)
            site->versions[i].victims = 0;
    FOR_EACH_MACHINE(machine, site)
        machine->halts_ms = NEVER;
    await_connections(site);
    if (site->is_paused)
        write_pause(site, false);
    const struct machine *provided = provide_host(site);
    if (!machine_is_reachable(provided, true)) /* it had left while it was cut off */
        await_connections(site);
    if (!correct(site)) {
        /* If all hosts fail on the confirmed files, each retry risks one more. */
        bool may_all_fail = machine_harms(provided, site->confirmed);
        int retries_left = may_all_fail ? (int)site->machine_count : 1;
        promises_require(site, may_all_fail || promises_may_need_retry(site),
                         "P4: a correction is not confirmed although no host is lost");
        while (site->now_ms < provided->ready_ms) /* no host may be healthy yet */
            tick(site);
        do {
            promises_require(site, retries_left-- > 0,
                             "P4: a correction is not confirmed after \"rollout retry\"");
            write_retry(site);
        } while (!correct(site));
    }
    repair_all(site);
    promises_require(site, reaches(site, are_all_serving, RECOVERY_MAX_MS),
                     "P4: a repaired host does not report success with the confirmed files");
}

/* ---- the directories of sync clients, after that ---- */

static bool are_all_intact(struct site *site)
{
    FOR_EACH_MACHINE(machine, site) {
        const struct daemon *daemon = machine->daemon;
        if (machine->state != MACHINE_RUNNING || machine->kind == CLIENT_MOUNT)
            continue;
        const struct host_report *report = daemon_report(daemon);
        bool is_settled = !report->problem[0] && report->hook.last >= report->revision;
        if (!is_settled || directory_has_edit(daemon) ||
            !machine_sees_equal(machine, directory_files(daemon), site->confirmed))
            return false;
    }
    return are_all_serving(site);
}

static void await_repairs(struct site *site)
{
    promises_require(site, reaches(site, are_all_intact, INSPECTION_MAX_MS),
                     "S5: a directory is not repaired");
}

static void block_path(struct site *site)
{
    const struct machine *machine = pick_machine(site);
    size_t file = (size_t)draw(site, FILE_COUNT);
    if (machine->state != MACHINE_RUNNING || machine->kind == CLIENT_MOUNT ||
        !machine_uses(machine, file))
        return;
    site_trace(site, "file %zu of host%zu is blocked", file, machine->number);
    site->totals[SITE_BLOCKED]++;
    directory_block(machine->daemon, file);
    for (int64_t end_ms = site->now_ms + INSPECTION_MAX_MS;
         !daemon_report(machine->daemon)->problem[0]; tick(site))
        promises_require(site, site->now_ms < end_ms, "S5: a blocked path is not reported");
    directory_unblock(machine->daemon, file);
    await_repairs(site);
}

/* A dead service gets new files, and then only those that it uses are reverted. The gate sees no
 * undo in that. Independent events rarely do it. */
static void revert_output(struct site *site)
{
    struct machine *machine = pick_machine(site);
    struct files files = site->confirmed;
    if (machine->state != MACHINE_RUNNING || !machine->unused || !machine->has_check)
        return;
    site_trace(site, "the service of host%zu dies", machine->number);
    machine->dies_ms = site->now_ms;
    machine->reload_starts_service = false;
    promises_note_accident(machine);
    if (!correct(site))
        return;
    run_for(site, DELIVERY_MS);
    machine->check_needs_service = true;
    for (size_t i = 0; i < FILE_COUNT; i++)
        if (!machine_uses(machine, i))
            files.versions[i] = site->folder.versions[i];
    write_files(site, files);
    if (!await_verdict(site))
        return;
    run_for(site, DELIVERY_MS);
    promises_require(site, machine_sees_equal(machine, machine->loaded, files),
                     "S4: the output that last worked does not return");
}

/* ---- silence in the last step, which independent events rarely cause alone ---- */

static bool is_in_last_bake(struct site *site)
{
    return rollout_phase_of(&site->record, false) == ROLLOUT_PHASE_BAKING &&
           rollout_is_in_last_step(&site->record);
}

static void silence_one_host(struct site *site)
{
    struct machine *machine = any_machine(site);
    if (machine->state != MACHINE_RUNNING)
        return;
    run_for(site, RECOVERY_MAX_MS);
    write_correction(site);
    struct files files = site->folder;
    site->corrected = site->last_edit;
    if (!reaches(site, is_in_last_bake, RECOVERY_MAX_MS))
        return;
    if (draw(site, 2)) {
        site_trace(site, "that change now cuts off the model of host%zu", machine->number);
        site->versions[files.versions[0]] =
            (struct version){HARM_NETWORK, 1U << machine->number % MODEL_COUNT};
    } else {
        site_trace(site, "host%zu loses its power", machine->number);
        machine_shut_down(machine, false, NEVER);
    }
    promises_require(site, reaches(site, is_decided, ROLLOUT_MAX_MS),
                     "P4: a silent host blocks the folder");
}

/* ---- a run ---- */

static void choose_client(struct machine *machine, struct site *site)
{
    int64_t lot = draw(site, 12);
    machine->kind = lot == 0 ? CLIENT_MOUNT : lot == 1 ? CLIENT_SYNC : CLIENT_RENDERER;
    if (machine->kind == CLIENT_RENDERER)
        machine->unused = (unsigned)draw(site, (1 << FILE_COUNT) - 1);
}

static void run_seed(uint64_t seed, uint64_t *totals, bool is_verbose)
{
    struct site *site = mem_xzalloc(sizeof *site);
    verify_is_on = false; /* the other scenarios verify the same structures */
    site->totals = totals;
    site->is_verbose = is_verbose;
    site->scratch = getcwd(NULL, 0);
    CHECK(site->scratch);
    site->now_ms = START_MS;
    rand_init(&site->rand, seed);
    rand_init(&site->operator_rand, ~seed);
    site->has_operator = seed % 4 == 3;
    cluster_init(site);
    promises_init(site);
    bool reload_starts_service = draw(site, 2), has_renderers = draw(site, 2);
    bool is_large = draw(site, RUNS_PER_LARGE_FLEET) == 0;
    site->totals[SITE_LARGE_FLEETS] += is_large;
    site->machine_count = is_large ? LARGE_FLEET : SMALL_FLEET;
    FOR_EACH_MACHINE(machine, site) {
        if (has_renderers && machine - site->machines < SMALL_FLEET) /* they are expensive */
            choose_client(machine, site);
        machine->reload_starts_service = reload_starts_service;
        machine_init(machine, site);
    }
    writers_init(site);
    for (int64_t count = is_large ? LARGE_FLEET : 3 + draw(site, SMALL_FLEET - 2); count-- > 0;)
        enrol(&site->machines[count], site);
    tick(site);
    promises_require(site, reaches(site, are_all_serving, RECOVERY_MAX_MS),
                     "a host does not start");

    if (site->has_operator)
        choose_limit(site);
    if (has_renderers && draw(site, 4) == 0)
        change_during_partition(site);
    run_events(site);
    finish(site);
    await_repairs(site);
    block_path(site);
    if (draw(site, 10) == 0)
        silence_one_host(site);
    else
        revert_output(site);

    FOR_EACH_MACHINE(machine, site) {
        if (machine->state == MACHINE_RUNNING)
            machine_shut_down(machine, false, NEVER);
        if (machine->daemon)
            daemon_uninstall(machine);
    }
    cluster_release(site);
    free(site->seen);
    free(site->scratch);
    free(site);
}

const struct scenario service_scenario = {.run = run_seed,
                                          .needs_folder = true,
#define X(name, rate) #name,
                                          .totals = {"attempts",
                                                     "confirmed",
                                                     "failed",
                                                     "of them good",
                                                     "undone",
                                                     "withdrawn",
                                                     "returns",
                                                     "returns without a network",
                                                     "retries",
                                                     "unaffected hosts",
                                                     "confirmed without effect",
                                                     "stops of sync",
                                                     "runs of --once",
                                                     "blocked paths",
                                                     "fleets of 100",
                                                     "inconclusive",
                                                     "confirmed with silent hosts",
                                                     "waits",
                                                     "of them timed out",
                                                     "restarts",
                                                     "restarts without effect",
                                                     "limits",
                                                     "paced changes",
                                                     "paced returns",
                                                     "pauses",
                                                     "attempts paused",
                                                     EVENTS(X)},
#undef X
                                          .mutants = {SERVICE_MUTANTS(SCENARIO_MUTANT)}};
