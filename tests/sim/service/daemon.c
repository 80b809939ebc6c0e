/* A client mount without a kernel: real mirrors, gate and hook, joined as in
 * fs/program/client_mount.c. Its disks and its connection are models. */
#include <stdlib.h>

#include "cluster/fleet/host_protocol.h"
#include "cluster/mirror/gate.h"
#include "cluster/mirror/mirror_internal.h"
#include "cluster/mirror/self_test.h"
#include "fs/hook/hook.h"
#include "fs/hook/runner.h"
#include "proto/base/mem.h"
#include "tests/sim/service/site.h"
#include "tests/sim/service/system.h"

#define SILENCE_MS SECONDS(5) /* after which a host gives up its connection */
#define DIAL_PAUSE_MAX_MS SECONDS(5)
#define COMMAND_MAX_MS SECONDS(2)
#define TURNS_MAX 10000 /* at one instant */

struct disks {
    struct mirror_slots slots;
    struct backend_memory *memory[MIRROR_SLOT_COUNT];
};

/* What a reboot clears. */
struct process {
    struct mirror *shown, *received; /* the same without --check */
    struct gate *gate;
    struct runner *checker;
    struct hook *hook;
    struct host_report report;
    bool wants_turn;
    int64_t due_ns;
};

struct daemon {
    struct machine *machine;
    struct site *site;
    struct system system;
    struct disks shown_disks, received_disks;
    uint64_t unapplied;    /* the gate's, which is stored */
    struct files rendered; /* these three model the stored output of a sync client */
    kv_rev rendered_revision, output_changed;
    struct worker worker;
    struct list jobs;
    struct process process;

    enum { LINK_DOWN, LINK_UP, LINK_BROKEN /* the host has not noticed yet */ } link;
    size_t member;
    int64_t dial_ms;
    int64_t dropped_ms[MEMBER_COUNT]; /* when each notices a broken connection; 0: it has none */
    struct feed_subscriber subscriber;
    struct mirror_feeder feeder;
};

static void wake(void *context)
{
    ((struct daemon *)context)->process.wants_turn = true;
}

static void say(void *context, enum log_level level, const char *line)
{
    const struct daemon *daemon = context;
    (void)level;
    site_trace(daemon->site, "host%zu: %s", daemon->machine->number, line);
}

/* ---- disks ---- */

static enum err_code open_slot(struct mirror_slots *slots, unsigned slot, bool create,
                               struct backend **ret, struct err *err)
{
    struct backend_memory **memory = &container_of(slots, struct disks, slots)->memory[slot];
    if (!*memory && !create)
        return err_set(err, ERR_NOT_FOUND, "the slot is empty");
    if (!*memory)
        *memory = backend_memory_new(0);
    *ret = backend_memory_open(*memory);
    return ERR_OK;
}

static enum err_code erase_slot(struct mirror_slots *slots, unsigned slot, struct err *err)
{
    struct backend_memory **memory = &container_of(slots, struct disks, slots)->memory[slot];
    (void)err;
    if (*memory)
        backend_memory_free(*memory);
    *memory = NULL;
    return ERR_OK;
}

static uint64_t free_bytes(struct mirror_slots *slots)
{
    (void)slots;
    return UINT64_MAX;
}

static void submit_job(struct worker *worker, enum worker_lane lane, struct worker_job *job)
{
    (void)lane;
    list_push_back(&container_of(worker, struct daemon, worker)->jobs, &job->link);
}

static bool run_job(struct daemon *daemon)
{
    if (list_is_empty(&daemon->jobs))
        return false;
    struct worker_job *job = container_of(list_pop_front(&daemon->jobs), struct worker_job, link);
    job->run(job);
    job->done(job);
    return true;
}

/* ---- the connection ---- */

static struct report_entry *change_entry(struct daemon *daemon, size_t member)
{
    const struct member_key *id = &daemon->machine->id;
    struct report_entry *entry =
        report_table_change(&daemon->site->reports, member + 1, bytes_of(id, sizeof *id));
    entry->seen_ms = daemon->site->now_ms;
    return entry;
}

static void send_report(struct daemon *daemon)
{
    if (daemon->link != LINK_UP || !machine_is_reachable(daemon->machine, false))
        return;
    struct report_entry *entry = change_entry(daemon, daemon->member);
    if (entry->report.hook.passes != daemon->process.report.hook.passes)
        entry->probed_ms = entry->seen_ms;
    entry->report = daemon->process.report;
}

static void break_link(struct daemon *daemon, int64_t member_notices_ms, int64_t host_notices_ms)
{
    if (daemon->link == LINK_UP) {
        say(daemon, LOG_LEVEL_INFO, "the connection ends");
        feeds_unsubscribe(daemon->site->feeds, &daemon->subscriber);
        daemon->dropped_ms[daemon->member] = daemon->site->now_ms + member_notices_ms;
    }
    daemon->link = LINK_BROKEN;
    daemon->machine->connected_ms = NEVER;
    daemon->dial_ms = daemon->site->now_ms + host_notices_ms;
}

static void close_link(struct daemon *daemon, const char *why, int64_t pause_ms)
{
    bool is_heard = machine_is_reachable(daemon->machine, false);
    break_link(daemon, is_heard ? 0 : HOST_SILENCE_MAX_MS, pause_ms);
    daemon->link = LINK_DOWN;
    mirror_disconnect(daemon->process.received, why);
}

void daemon_lose_member(struct daemon *daemon, size_t member, int64_t pause_ms)
{
    if (daemon->link == LINK_UP && daemon->member == member)
        close_link(daemon, "the member has closed the connection", pause_ms);
    daemon->dropped_ms[member] = 0;
}

static void dial(struct daemon *daemon)
{
    struct site *site = daemon->site;
    daemon->member = (size_t)draw(site, MEMBER_COUNT);
    if (!cluster_has_member(site, daemon->member))
        daemon->member = (daemon->member + 1) % MEMBER_COUNT;
    if (!cluster_has_member(site, daemon->member) || !machine_is_reachable(daemon->machine, true)) {
        close_link(daemon, "no member answers", draw(site, DIAL_PAUSE_MAX_MS));
        return;
    }
    struct feed_position position = mirror_connect(daemon->process.received, &daemon->feeder);
    feeds_subscribe(site->feeds, &daemon->subscriber, BYTES_LITERAL(FOLDER), &position);
    site_trace(site, "host%zu connects to member %zu", daemon->machine->number, daemon->member);
    struct report_entry *entry = change_entry(daemon, daemon->member);
    entry->is_connected = true;
    entry->connected_ms = daemon->machine->connected_ms = site->now_ms;
    daemon->dropped_ms[daemon->member] = 0;
    daemon->link = LINK_UP;
    send_report(daemon);
}

static void tick_link(struct daemon *daemon)
{
    if (daemon->link == LINK_UP && !machine_is_reachable(daemon->machine, false))
        break_link(daemon, HOST_SILENCE_MAX_MS, SILENCE_MS);
    if (daemon->link == LINK_UP)
        daemon->machine->contact_ms = daemon->site->now_ms;
    else if (daemon->site->now_ms >= daemon->dial_ms)
        dial(daemon);
}

static bool is_ready(struct feed_subscriber *subscriber)
{
    return mirror_wants_input(
        container_of(subscriber, struct daemon, subscriber)->process.received);
}

static void deliver(struct feed_subscriber *subscriber, struct blob *message)
{
    struct daemon *daemon = container_of(subscriber, struct daemon, subscriber);
    if (machine_is_reachable(daemon->machine, false))
        mirror_receive(daemon->process.received, blob_bytes(message));
}

static void on_feed_ended(struct feed_subscriber *subscriber, const struct err *why)
{
    promises_require(container_of(subscriber, struct daemon, subscriber)->site, false, why->text);
}

static void on_stream_failed(struct mirror_feeder *feeder, const struct err *why)
{
    struct daemon *daemon = container_of(feeder, struct daemon, feeder);
    promises_require(daemon->site, why->code == ERR_CANCELED, why->text);
    if (daemon->link == LINK_UP)
        break_link(daemon, 0, 0);
}

static void request_barrier(struct mirror_feeder *feeder, uint64_t barrier)
{
    struct daemon *daemon = container_of(feeder, struct daemon, feeder);
    if (daemon->link == LINK_UP)
        feeds_request_barrier(daemon->site->feeds, &daemon->subscriber, barrier);
}

static void on_drained(struct mirror_feeder *feeder)
{
    struct daemon *daemon = container_of(feeder, struct daemon, feeder);
    if (daemon->link == LINK_UP)
        feeds_resume(daemon->site->feeds, &daemon->subscriber);
}

/* ---- commands ---- */

static bool run_command(struct system *system, enum hook_command command, int64_t *ret_duration_ms)
{
    struct daemon *daemon = container_of(system, struct daemon, system);
    const struct process *process = &daemon->process;
    const struct mirror *mirror = command == HOOK_CHECK ? process->received : process->shown;
    bool is_slow = command != HOOK_PROBE && draw(daemon->site, 4) == 0;
    *ret_duration_ms = is_slow ? draw(daemon->site, COMMAND_MAX_MS) : 0;
    return machine_run(daemon->machine, command,
                       command == HOOK_PROBE ? daemon->machine->loaded
                                             : folder_files_at(copy_store(mirror->current), 0));
}

static struct bytes get_prefix(void *context)
{
    (void)context;
    return BYTES_LITERAL(FOLDER);
}

static void begin_check(void *context, kv_rev revision)
{
    runner_start(((struct daemon *)context)->process.checker,
                 &(struct run){.kind = HOOK_CHECK, .launch.revision = revision}, NULL);
}

static void end_check(void *context, const struct hook_status *result)
{
    say(context, LOG_LEVEL_INFO, result->exit_status ? "check failed" : "check succeeded");
    gate_decide(((struct daemon *)context)->process.gate, result);
    wake(context);
}

static void settle(void *context, void (*settled)(void *argument), void *argument)
{
    (void)context;
    settled(argument);
}

static void open_hook(struct daemon *daemon)
{
    daemon->process.hook = hook_open(&(struct hook_options){.command = "reload",
                                                            .probe = "probe",
                                                            .kv = mirror_kv(daemon->process.shown),
                                                            .prefix = FOLDER,
                                                            .mountpoint = "/etc/service",
                                                            .data_path = daemon->system.data_path,
                                                            .loop = system_loop(&daemon->system),
                                                            .settle = settle,
                                                            .changed = wake,
                                                            .say = say,
                                                            .context = daemon});
}

/* ---- turns ---- */

static void render(struct daemon *daemon, kv_rev revision)
{
    if (!daemon->machine->unused || revision == daemon->rendered_revision)
        return;
    struct files files = folder_files_at(copy_store(daemon->process.shown->current), 0);
    if (!daemon->output_changed || machine_is_affected(daemon->machine, daemon->rendered, files))
        daemon->output_changed = revision;
    daemon->rendered = files;
    daemon->rendered_revision = revision;
}

static void update_report(struct daemon *daemon, const struct gate_state *state)
{
    struct host_report *report = &daemon->process.report;
    *report = (struct host_report){.cluster_id = state->mirror.source.cluster_id,
                                   .revision = state->mirror.durable,
                                   .through = state->mirror.durable_through,
                                   .version = PACKAGE_VERSION,
                                   .has_probe = true,
                                   .output_changed = daemon->output_changed,
                                   .tested = report->tested,
                                   .rejection = state->rejection,
                                   .rejected_cluster_id = state->rejected_cluster_id};
    if (state->mirror.problem)
        strncpy(report->problem, state->mirror.problem, sizeof report->problem - 1);
    hook_status_get(daemon->process.hook, &report->hook);
    if (daemon->process.gate)
        gate_note_hook(daemon->process.gate, &report->hook);
    self_test_report(state, hook_is_testing(daemon->process.hook), report);
    if (mirror_note_report(daemon->process.received, report))
        close_link(daemon, NULL, 0);
    send_report(daemon);
}

static void turn_by(struct process *process, int64_t due_ns)
{
    if (due_ns < process->due_ns)
        process->due_ns = due_ns;
}

static void turn(struct daemon *daemon)
{
    struct process *process = &daemon->process;
    struct gate_state state = {0};
    process->wants_turn = false;
    mirror_hold(process->shown, hook_needs_standstill(process->hook));
    process->due_ns = mirror_turn(process->shown);
    if (process->gate) {
        bool may_check = process->received->current && !hook_needs_standstill(process->hook);
        turn_by(process, mirror_turn(process->received));
        turn_by(process, gate_turn(process->gate, may_check));
        gate_state_get(process->gate, &state);
        daemon->unapplied = state.unapplied;
    } else {
        mirror_state_get(process->shown, &state.mirror);
    }
    if (!state.mirror.has_copy)
        return;
    if (!process->hook)
        open_hook(daemon);
    hook_set_rollout(process->hook, state.mirror.rollout, state.mirror.test);
    render(daemon, state.mirror.revision);
    update_report(daemon, &state);
}

void daemon_tick(struct daemon *daemon)
{
    struct process *process = &daemon->process;
    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        if (daemon->dropped_ms[i] && daemon->site->now_ms >= daemon->dropped_ms[i]) {
            daemon->dropped_ms[i] = 0;
            change_entry(daemon, i)->is_connected = false;
        }
    }
    if (!process->shown)
        return;
    tick_link(daemon);
    process->wants_turn |= daemon->site->time.now_ns >= process->due_ns;
    for (int turns = 0; process->wants_turn || run_job(daemon) || system_step(&daemon->system);
         turns++) {
        promises_require(daemon->site, turns < TURNS_MAX, "a host is in a busy loop");
        if (process->wants_turn)
            turn(daemon);
    }
}

const struct host_report *daemon_report(const struct daemon *daemon)
{
    return &daemon->process.report;
}

/* ---- life ---- */

static struct mirror *open_mirror(struct daemon *daemon, struct disks *disks)
{
    struct mirror *mirror;
    disks->slots =
        (struct mirror_slots){.open = open_slot, .erase = erase_slot, .free_bytes = free_bytes};
    struct mirror_options options = {.slots = &disks->slots,
                                     .worker = &daemon->worker,
                                     .clock = &daemon->site->time.clock,
                                     .avoids_gaps = true,
                                     .wake = wake,
                                     .say = say,
                                     .context = daemon};
    CHECK(mirror_open(&mirror, &options, NULL) == ERR_OK);
    return mirror;
}

static void close_mirror(struct daemon *daemon, struct mirror *mirror, struct disks *disks,
                         bool is_clean)
{
    if (is_clean) {
        mirror_stop(mirror);
        do
            (void)mirror_turn(mirror);
        while (run_job(daemon) || !mirror_is_idle(mirror));
    }
    mirror_close(mirror);
    for (size_t i = 0; i < MIRROR_SLOT_COUNT; i++)
        if (disks->memory[i])
            backend_memory_crash(disks->memory[i], backend_memory_durable(disks->memory[i]));
}

void daemon_boot(struct daemon *daemon)
{
    struct process *process = &daemon->process;
    process->shown = process->received = open_mirror(daemon, &daemon->shown_disks);
    process->report = (struct host_report){.version = PACKAGE_VERSION, .takes_tests = true};
    daemon->dial_ms = daemon->site->now_ms + TICK_MS;
    if (!daemon->machine->has_check)
        return;
    process->received = open_mirror(daemon, &daemon->received_disks);
    process->gate = gate_new(&(struct gate_options){.received = process->received,
                                                    .shown = process->shown,
                                                    .patience_ms = TIMEO_DEFAULT_MS / 2,
                                                    .unapplied = daemon->unapplied,
                                                    .prefix = get_prefix,
                                                    .check = begin_check,
                                                    .context = daemon});
    gate_note_hook(process->gate, &(struct hook_status){.outcome = HOOK_SUCCEEDED});
    process->checker = runner_new(&(struct runner_options){
        .loop = system_loop(&daemon->system), .ended = end_check, .context = daemon});
}

void daemon_halt(struct daemon *daemon, bool is_clean)
{
    struct process *process = &daemon->process;
    if (is_clean) {
        process->report.has_stopped = true;
        send_report(daemon);
    } else {
        break_link(daemon, HOST_SILENCE_MAX_MS, 0);
    }
    close_link(daemon, NULL, 0);
    hook_close(process->hook, NULL, NULL);
    if (process->gate) {
        runner_close(process->checker, wake);
        gate_free(process->gate);
        close_mirror(daemon, process->received, &daemon->received_disks, is_clean);
    }
    close_mirror(daemon, process->shown, &daemon->shown_disks, is_clean);
    while (system_step(&daemon->system))
        continue;
    CHECK(list_is_empty(&daemon->system.calls) && list_is_empty(&daemon->jobs));
    *process = (struct process){0};
}

void daemon_install(struct machine *machine)
{
    struct daemon *daemon = machine->daemon = mem_xalloc(sizeof *daemon);
    *daemon = (struct daemon){
        .machine = machine,
        .site = machine->site,
        .system = {.now_ms = &machine->site->now_ms, .run = run_command},
        .worker = {submit_job},
        .subscriber = {.host = rollout_host_number(bytes_of(&machine->id, sizeof machine->id)),
                       .is_ready = is_ready,
                       .send = deliver,
                       .ended = on_feed_ended},
        .feeder = {
            .failed = on_stream_failed, .request_barrier = request_barrier, .drained = on_drained}};
    list_init(&daemon->jobs);
    list_init(&daemon->system.calls);
}

void daemon_uninstall(struct machine *machine)
{
    struct daemon *daemon = machine->daemon;
    CHECK(!daemon->process.shown);
    for (unsigned slot = 0; slot < MIRROR_SLOT_COUNT; slot++) {
        erase_slot(&daemon->shown_disks.slots, slot, NULL);
        erase_slot(&daemon->received_disks.slots, slot, NULL);
    }
    buf_release(&daemon->system.state_file);
    free(daemon);
    machine->daemon = NULL;
}
