/* The model of a service, and of what its configuration does to its host. */
#include "tests/sim/service/site.h"

#define START_DELAY_MAX_MS SECONDS(8) /* within the default of --probe-grace */
#define BIT(harm) (1U << (harm))

bool machine_uses(const struct machine *machine, size_t file)
{
    return !(machine->unused & BIT(file));
}

static bool is_victim(const struct machine *machine, const struct version *version)
{
    return version->victims & BIT(machine->number % MODEL_COUNT);
}

unsigned machine_harms(const struct machine *machine, struct files files)
{
    unsigned harms = 0;
    for (size_t i = 0; i < FILE_COUNT; i++) {
        const struct version *version = &machine->site->versions[files.versions[i]];
        bool has_effect =
            version->harm == HARM_GREED ? version->victims : is_victim(machine, version);
        if (has_effect && machine_uses(machine, i))
            harms |= BIT(version->harm);
    }
    return harms;
}

bool machine_sees_equal(const struct machine *machine, struct files left, struct files right)
{
    for (size_t i = 0; i < FILE_COUNT; i++)
        if (left.versions[i] != right.versions[i] && machine_uses(machine, i))
            return false;
    return true;
}

bool machine_is_affected(const struct machine *machine, struct files from, struct files to)
{
    return machine->kind == CLIENT_MOUNT || !machine_sees_equal(machine, from, to);
}

bool machine_is_reachable(const struct machine *machine, bool is_new_connection)
{
    unsigned blocking = BIT(HARM_NETWORK) | (is_new_connection ? BIT(HARM_FIREWALL) : 0);
    return machine->site->now_ms >= machine->cut_until_ms &&
           !(machine_harms(machine, machine->loaded) & blocking);
}

bool machine_is_dead(const struct machine *machine)
{
    return machine->site->now_ms >= machine->dies_ms;
}

bool machine_is_starved(const struct machine *machine)
{
    const struct machine *greedy = machine->site->greedy;
    for (size_t i = 0; greedy && greedy != machine && i < FILE_COUNT; i++) {
        const struct version *version = &machine->site->versions[greedy->loaded.versions[i]];
        if (version->harm == HARM_GREED && machine_uses(greedy, i) && is_victim(machine, version))
            return true;
    }
    return false;
}

bool machine_has_backend(const struct machine *machine)
{
    return machine->site->now_ms >= machine->site->backend_up_ms && !machine_is_starved(machine);
}

static void use_backend(struct machine *machine)
{
    struct site *site = machine->site;
    bool is_greedy = machine->state == MACHINE_RUNNING && !machine->awaits_mount &&
                     machine_harms(machine, machine->loaded) & BIT(HARM_GREED);
    if (!site->greedy || site->greedy == machine)
        site->greedy = is_greedy ? machine : NULL;
}

/* With a crashing version, the service dies at once or within the bake time. Starting it again
 * keeps that time, because no bake could detect a crash that is postponed again and again. */
void machine_start_service(struct machine *machine)
{
    struct site *site = machine->site;
    unsigned harms = machine_harms(machine, machine->loaded);
    machine->ready_ms = site->now_ms + machine->start_delay_ms;
    if (harms & BIT(HARM_TYPO))
        machine->dies_ms = site->now_ms;
    else if (!(harms & BIT(HARM_CRASH)))
        machine->dies_ms = NEVER;
    else if (machine->dies_ms == NEVER)
        machine->dies_ms = site->now_ms + draw(site, 2) * draw(site, site->policy.bake_ms + 1);
}

static bool reload(struct machine *machine, struct files files)
{
    bool is_affected = machine_is_affected(machine, machine->loaded, files);
    promises_note_reload(machine, files);
    machine->loaded = files;
    use_backend(machine);
    if (!(machine_harms(machine, files) & BIT(HARM_HALT)))
        machine->halts_ms = NEVER;
    else if (machine->halts_ms == NEVER)
        machine->halts_ms =
            machine->site->now_ms + draw(machine->site, machine->site->policy.bake_ms + 1);
    if (is_affected && (!machine_is_dead(machine) || machine->reload_starts_service))
        machine_start_service(machine);
    return !(machine_harms(machine, files) & BIT(HARM_TYPO));
}

static bool probe(struct machine *machine)
{
    bool passes = machine->defect != DEFECT_SERVICE && !machine_is_dead(machine) &&
                  machine->site->now_ms >= machine->ready_ms && machine_has_backend(machine);
    if (passes)
        promises_note_passed_probe(machine);
    return passes;
}

static bool check(struct machine *machine, struct files files)
{
    bool passes = machine->defect != DEFECT_CHECK &&
                  !(machine_harms(machine, files) & BIT(HARM_TYPO)) &&
                  !(machine->check_needs_service && machine_is_dead(machine));
    if (!passes)
        promises_note_failed_check(machine, files);
    return passes;
}

/* The service is ordered after the mount, and reads whatever that shows first. */
static void start_on_mount(struct machine *machine)
{
    struct files files;
    if (!machine->awaits_mount || !daemon_read_mount(machine->daemon, &files))
        return;
    machine->awaits_mount = false;
    if (!files_equal(files, machine->loaded))
        (void)reload(machine, files);
    machine_start_service(machine);
    promises_note_mounted(machine);
}

bool machine_run(struct machine *machine, enum hook_command command, struct files files)
{
    start_on_mount(machine);
    if (command == HOOK_ON_CHANGE)
        return reload(machine, files);
    return command == HOOK_PROBE ? probe(machine) : check(machine, files);
}

void machine_note_exit(struct machine *machine)
{
    if (machine->connected_ms == NEVER) /* no member learns that it was clean */
        promises_note_accident(machine);
}

void machine_shut_down(struct machine *machine, bool is_clean, int64_t duration_ms)
{
    CHECK(machine->state == MACHINE_RUNNING);
    if (!is_clean)
        promises_note_accident(machine);
    machine->state = MACHINE_OFF;
    use_backend(machine);
    daemon_halt(machine->daemon, is_clean);
    machine->boot_ms = machine->site->now_ms + duration_ms;
}

/* Some boots run "sync --once" before the daemon, like a pod with an init container. */
static void boot(struct machine *machine)
{
    bool is_once = machine->kind != CLIENT_MOUNT && draw(machine->site, 4) == 0;
    site_trace(machine->site, "host%zu boots%s", machine->number, is_once ? " with --once" : "");
    machine->state = MACHINE_RUNNING;
    machine->boot_ms = machine->site->now_ms;
    daemon_boot(machine->daemon, is_once);
    machine->awaits_mount = machine->kind == CLIENT_MOUNT && daemon_is_on_trial(machine->daemon);
    if (!machine->awaits_mount)
        machine_start_service(machine);
}

void machine_tick(struct machine *machine)
{
    struct daemon *daemon = machine->daemon;
    if (!daemon)
        return;
    if (machine->state == MACHINE_OFF && machine->site->now_ms >= machine->boot_ms &&
        !daemon_is_running(daemon))
        boot(machine);
    if (machine->state == MACHINE_RUNNING && machine->site->now_ms >= machine->halts_ms) {
        site_trace(machine->site, "host%zu halts", machine->number);
        machine->halts_ms = NEVER;
        promises_note_halt(machine);
        machine_shut_down(machine, true, NEVER);
    }
    use_backend(machine);
    daemon_tick(daemon);
    start_on_mount(machine);
    if (machine->state == MACHINE_RUNNING && daemon_cannot_start(daemon)) {
        site_trace(machine->site, "host%zu is started again without its check", machine->number);
        machine_shut_down(machine, true, SECONDS(5));
        machine->has_check = false;
    }
    if (machine->state == MACHINE_RUNNING && !daemon_is_running(daemon))
        daemon_boot(daemon, false);
}

void machine_init(struct machine *machine, struct site *site)
{
    *machine = (struct machine){.site = site,
                                .number = (size_t)(machine - site->machines),
                                .reload_starts_service = machine->reload_starts_service,
                                .kind = machine->kind,
                                .unused = machine->unused,
                                .boot_ms = site->now_ms,
                                .dies_ms = NEVER,
                                .halts_ms = NEVER,
                                .connected_ms = NEVER};
    machine->has_check = draw(site, 3) == 0;
    machine->check_needs_service = draw(site, 4);
    machine->start_delay_ms = draw(site, 3) ? 0 : draw(site, START_DELAY_MAX_MS);
    for (size_t i = 0; i < sizeof machine->id.bytes; i++)
        machine->id.bytes[i] = (uint8_t)draw(site, 256);
}
