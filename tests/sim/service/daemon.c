/* The process of a client: the real loop of fs/host, on simulated disks and in simulated time. */
#include "tests/sim/service/daemon.h"

#include <stdlib.h>

#include "proto/base/mem.h"

#define STOP_MAX_MS SECONDS(18) /* promise S1 in README.md */
#define COMMAND_MAX_MS SECONDS(2)
#define TURNS_MAX 10000 /* at one simulated instant; more count as a busy loop */

static const struct client_kind *kind_of(const struct daemon *daemon)
{
    return daemon->machine->kind == CLIENT_MOUNT ? &mount_client : &sync_client;
}

/* ---- the owner of the host ---- */

static void wake(void *context)
{
    ((struct daemon *)context)->process.wants_turn = true;
}

/* Masks the name of the run's folder, so that a seed always has the same trace. */
static void say(void *context, enum log_level level, const char *line)
{
    const struct daemon *daemon = context;
    const char *folder = daemon->site->scratch;
    char *masked = mem_xstrdup(line);
    (void)level;
    for (char *found = strstr(masked, folder); found; found = strstr(found, folder))
        memset(found, '.', strlen(folder));
    site_trace(daemon->site, "host%zu: %s", daemon->machine->number, masked);
    free(masked);
}

static struct bytes get_prefix(void *context)
{
    (void)context;
    return BYTES_LITERAL(FOLDER);
}

static void store_unapplied(void *context, uint64_t unapplied)
{
    ((struct daemon *)context)->unapplied = unapplied;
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

static enum err_code clone_slot(struct mirror_slots *slots, unsigned from, struct backend *backend,
                                unsigned to, struct err *err)
{
    struct backend_memory **memory = container_of(slots, struct disks, slots)->memory;
    (void)backend, (void)err;
    memory[to] = backend_memory_clone(memory[from]);
    return ERR_OK;
}

static uint64_t free_bytes(struct mirror_slots *slots)
{
    (void)slots;
    return UINT64_MAX;
}

/* Drops all that was not flushed. */
static void cut_power(struct disks *disks)
{
    for (size_t i = 0; i < MIRROR_SLOT_COUNT; i++)
        if (disks->memory[i])
            backend_memory_crash(disks->memory[i], backend_memory_durable(disks->memory[i]));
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

/* ---- commands ---- */

/* Runs --render, --check, --on-change or --probe, and returns true if it succeeds. A probe tests
 * the files that the service has loaded; the others see those of the client. */
static bool run_command(struct system *system, const struct run *run, int64_t *ret_duration_ms)
{
    struct daemon *daemon = container_of(system, struct daemon, system);
    bool is_slow = run->kind != HOOK_PROBE && draw(daemon->site, 4) == 0;
    *ret_duration_ms = is_slow ? draw(daemon->site, COMMAND_MAX_MS) : 0;
    if (run->kind == HOOK_RENDER) {
        sync_client_render(daemon, &run->launch);
        return true;
    }
    return machine_run(daemon->machine, run->kind,
                       run->kind == HOOK_PROBE ? daemon->machine->loaded
                                               : kind_of(daemon)->read(daemon, run));
}

/* ---- a process ---- */

void daemon_boot(struct daemon *daemon, bool is_once)
{
    static const struct host_owner owner = {
        .wake = wake, .say = say, .prefix = get_prefix, .store_unapplied = store_unapplied};
    const struct machine *machine = daemon->machine;
    struct host *host = &daemon->process.host;
    const struct host_options options = {.owner = &owner,
                                         .context = daemon,
                                         .output = kind_of(daemon)->open(daemon),
                                         .slots = &daemon->shown_disks.slots,
                                         .worker = &daemon->worker,
                                         .clock = &daemon->site->time.clock,
                                         .timeo_ms = TIMEO_DEFAULT_MS,
                                         .is_sync = machine->kind != CLIENT_MOUNT,
                                         .is_once = is_once,
                                         .has_render = machine->kind == CLIENT_RENDERER,
                                         .has_check = machine->has_check,
                                         .has_on_change = true,
                                         .has_probe = true};
    CHECK(host_open(host, &options, NULL) == ERR_OK);
    if (host_needs_gate(host))
        CHECK(host_open_gate(host, &daemon->received_disks.slots, daemon->unapplied, NULL) ==
              ERR_OK);
    daemon->process.end_by_ms = NEVER;
    daemon->dial_ms = daemon->site->now_ms + TICK_MS;
    host_start(host, &daemon->feeder);
}

bool daemon_is_running(const struct daemon *daemon)
{
    return daemon->process.host.shown != NULL;
}

bool daemon_is_on_trial(const struct daemon *daemon)
{
    struct mirror_state shown;
    mirror_state_get(daemon->process.host.shown, &shown);
    return shown.is_on_trial;
}

bool daemon_read_mount(struct daemon *daemon, struct files *ret)
{
    if (daemon->process.mount.hook)
        *ret = mount_client.read(daemon, &(struct run){.kind = HOOK_ON_CHANGE});
    return daemon->process.mount.hook != NULL;
}

bool daemon_cannot_start(struct daemon *daemon)
{
    if (!daemon_is_running(daemon) || daemon->process.report.cluster_id)
        return false;
    const struct gate_state gate = host_gate_state(&daemon->process.host);
    return !gate.mirror.has_copy && gate.rejection.outcome == HOOK_FAILED;
}

const struct host_report *daemon_report(const struct daemon *daemon)
{
    return &daemon->process.report;
}

/* Lets the pending callbacks run, and frees the process. Even after a clean stop, the next process
 * finds only what was flushed. */
static void end_process(struct daemon *daemon)
{
    while (system_step(&daemon->system))
        continue;
    CHECK(list_is_empty(&daemon->system.calls) && list_is_empty(&daemon->jobs));
    host_close(&daemon->process.host);
    cut_power(&daemon->shown_disks);
    cut_power(&daemon->received_disks);
    daemon->process = (struct process){0};
}

/* Runs turns, worker jobs and callbacks until all that is left waits for a later time. */
static void run_until_blocked(struct daemon *daemon)
{
    struct process *process = &daemon->process;
    process->wants_turn |= daemon->site->time.now_ns >= process->due_ns;
    for (int turns = 0; process->wants_turn || run_job(daemon) || system_step(&daemon->system);
         turns++) {
        promises_require(daemon->site, turns < TURNS_MAX, "a host is in a busy loop");
        if (process->wants_turn) {
            process->wants_turn = false;
            process->due_ns = host_turn(&process->host);
        }
    }
    promises_require(daemon->site, daemon->site->now_ms <= process->end_by_ms,
                     "S1: a client does not end");
    if (host_is_idle(&process->host))
        end_process(daemon);
}

void daemon_tick(struct daemon *daemon)
{
    connection_tick(daemon);
    if (daemon_is_running(daemon))
        run_until_blocked(daemon);
}

void daemon_halt(struct daemon *daemon, bool is_clean)
{
    if (is_clean) {
        daemon->process.end_by_ms = daemon->site->now_ms + STOP_MAX_MS;
        kind_of(daemon)->stop(daemon);
        run_until_blocked(daemon);
    } else {
        connection_drop(daemon);
        kind_of(daemon)->kill(daemon);
        end_process(daemon);
    }
}

/* ---- life ---- */

void daemon_install(struct machine *machine)
{
    const struct mirror_slots slots = {
        .open = open_slot, .erase = erase_slot, .clone = clone_slot, .free_bytes = free_bytes};
    struct daemon *daemon = machine->daemon = mem_xalloc(sizeof *daemon);
    *daemon = (struct daemon){.machine = machine,
                              .site = machine->site,
                              .system = {.now_ms = &machine->site->now_ms, .run = run_command},
                              .shown_disks.slots = slots,
                              .received_disks.slots = slots,
                              .worker = {submit_job}};
    connection_init(daemon);
    if (machine->kind != CLIENT_MOUNT)
        sync_client_install(daemon);
    list_init(&daemon->jobs);
    list_init(&daemon->system.calls);
}

void daemon_uninstall(struct machine *machine)
{
    struct daemon *daemon = machine->daemon;
    CHECK(!daemon_is_running(daemon));
    for (unsigned slot = 0; slot < MIRROR_SLOT_COUNT; slot++) {
        erase_slot(&daemon->shown_disks.slots, slot, NULL);
        erase_slot(&daemon->received_disks.slots, slot, NULL);
    }
    buf_release(&daemon->system.state_file);
    free(daemon->directory);
    free(daemon);
    machine->daemon = NULL;
}
