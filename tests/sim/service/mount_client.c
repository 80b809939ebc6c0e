/* The output of a client mount without a kernel. Its commands read the mirrors. */
#include "cluster/mirror/mirror_internal.h"
#include "tests/sim/service/daemon.h"

static struct process *process_of(struct host_output *output)
{
    return container_of(output, struct process, mount.output);
}

/* Without a kernel, there are no caches whose invalidation the hook would have to wait for. */
static void settle(void *context, void (*settled)(void *argument), void *argument)
{
    (void)context;
    settled(argument);
}

static void on_hook_changed(void *host)
{
    report_invalidate(host);
}

static struct hook *open_hook(struct daemon *daemon)
{
    struct host *host = &daemon->process.host;
    return hook_open(&(struct hook_options){.command = "reload",
                                            .probe = "probe",
                                            .kv = mirror_kv(host->shown),
                                            .prefix = FOLDER,
                                            .mountpoint = "/etc/service",
                                            .data_path = daemon->system.data_path,
                                            .loop = system_loop(&daemon->system),
                                            .settle = settle,
                                            .changed = on_hook_changed,
                                            .say = host_say,
                                            .context = host});
}

/* ---- struct host_output ---- */

static struct hook *get_hook(struct host_output *output)
{
    return process_of(output)->mount.hook;
}

static const char *get_problem(struct host_output *output)
{
    (void)output;
    return NULL;
}

/* Returns true while --on-change runs or is about to, so that the shown files must not change. */
static bool is_reloading(struct host_output *output)
{
    return hook_needs_standstill(get_hook(output));
}

static struct output_turn before_gate(struct host_output *output)
{
    const struct host *host = &process_of(output)->host;
    if (host->stage != HOST_RUNNING)
        return (struct output_turn){OUTPUT_SKIPS_GATE, INT64_MAX};
    bool may_check = host->received->current && !is_reloading(output);
    return (struct output_turn){may_check ? OUTPUT_ALLOWS_CHECK : OUTPUT_DEFERS_CHECK, INT64_MAX};
}

static void begin_check(struct host_output *output, kv_rev revision, bool is_repeat)
{
    (void)is_repeat;
    runner_start(process_of(output)->mount.checker,
                 &(struct run){.kind = HOOK_CHECK,
                               .launch.revision = revision,
                               .timeout_ms = HOOK_TIMEOUT_DEFAULT_MS},
                 NULL);
}

static void end_check(void *context, const struct hook_status *result)
{
    struct host *host = context;
    host_say(host, LOG_LEVEL_INFO, result->exit_status ? "check failed" : "check succeeded");
    gate_decide(host->gate, result);
}

/* Opening the hook stands for mounting. That needs a copy. If the copy has unconfirmed files from
 * before a reboot, it also waits for the result of their rollout. Returns true once it is
 * mounted. */
static bool after_gate(struct host_output *output)
{
    struct process *process = process_of(output);
    const struct mirror_state state = host_gate_state(&process->host).mirror;
    if (process->host.stage != HOST_RUNNING || !state.has_copy)
        return false;
    host_note_source(&process->host);
    if (!process->mount.hook && host_awaits_trial_result(&process->host))
        return false;
    if (!process->mount.hook)
        process->mount.hook = open_hook(container_of(process, struct daemon, process));
    hook_set_rollout(process->mount.hook, state.rollout, state.test);
    return true;
}

/* ---- struct client_kind ---- */

static struct host_output *open_output(struct daemon *daemon)
{
    struct mount_model *mount = &daemon->process.mount;
    mount->output = (struct host_output){.begin_turn = is_reloading,
                                         .before_gate = before_gate,
                                         .check = begin_check,
                                         .after_gate = after_gate,
                                         .hook = get_hook,
                                         .problem = get_problem};
    mount->checker = runner_new(&(struct runner_options){.loop = system_loop(&daemon->system),
                                                         .ended = end_check,
                                                         .context = &daemon->process.host});
    return &mount->output;
}

static struct files read_files(struct daemon *daemon, const struct run *run)
{
    const struct host *host = &daemon->process.host;
    const struct mirror *mirror = run->kind == HOOK_CHECK ? host->received : host->shown;
    return folder_files_at(copy_store(mirror->current), 0);
}

static void close_output(struct daemon *daemon)
{
    struct mount_model *mount = &daemon->process.mount;
    hook_close(mount->hook, NULL, NULL);
    mount->hook = NULL;
    runner_close(mount->checker, host_wake);
}

static void stop(struct daemon *daemon)
{
    struct host *host = &daemon->process.host;
    close_output(daemon);
    host_stop(host, true);
    if (host->received)
        mirror_stop(host->received);
}

const struct client_kind mount_client = {
    .open = open_output, .read = read_files, .stop = stop, .kill = close_output};
