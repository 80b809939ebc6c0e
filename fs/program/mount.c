#include "fs/program/mount.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/process/supervisor.h"
#include "cluster/platform/textfile.h"
#include "config.h"
#include "fs/kernel/invisible.h"
#include "fs/kernel/notify.h"
#include "fs/open/handle.h"
#include "fs/program/keeper.h"
#include "fs/program/keeper_link.h"
#include "fs/program/mount_note.h"
#include "fs/program/mount_remount.h"
#include "fs/program/mountpoint.h"
#include "fs/program/successor.h"
#include "fs/request/filesystem.h"
#include "fs/restart/restart.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

#define TABLE_POLL_MS 1000
#define INNER_FILE "inner-mounts"
#define STOP_POLL_MS 2
#define RESIGN_WAIT_MS 500
/* From the last save; longer than any request may wait for a quorum by default. */
#define STOP_WAIT_MS 8000

void mount_say(void *context, enum log_level level, const char *line)
{
    daemon_say(((struct mount *)context)->daemon, level, line);
}

/* ---- struct fs_loop ---- */

struct mount_job {
    struct worker_job job;
    struct mount *mount;
    struct fs_job *of;
};

static struct mount *mount_of(struct fs_loop *loop)
{
    return container_of(loop, struct mount, loop);
}

static void on_alarm(struct event_alarm *alarm)
{
    fs_on_alarm(container_of(alarm, struct mount, alarm)->fs);
}

static void set_alarm(struct fs_loop *loop, int64_t delay_ms)
{
    event_alarm_set(mount_of(loop)->events, &mount_of(loop)->alarm, delay_ms);
}

static void run_job(struct worker_job *job)
{
    struct fs_job *of = container_of(job, struct mount_job, job)->of;
    of->run(of);
}

static void on_job_done(struct worker_job *job)
{
    struct mount_job *ended = container_of(job, struct mount_job, job);
    if (!ended->mount->fs_has_ended)
        ended->of->done(ended->of);
    free(ended);
}

static struct worker_job *job_new(struct fs_loop *loop, struct fs_job *of)
{
    struct mount_job *job = mem_xalloc(sizeof(*job));
    *job = (struct mount_job){{.run = run_job, .done = on_job_done}, mount_of(loop), of};
    return &job->job;
}

static void submit_job(struct fs_loop *loop, struct fs_job *of)
{
    worker_submit(event_loop_worker(mount_of(loop)->events), WORKER_WORK, job_new(loop, of));
}

static void on_posted(void *context)
{
    on_job_done(context);
}

static void post_job(struct fs_loop *loop, struct fs_job *of)
{
    event_loop_post(mount_of(loop)->events, on_posted, job_new(loop, of));
}

static void say_for_fs(struct fs_loop *loop, enum log_level level, const char *line)
{
    mount_say(mount_of(loop), level, line);
}

static void write_status(struct fs_loop *loop, const struct status_writer *to)
{
    mount_of(loop)->owner->status(mount_of(loop), to);
}

static void write_more_status(struct fs_loop *loop, const struct status_writer *to)
{
    struct mount *mount = mount_of(loop);
    if (mount->owner->more_status)
        mount->owner->more_status(mount, to);
    mount_write_status(mount, to);
}

/* ---- waiting for the notifier ---- */

struct settling {
    struct event_loop *events;
    void (*settled)(void *argument);
    void *argument;
};

/* Runs on the notifier's thread. */
static void on_settled(void *context)
{
    struct settling *settling = context;
    event_loop_post(settling->events, settling->settled, settling->argument);
    free(settling);
}

static void settle(const struct mount *mount, bool watchers, void (*settled)(void *argument),
                   void *argument)
{
    if (mount->is_stopping) {
        settled(argument);
        return;
    }
    struct settling *settling = mem_xalloc(sizeof(*settling));
    *settling = (struct settling){mount->events, settled, argument};
    notify_settle(mount->fs, watchers, on_settled, settling);
}

void mount_settle(void *context, void (*settled)(void *argument), void *argument)
{
    settle(context, true, settled, argument);
}

void mount_settle_kernel(void *context, void (*settled)(void *argument), void *argument)
{
    settle(context, false, settled, argument);
}

bool mount_is_settled(void *context)
{
    const struct mount *mount = context;
    return mount->is_stopping || notify_is_told(mount->fs);
}

/* ---- the mount point ---- */

static bool is_mounted(const struct mount *mount)
{
    unsigned device;
    return mountpoint_device(mount->mountpoint, &device) && device == mount->device;
}

/* A list that cannot be read counts as empty. */
static void load_inner(struct mount *mount)
{
    struct disk *disk = NULL;
    if (disk_posix_new(mount->daemon->data->route, &disk, NULL) == ERR_OK &&
        textfile_read(disk, INNER_FILE, &mount->stored_inner, NULL) == ERR_OK)
        inner_mounts_parse(&mount->inner, mount->mountpoint, buf_bytes(&mount->stored_inner));
    disk_posix_free(disk);
}

static void store_inner(struct mount *mount)
{
    struct buf text = {0};
    struct disk *disk = NULL;
    struct err err = {0};
    inner_mounts_format(&mount->inner, mount->mountpoint, &text);
    if (bytes_equal(buf_bytes(&text), buf_bytes(&mount->stored_inner))) {
        buf_release(&text);
        return;
    }
    enum err_code code = disk_posix_new(mount->daemon->data->route, &disk, &err);
    if (!code)
        code = text.size ? textfile_write(disk, INNER_FILE, buf_bytes(&text), &err)
                         : textfile_remove(disk, INNER_FILE, &err);
    if (code) {
        err_wrap(&err, code, "cannot record the mounts below the mount point");
        mount_say(mount, LOG_LEVEL_WARNING, err.text);
    }
    disk_posix_free(disk);
    buf_release(&mount->stored_inner);
    mount->stored_inner = text;
}

static void read_table(struct mount *mount)
{
    mount->is_detached = !is_mounted(mount);
    if (mount->is_detached)
        inner_mounts_forget_mounted(&mount->inner);
    else
        inner_mounts_update(&mount->inner, mount->mountpoint, mount->fs->layout.prefix);
    store_inner(mount);
}

/* After "umount -l", the kernel keeps the connection for as long as a file is open. */
const char *mount_problem(struct mount *mount)
{
    struct pollfd table = {.fd = mount->table ? fileno(mount->table) : -1, .events = POLLPRI};
    if (!mount->is_stopping && poll(&table, 1, 0) > 0)
        read_table(mount);
    return mount->is_detached ? "the mount is no longer at its mount point; stop it and mount again"
                              : inner_mounts_problem(&mount->inner);
}

static void on_name_changed(struct fs_loop *loop, struct bytes key)
{
    struct mount *mount = mount_of(loop);
    if (!mount->table)
        return;
    (void)mount_problem(mount);
    inner_mounts_endanger(&mount->inner, key);
}

static void on_table_alarm(struct event_alarm *alarm)
{
    struct mount *mount = container_of(alarm, struct mount, table_alarm);
    const char *problem = mount_problem(mount);
    uint64_t digest = problem ? hash_bytes(0, bytes_of_text(problem)) : 0;
    void (*run)(void *argument) = mount->held_run;
    if (mount->is_stopping)
        return;
    event_alarm_set(mount->events, alarm, TABLE_POLL_MS);
    if (digest != mount->problem_digest) {
        mount->problem_digest = digest;
        if (problem)
            mount_say(mount, LOG_LEVEL_WARNING, problem);
        mount->owner->hook_changed(mount);
    }
    if (run && !mount->is_detached) {
        mount->held_run = NULL;
        mount_settle(mount, run, mount->held_argument);
    }
}

static void follow_table(struct mount *mount)
{
    mount->table = mount_table_open(0);
    if (mount->table) {
        load_inner(mount);
        read_table(mount);
    }
    mount->table_alarm.fire = on_table_alarm;
    event_alarm_set(mount->events, &mount->table_alarm, TABLE_POLL_MS);
}

/* ---- --on-change ---- */

/* A command that does not find the files must not count as run. */
static void settle_for_hook(void *context, void (*settled)(void *argument), void *argument)
{
    struct mount *mount = context;
    /* mount_problem also brings is_detached up to date. */
    if (!mount_problem(mount) || !mount->is_detached) {
        mount_settle(mount, settled, argument);
        return;
    }
    mount->held_run = settled;
    mount->held_argument = argument;
}

static void on_hook_changed(void *context)
{
    struct mount *mount = context;
    mount->owner->hook_changed(mount);
}

static void open_hook(struct mount *mount)
{
    const struct mount_options *options = mount->options;
    mount->hook = hook_open(&(struct hook_options){
        .command = options->on_change,
        .probe = options->probe,
        .timeout_ms = options->on_change_timeout_ms,
        .grace_ms = options->probe_grace_ms,
        .kv = mount->fs->kv,
        .prefix = options->fs.prefix,
        .mountpoint = mount->mountpoint,
        .data_path = mount->daemon->data->route,
        .is_strict = options->fs.reads != FS_READS_LOCAL,
        .loop = event_loop_uv(mount->events),
        .settle = settle_for_hook,
        .changed = on_hook_changed,
        .say = mount_say,
        .context = mount,
    });
    on_hook_changed(mount);
}

static void on_hook_closed(void *context)
{
    ((struct mount *)context)->is_closing_hook = false;
}

static void close_hook(struct mount *mount)
{
    struct hook *hook = mount->hook;
    mount->hook = NULL;
    mount->is_closing_hook = true;
    hook_close(hook, on_hook_closed, mount);
    if (mount->held_run) /* the hook is closed, so this only frees the run */
        mount->held_run(mount->held_argument);
    mount->held_run = NULL;
}

/* Repeats the commands that have failed, and forgets lost inner mounts. INVALID: there are none. */
static enum err_code retry(struct mount *mount, struct err *err)
{
    bool has_retried = inner_mounts_forget_lost(&mount->inner);
    store_inner(mount);
    has_retried |= mount->owner->retry && mount->owner->retry(mount);
    if (has_retried)
        on_hook_changed(mount);
    enum err_code code =
        !mount->hook && mount->options->check
            ? err_set(err, ERR_INVALID, "the last run of the --check command has not failed")
            : hook_retry(mount->hook, err);
    return has_retried ? ERR_OK : code;
}

enum err_code mount_act(void *context, const struct socket_mount *request, struct buf *ret,
                        struct err *err)
{
    struct mount *mount = context;
    if (request->action == SOCKET_MOUNT_UPGRADE)
        return mount_upgrade(mount, request, ret, err);
    if (request->action == SOCKET_MOUNT_REMOUNT)
        return mount_remount(mount, request, ret, err);
    enum err_code code = retry(mount, err);
    /* In a retry, the token stands for --force. */
    if (request->token)
        code = hook_force(mount->hook, err);
    if (!code)
        buf_append_format(ret, "running the command again; the log of the mount has the result\n");
    return code;
}

/* ---- stopping ---- */

/* Unless the stop was requested, the mount stays and gives errors, so that no program uses the bare
 * folder. */
static void disconnect(struct mount *mount)
{
    struct err err;
    if ((!mount->kernel && !mount_is_successor(mount)) || mount->is_disconnected ||
        mount_is_handing_over(mount))
        return;
    mount->is_disconnected = true;
    if (mount->unmounts) {
        if (mount->kernel)
            kernel_unmount(mount->kernel);
        if (mountpoint_clear(mount->mountpoint, &err) != ERR_OK)
            mount_say(mount, LOG_LEVEL_WARNING, err.text);
        mount_note_end(mount->daemon->data->route, mount->mountpoint);
    } else {
        /* First, because whoever finds the mount dead may at once need the data folder. */
        mount_note_end(mount->daemon->data->route, mount->mountpoint);
        if (mount->kernel)
            kernel_abort(mount->kernel);
        char *line = mount_note_dead(mount->mountpoint);
        daemon_announce(mount->daemon, line);
        free(line);
    }
    mount_remount_forget(mount);
}

static void set_stop_by(struct mount *mount)
{
    mount->stop_by_ms = fs_now_ms() + STOP_WAIT_MS;
    mount->saves = handles_saves(mount->fs);
}

static bool is_idle(const struct mount *mount)
{
    return fs_is_idle(mount->fs) && restart_is_idle(mount->fs);
}

/* Returns true while the stop has to wait: for the hook to close, or until stop_by_ms for the
 * filesystem to become idle. Before an upgrade, a leader also gets the first RESIGN_WAIT_MS of the
 * stop to hand its leadership over. */
static bool is_busy(struct mount *mount)
{
    if (!mount->fs)
        return false;
    if (mount_is_handing_over(mount) && mount->owner->resigns &&
        fs_now_ms() < mount->stop_by_ms - STOP_WAIT_MS + RESIGN_WAIT_MS &&
        mount->owner->resigns(mount))
        return true;
    if (handles_saves(mount->fs) < mount->saves)
        set_stop_by(mount);
    return mount->is_closing_hook || (!is_idle(mount) && fs_now_ms() < mount->stop_by_ms);
}

static void on_stop_alarm(struct event_alarm *alarm)
{
    struct mount *mount = container_of(alarm, struct mount, stop_alarm);
    if (is_busy(mount)) {
        event_alarm_set(mount->events, alarm, STOP_POLL_MS);
        return;
    }
    disconnect(mount);
    mount->owner->stopped(mount);
}

static void begin_stop(struct mount *mount)
{
    (void)mount_problem(mount); /* the next daemon needs the present inner mounts */
    mount->is_stopping = true;
    mount_upgrade_cancel(mount);
    successor_end();
    keeper_link_end(mount);
    close_hook(mount);
    event_poll_stop(&mount->poll);
}

void mount_stop(struct mount *mount, bool unmounts)
{
    mount->unmounts |= unmounts;
    if (mount->is_stopping)
        return;
    begin_stop(mount);
    if (mount->fs) {
        fs_stop(mount->fs);
        set_stop_by(mount);
    }
    mount->stop_alarm.fire = on_stop_alarm;
    event_alarm_set(mount->events, &mount->stop_alarm, 0);
}

void mount_hand_over(struct mount *mount, int program)
{
    mount->handover->program = program;
    handover_send(mount->handover, HANDOVER_UPGRADING, &program, 1);
    kernel_leave(mount->kernel);
    mount_stop(mount, false);
}

void mount_request_stop(void *context)
{
    mount_stop(context, true);
}

static void on_signal(void *context, int number)
{
    mount_say(context, LOG_LEVEL_INFO,
              number == SIGINT ? "stopping on SIGINT" : "stopping on SIGTERM");
    mount_stop(context, true);
}

void mount_catch_signals(struct mount *mount)
{
    event_loop_on_stop_signal(mount->events, on_signal, mount);
}

void mount_end(struct mount *mount)
{
    event_alarm_stop(&mount->stop_alarm);
    if (!mount->is_stopping) { /* the kv has ended by itself, so nothing can be saved */
        begin_stop(mount);
        if (mount->fs)
            fs_abandon(mount->fs);
    }
    disconnect(mount);
    while (mount->is_closing_hook)
        event_loop_run(mount->events); /* the owner stops it after each iteration */
}

void mount_close(struct mount *mount)
{
    if (mount->fs)
        fs_detach(mount->fs);
    if (mount->fs && is_idle(mount)) { /* otherwise it ends with the process */
        restart_close(mount->fs);
        fs_close(mount->fs);
    }
    mount->fs_has_ended = true;
    event_alarm_stop(&mount->alarm);
    event_alarm_stop(&mount->table_alarm);
    if (mount->table)
        fclose(mount->table);
    inner_mounts_release(&mount->inner);
    buf_release(&mount->stored_inner);
    kernel_close(mount->kernel);
}

/* ---- starting ---- */

/* Serves the requests of the kernel, for as long as new ones arrive and the loop can spare the
 * time. */
static void on_readable(struct event_poll *poll)
{
    struct mount *mount = container_of(poll, struct mount, poll);
    uint64_t before;
    do {
        before = mount->fs->requests;
        if (!kernel_readable(mount->kernel)) {
            mount_stop(mount, !is_mounted(mount)); /* unmounted from outside, or only aborted */
            return;
        }
        if (kernel_shares_core(mount->kernel))
            event_loop_end_spin(mount->events);
    } while (mount->fs->requests != before && poll->handle && event_loop_linger(mount->events));
}

void mount_read_requests(struct mount *mount, bool reads)
{
    if (!reads || mount->is_stopping)
        event_poll_stop(&mount->poll);
    else if (!mount->poll.handle)
        event_poll_start(mount->events, &mount->poll);
}

static enum err_code mount_anew(struct mount *mount, const struct kernel_options *options,
                                struct err *err)
{
    /* Root replaces a dead mount in kernel_open. The helper of other users needs a free folder. */
    enum err_code code = geteuid() == 0 ? ERR_OK : mountpoint_clear(mount->mountpoint, err);
    if (code == ERR_OK)
        code = kernel_open(&mount->kernel, options, mount->fs, err);
    if (code != ERR_OK)
        return code;
    (void)mountpoint_device(mount->mountpoint, &mount->device);
    (void)mount_note_take_restarted(mount->daemon->data->route);
    return ERR_OK;
}

static enum err_code open_kernel(struct mount *mount, struct err *err)
{
    const struct mount_options *options = mount->options;
    char *fsname = mem_xformat("%s%s", mount->owner->is_backup ? MOUNT_SOURCE_BACKUP : MOUNT_SOURCE,
                               options->fs.prefix);
    struct kernel_options kernel_options = {.mountpoint = mount->mountpoint,
                                            .fsname = fsname,
                                            .labels = &options->labels,
                                            .allow_other = options->allow_other,
                                            .read_only = mount_options_is_kernel_read_only(options),
                                            .allow_suid = mount_options_allow_suid(options),
                                            .allow_dev = mount_options_allow_dev(options),
                                            .readdirplus = fs_caches_local_names(mount->fs) ||
                                                           fs_status(mount->fs)->alone,
                                            .no_exec = options->no_exec,
                                            .is_sync = options->is_sync,
                                            .debug = options->debug,
                                            .is_kept = mount->handover->fds[HANDOVER_LINK] >= 0,
                                            .journal = mount->handover->fds[HANDOVER_JOURNAL],
                                            .wake_fd = event_loop_post_fd(mount->events)};
    enum err_code code = mount_is_successor(mount) ? successor_resume(mount, &kernel_options, err)
                                                   : mount_anew(mount, &kernel_options, err);
    free(fsname);
    if (code != ERR_OK)
        return code;
    mount->request_timeout = request_timeout_read();
    request_timeout_warn(mount->request_timeout, mount->daemon);
    struct err unnoted;
    if (mount_note_write(mount->daemon->data->route, mount->mountpoint, &unnoted) != ERR_OK)
        mount_say(mount, LOG_LEVEL_WARNING, unnoted.text);
    return fs_attach(mount->fs, mount->kernel, err);
}

static void on_caught_up(void *context)
{
    struct mount *mount = context;
    mount->is_catching_up = false;
    if (mount->is_asked_to_serve)
        mount_serve(mount, mount->remark, NULL);
}

enum err_code mount_open(struct mount *mount, struct kv *kv, struct err *err)
{
    struct fs_options *options = &mount->options->fs;
    mount->alarm.fire = on_alarm;
    mount->loop = (struct fs_loop){.set_alarm = set_alarm,
                                   .submit = submit_job,
                                   .post = post_job,
                                   .say = say_for_fs,
                                   .status = mount->owner->status ? write_status : NULL,
                                   .more_status = write_more_status,
                                   .name_changed = on_name_changed};
    options->mountpoint = mount->mountpoint;
    options->data_path = mount->daemon->data->route;
    options->validates = getenv("CONCORDFS_TEST_VALIDATE") != NULL;
    if (mount->handover->role == HANDOVER_FIRST)
        mount_remount_forget(mount);
    else
        mount_remount_recall(mount);
    enum err_code code = fs_open(&mount->fs, options, kv, &mount->loop, NULL, err);
    if (code != ERR_OK)
        return code;
    mount->fs->options.is_private = !mount->options->allow_other;
    invisible_check_rights(mount->fs);
    restart_open(mount->fs, &(struct restart_calls){mount_progress, on_caught_up, mount});
    if ((code = open_kernel(mount, err)) != ERR_OK)
        return code;
    restart_attach(mount->fs);
    mount->poll = (struct event_poll){.fd = kernel_fd(mount->kernel), .readable = on_readable};
    mount->is_catching_up = mount_is_successor(mount);
    if (mount->is_catching_up)
        return ERR_OK;
    mount_read_requests(mount, true);
    on_readable(&mount->poll); /* INIT, which the table needs */
    return ERR_OK;
}

static void say_serving(struct mount *mount, const char *remark)
{
    const struct restart_facts *facts = restart_facts(mount->fs);
    enum handover_role role = mount->handover->role;
    char *after =
        role == HANDOVER_CRASH ? mem_xformat(", after restart %" PRIu64, facts->crashes)
        : role == HANDOVER_UPGRADE
            ? mem_xformat(", after upgrade %" PRIu64 " to " PACKAGE_VERSION, facts->upgrades)
            : mem_xstrdup("");
    fs_say(mount->fs, remark ? LOG_LEVEL_WARNING : LOG_LEVEL_INFO,
           "serving \"%s\", data in \"%s\"%s%s", mount->mountpoint, mount->daemon->data->name,
           after, remark ? remark : "");
    free(after);
    if (role != HANDOVER_CRASH && mount->kernel->refuses_shared_maps)
        mount_say(mount, LOG_LEVEL_INFO, "shared mappings: " MOUNT_NO_SHARED_MAPS);
}

void mount_serve(struct mount *mount, const char *remark, const char *warning)
{
    const struct handover *handover = mount->handover;
    mount->is_asked_to_serve = true;
    mount->remark = remark;
    if (mount->is_catching_up)
        return;
    say_serving(mount, remark);
    if (!mount->is_stopping) {
        mount->is_serving = true;
        if (mount_is_successor(mount))
            successor_serve(mount);
        keeper_link_serve(mount);
        mount_read_requests(mount, true);
        supervisor_ready(handover->fds[HANDOVER_LINK] >= 0 ? handover->peer : getpid());
    }
    daemon_tell(mount->daemon, CMD_OK, warning);
    if (!mount->is_stopping && (mount->options->on_change || mount->owner->always_reports))
        follow_table(mount);
    if (!mount->is_stopping && (mount->options->on_change || mount->options->probe))
        open_hook(mount);
}

/* ---- the process ---- */

/* Returns only if the next program cannot be run. */
static int run_next(struct mount *mount)
{
    struct handover *handover = mount->handover;
    if (mount->unmounts) /* it was asked to stop meanwhile, which the next program must do */
        raise(SIGTERM);
    int error = handover_exec(handover, HANDOVER_UPGRADE, handover->program);
    char *dead = mount_note_dead(mount->mountpoint);
    char *line = mem_xformat("cannot run the new program: %s; %s", strerror(error), dead);
    mount_say(mount, LOG_LEVEL_ERROR, line);
    handover_send(handover, HANDOVER_ENDING, NULL, 0);
    free(line);
    free(dead);
    return CMD_FAILED;
}

static int run_process(void *context)
{
    struct mount *mount = context;
    const struct mount_options *options = mount->options;
    int status;
    if (mount->handover->role == HANDOVER_KEEPER)
        return keeper_resume(mount->handover, mount->daemon, options->restart_limit);
    mount->has_new_keeper =
        options->restart == MOUNT_RESTART_ON && mount->handover->fds[HANDOVER_LINK] < 0;
    if (mount->has_new_keeper &&
        keeper_fork(mount->handover, mount->daemon, options->restart_limit, &status))
        return status;
    if (mount_is_successor(mount))
        successor_begin(mount);
    status = mount->run(mount->run_context);
    if (mount_is_handing_over(mount))
        return run_next(mount);
    /* Its start may have failed before there was a loop. */
    mount->fs = NULL;
    successor_end();
    keeper_link_end(mount);
    if (!mount->kernel)
        disconnect(mount);
    /* This is decided last, because "umount -f" removes the mount only after it has aborted it. */
    bool is_aborted = status == CMD_OK && !mount->unmounts && is_mounted(mount);
    if (is_aborted && request_timeout_report_abort(mount->request_timeout, mount->daemon))
        return CMD_FAILED; /* so that a service manager mounts again */
    return status;
}

int mount_run(struct mount *mount, int (*run)(void *context), void *context)
{
    struct handover *handover = mount->handover;
    struct daemon *daemon = mount->daemon;
    mount->run = run;
    mount->run_context = context;
    daemon->is_successor = mount_is_successor(mount);
    if (daemon->is_successor)
        daemon->data = anchor_reopen(handover->fds[HANDOVER_DATA], handover->data_name);
    else
        handover_describe(handover, mount->mountpoint, daemon->data);
    if (daemon->data)
        return daemon_run(daemon, run_process, mount);
    daemon_say(daemon, LOG_LEVEL_ERROR,
               "the previous daemon did not pass on its data folder; mount again");
    return CMD_FAILED;
}
