/* concordfs mount, concordfs umount: a member and a filesystem over it in one process. */
#include "fs/program/cmd_mount.h"
#include "fs/request/filesystem.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cluster/client/bounded.h"
#include "cluster/client/client.h"
#include "cluster/command/cmd.h"
#include "cluster/command/daemon.h"
#include "cluster/command/supervisor.h"
#include "cluster/host/datadir.h"
#include "cluster/host/founding.h"
#include "cluster/host/path.h"
#include "cluster/serve/loop_uv.h"
#include "fs/kernel/notify.h"
#include "fs/open/handle.h"
#include "fs/program/mount_note.h"
#include "fs/program/mount_options.h"
#include "fs/program/mountpoint.h"
#include "fs/tree/fs.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define STOP_LOOK_MS 5          /* how often a stopping mount looks whether it is idle */
#define STOP_WAIT_MS 8000       /* longer than any request may wait for a quorum by default; from the last save */
#define UMOUNT_WAIT_MS 10000    /* how long umount waits for the member's folder to be free */

struct mount {
    struct mount_options options;
    struct daemon daemon;
    struct start_options start;
    char *mountpoint, *data_path;

    struct member *member;
    struct fs *fs;
    struct kernel *kernel;
    struct fs_loop loop;
    struct event_poll poll;
    struct event_alarm alarm, stop_alarm;
    struct kv_request first;    /* tells that the mount serves */
    unsigned device;            /* minor number of the mount */
    bool polling, stopping, disconnected;
    bool unmounts;              /* the stop was requested; otherwise a dead mount stays */
    bool fs_has_ended;          /* jobs that end later are nobody's */
    int64_t stop_by_ms;
    uint32_t saves;             /* that were running when stop_by_ms was set */
};

/* ---- what is said ---- */

static void say(void *context, enum log_level level, const char *line)
{
    daemon_say(&((struct mount *)context)->daemon, level, line);
}

static void progress(void *context, const char *line)
{
    daemon_progress(&((struct mount *)context)->daemon, line);
}

static void announce(void *context, const char *line)
{
    daemon_announce(&((struct mount *)context)->daemon, line);
}

/* ---- the loop of a mount ---- */

static void mount_stop(struct mount *mount, bool unmounts);

static void on_alarm(struct event_alarm *alarm)
{
    fs_on_alarm(container_of(alarm, struct mount, alarm)->fs);
}

static void set_alarm(struct fs_loop *loop, int64_t delay_ms)
{
    struct mount *mount = container_of(loop, struct mount, loop);
    event_alarm_set(member_events(mount->member), &mount->alarm, delay_ms);
}

struct mount_job {
    struct worker_job job;
    struct mount *mount;
    struct fs_job *of;
};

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

static void submit_job(struct fs_loop *loop, struct fs_job *of)
{
    struct mount_job *job = mem_xalloc(sizeof(*job));
    *job = (struct mount_job){{.run = run_job, .done = on_job_done}, container_of(loop, struct mount, loop), of};
    worker_submit(event_loop_worker(member_events(job->mount->member)), WORKER_WORK, &job->job);
}

static void on_posted(void *context) { on_job_done(context); }

static void post_job(struct fs_loop *loop, struct fs_job *of)
{
    struct mount_job *job = mem_xalloc(sizeof(*job));
    *job = (struct mount_job){.mount = container_of(loop, struct mount, loop), .of = of};
    event_loop_post(member_events(job->mount->member), on_posted, &job->job);
}

static void say_of_fs(struct fs_loop *loop, enum log_level level, const char *line)
{
    say(container_of(loop, struct mount, loop), level, line);
}

static void stop_polling(struct mount *mount)
{
    if (mount->polling)
        event_poll_stop(&mount->poll);
    mount->polling = false;
}

static bool is_mounted(const struct mount *mount)
{
    unsigned device;
    return mountpoint_device(mount->mountpoint, &device) && device == mount->device;
}

static void on_readable(struct event_poll *poll)
{
    struct mount *mount = container_of(poll, struct mount, poll);
    if (!kernel_readable(mount->kernel))
        mount_stop(mount, !is_mounted(mount));  /* unmounted from outside, or only aborted */
}

static void on_signal(void *context, int number)
{
    (void)number;
    mount_stop(context, true);
}

/* The notifier is done on its own thread; who waits for it lives on the loop's. */
struct settling {
    struct member *member;
    void (*settled)(void *argument);
    void *argument;
};

static void on_settled(void *context)
{
    struct settling *settling = context;
    event_loop_post(member_events(settling->member), settling->settled, settling->argument);
    free(settling);
}

static void on_asked_to_stop(void *context) { mount_stop(context, true); }

static void settle(const struct mount *mount, bool watchers, void (*settled)(void *argument), void *argument)
{
    if (mount->stopping) {
        settled(argument);
        return;
    }
    struct settling *settling = mem_xalloc(sizeof(*settling));
    *settling = (struct settling){mount->member, settled, argument};
    notify_settle(mount->fs, watchers, on_settled, settling);
}

static void settle_all(void *context, void (*settled)(void *argument), void *argument)
{
    settle(context, true, settled, argument);
}

static void settle_kernel(void *context, void (*settled)(void *argument), void *argument)
{
    settle(context, false, settled, argument);
}

static bool is_told(void *context)
{
    const struct mount *mount = context;
    return mount->stopping || notify_is_told(mount->fs);
}

/* ---- stopping: no new request, save what is staged, unmount, then the member ---- */

/* Unless the stop was requested, the mount stays and gives errors, so that no program saves into the bare folder. */
static void disconnect(struct mount *mount)
{
    struct err err;
    if (!mount->kernel || mount->disconnected)
        return;
    mount->disconnected = true;
    if (mount->unmounts) {
        kernel_unmount(mount->kernel);
        if (mountpoint_clear(mount->mountpoint, &err) != ERR_OK)
            say(mount, LOG_LEVEL_WARNING, err.text);
    } else {
        kernel_abort(mount->kernel);
        char *line = mem_xformat("\"%s\" gives errors until it is mounted again; \"concordfs umount %s\" removes the mount",
                                 mount->mountpoint, mount->mountpoint);
        daemon_announce(&mount->daemon, line);
        free(line);
    }
    mount_note_end(mount->daemon.data->route, mount->mountpoint);
}

static void set_stop_by(struct mount *mount)
{
    mount->stop_by_ms = fs_now_ms() + STOP_WAIT_MS;
    mount->saves = handles_saves(mount->fs);
}

static void on_stop_alarm(struct event_alarm *alarm)
{
    struct mount *mount = container_of(alarm, struct mount, stop_alarm);
    if (handles_saves(mount->fs) < mount->saves)
        set_stop_by(mount);
    if (!fs_is_idle(mount->fs) && fs_now_ms() < mount->stop_by_ms) {
        event_alarm_set(member_events(mount->member), alarm, STOP_LOOK_MS);
        return;
    }
    disconnect(mount);
    member_stop(mount->member);
}

static void mount_stop(struct mount *mount, bool unmounts)
{
    mount->unmounts |= unmounts;
    if (mount->stopping)
        return;
    mount->stopping = true;
    stop_polling(mount);
    fs_stop(mount->fs);
    set_stop_by(mount);
    event_alarm_set(member_events(mount->member), &mount->stop_alarm, 0);
}

/* ---- starting ---- */

static void on_first_answer(struct kv_request *request, enum err_code code)
{
    struct mount *mount = container_of(request, struct mount, first);
    if (code == ERR_CLOSING)
        return;                                         /* it ends before it ever served */
    if (code != ERR_OK && member_is_behind(mount->member) && !mount->stopping) {
        kv_submit(member_kv(mount->member), request);   /* its state is still arriving */
        return;
    }
    char *line = mem_xformat("serving \"%s\", data in \"%s\"%s", mount->mountpoint, mount->data_path,
                             code == ERR_OK ? "" : " (without a quorum yet)");
    say(mount, code == ERR_OK ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING, line);
    free(line);
    if (!mount->stopping)
        supervisor_ready();
    daemon_tell(&mount->daemon, CMD_OK, member_warning(mount->member));
}

static enum err_code open_kernel(struct mount *mount, struct err *err)
{
    const struct mount_options *options = &mount->options;
    /* Root replaces a dead mount in kernel_open. The helper that mounts for other users needs a free folder. */
    enum err_code code = geteuid() == 0 ? ERR_OK : mountpoint_clear(mount->mountpoint, err);
    if (code != ERR_OK)
        return code;
    char *fsname = mem_xformat("concordfs:%s", options->fs.prefix);
    struct kernel_options kernel_options = {
        .mountpoint = mount->mountpoint, .fsname = fsname, .allow_other = options->allow_other,
        /* what is replayed for watchers passes the kernel; the filesystem refuses everybody else */
        .read_only = options->fs.read_only && !options->fs.inotify, .allow_dev_suid = options->allow_dev_suid,
        .readdirplus = options->fs.reads == FS_READS_LOCAL || fs_status(mount->fs)->alone,
        .no_exec = options->no_exec, .is_sync = options->is_sync,
        .debug = options->debug};
    code = kernel_open(&mount->kernel, &kernel_options, mount->fs, err);
    free(fsname);
    if (code != ERR_OK)
        return code;
    struct err unnoted;
    (void)mountpoint_device(mount->mountpoint, &mount->device);
    if (mount_note_write(mount->daemon.data->route, mount->mountpoint, &unnoted) != ERR_OK)
        say(mount, LOG_LEVEL_WARNING, unnoted.text);
    return fs_attach(mount->fs, mount->kernel, err);
}

static enum err_code open_all(struct mount *mount, struct err *err)
{
    struct member_options member_options = {
        .data_path = mount->daemon.data->route, .start = mount->start,
        .timeo_ms = mount->options.fs.timeo_ms, .socket = true, .log = say,
        .progress = progress, .announce = announce, .log_context = mount};
    enum err_code code = member_open(&mount->member, &member_options, err);
    if (code != ERR_OK)
        return code;
    mount->alarm.fire = on_alarm;
    mount->stop_alarm.fire = on_stop_alarm;
    mount->loop = (struct fs_loop){.set_alarm = set_alarm, .submit = submit_job, .post = post_job, .say = say_of_fs};
    mount->options.fs.mountpoint = mount->mountpoint;
    mount->options.fs.data_path = mount->daemon.data->route;
    code = fs_open(&mount->fs, &mount->options.fs, member_kv(mount->member), &mount->loop, NULL, err);
    return code == ERR_OK ? open_kernel(mount, err) : code;
}

static void close_all(struct mount *mount, enum err_code ended)
{
    struct err err = {0};
    kv_request_release(&mount->first);
    if (mount->member && mount->fs) {
        event_alarm_stop(&mount->alarm);
        event_alarm_stop(&mount->stop_alarm);
    }
    if (mount->fs)
        fs_detach(mount->fs);
    if (mount->fs && fs_is_idle(mount->fs))     /* else the process takes it along */
        fs_close(mount->fs);
    mount->fs_has_ended = true;
    kernel_close(mount->kernel);
    if (mount->member && member_close(mount->member, &err) != ERR_OK && ended == ERR_OK)
        say(mount, LOG_LEVEL_ERROR, err.text);
}

static enum err_code serve(struct mount *mount, struct err *err)
{
    mount->poll = (struct event_poll){.fd = kernel_fd(mount->kernel), .readable = on_readable};
    mount->polling = true;
    event_poll_start(member_events(mount->member), &mount->poll);
    event_loop_on_signal(member_events(mount->member), SIGTERM, on_signal, mount);
    event_loop_on_signal(member_events(mount->member), SIGINT, on_signal, mount);
    member_set_mount(mount->member, &(struct member_mount){settle_all, settle_kernel, is_told, NULL, mount});
    member_set_asked_to_stop(mount->member, on_asked_to_stop, mount);
    mount->first = (struct kv_request){.kind = KV_CURRENT, .done = on_first_answer};
    kv_submit(member_kv(mount->member), &mount->first);
    enum err_code code = member_run(mount->member, err);
    if (!mount->stopping) {                     /* the member ended by itself: nothing can be saved */
        stop_polling(mount);
        mount->stopping = true;
        fs_abandon(mount->fs);
    }
    return code;
}

static int run(void *context)
{
    struct mount *mount = context;
    struct err err = {0};
    umask(0);
    enum err_code code = open_all(mount, &err);
    if (code == ERR_OK)
        code = serve(mount, &err);
    stop_polling(mount);
    disconnect(mount);
    if (code != ERR_OK)
        say(mount, LOG_LEVEL_ERROR, err.text);
    daemon_tell(&mount->daemon, daemon_exit(code), code != ERR_OK ? err.text : NULL);
    close_all(mount, code);
    return daemon_exit(code);
}

/* ---- the command line ---- */

static void mount_help(void)
{
    printf("usage: concordfs mount [-f] [-o OPTION,...] [--data DATA] [OPTION..] DIR\n\n"
           "Mounts the files of the cluster on DIR. With a new data folder it creates a cluster of one\n"
           "member, unless --cluster or --join is given.\n\n"
           "  -f, --foreground   stay in the foreground, write messages to standard error\n"
           "  -o OPTION,...      prefix=KEY/ timeo=5s reads=strict|local locks=cluster|local ro\n"
           "                     uid=N gid=N fmask=022 dmask=022 max_file_size=1M allow_other\n"
           "                     noallow_other noexec sync inotify=on|off fence=file|mount\n"
           "                     data=DATA name=NAME\n"
           "                     listen=H:P advertise=H:P join=H:P learner listen_client=H:P\n"
           "                     advertise_client=URL listen_metrics=H:P watch_progress=TIME\n"
           "                     cert=FILE key=FILE client_ca=FILE\n"
           "                     peer_cert=FILE peer_key=FILE peer_ca=FILE\n"
           "  -d, --data DATA    data folder of the member\n"
           DAEMON_OPTIONS_HELP "\n"
           "  concordfs mount ~/cfg\n"
           "  concordfs mount -o prefix=/app/ --data /srv/concordfs /etc/app\n"
           "  ssh a concordfs member invite | concordfs mount --join - ~/cfg\n");
}

static const struct option long_options[] = {
    {"foreground", no_argument, NULL, 'f'}, {"data", required_argument, NULL, 'd'},
    {"help", no_argument, NULL, 'h'},       DAEMON_LONG_OPTIONS,
    {NULL, 0, NULL, 0},
};

/* What -o said of the member; an option of its own goes before it. */
static void take_member_options(const struct mount_options *from, struct start_options *to)
{
    to->name = to->name ? to->name : from->member_name;
    to->listen = to->listen ? to->listen : from->listen;
    to->advertise = to->advertise ? to->advertise : from->advertise;
    to->join = to->join ? to->join : from->join;
    to->learner |= from->learner;
    to->listen_client = to->listen_client ? to->listen_client : from->listen_client;
    to->advertise_client = to->advertise_client ? to->advertise_client : from->advertise_client;
    to->listen_metrics = to->listen_metrics ? to->listen_metrics : from->listen_metrics;
    to->progress = to->progress ? to->progress : from->progress;
    to->certificate = to->certificate ? to->certificate : from->certificate;
    to->key = to->key ? to->key : from->key;
    to->client_authority = to->client_authority ? to->client_authority : from->client_authority;
    to->peer_certificate = to->peer_certificate ? to->peer_certificate : from->peer_certificate;
    to->peer_key = to->peer_key ? to->peer_key : from->peer_key;
    to->peer_authority = to->peer_authority ? to->peer_authority : from->peer_authority;
}

static int parse(struct mount *mount, int argc, char **argv, bool *ret_done)
{
    struct err err;
    optind = 1;
    *ret_done = true;
    for (int option; (option = getopt_long(argc, argv, "fo:d:h", long_options, NULL)) != -1;) {
        if (daemon_take_option(option, optarg, &mount->start))
            continue;
        switch (option) {
        case 'f': mount->daemon.foreground = true; break;
        case 'd': mount->options.data_path = optarg; break;
        case 'o':
            if (mount_options_parse(&mount->options, optarg, &err) != ERR_OK)
                return cmd_usage("mount", "%s", err.text);
            break;
        case 'h': mount_help(); return cmd_finish("mount", CMD_OK);
        default: return cmd_usage("mount", "unknown or incomplete option");
        }
    }
    if (argc - optind != 1)
        return cmd_usage("mount", "one DIR is needed");
    *ret_done = false;
    return CMD_OK;
}

static enum err_code choose_paths(struct mount *mount, const char *directory, struct err *err)
{
    enum err_code code = daemon_choose_folder(mount->options.data_path, &mount->data_path, err);
    if (code == ERR_OK)
        code = mount_note_let_go(mount->data_path, err);
    if (code == ERR_OK)
        code = bounded_check_mount(directory, err);
    if (code == ERR_OK)
        code = mountpoint_prepare(directory, &mount->mountpoint, err);
    if (code == ERR_OK && path_is_within(mount->data_path, mount->mountpoint))
        code = err_set(err, ERR_INVALID, "the data folder \"%s\" lies in its own mount \"%s\"",
                       mount->data_path, mount->mountpoint);
    return code;
}

/* Reads the arguments of mount(8)'s helper: SOURCE DIR [-sfnv] [-o OPTIONS] [-t TYPE]. The source says nothing here. */
static int parse_for_helper(struct mount *mount, int argc, char **argv, bool *ret_done)
{
    struct err err;
    const char *text = "";
    bool is_fake = false, is_verbose = false;
    *ret_done = true;
    for (int option; (option = getopt(argc, argv, ":sfnvo:t:")) != -1;) {
        switch (option) {
        case 's': mount->options.is_sloppy = true; break;
        case 'f': is_fake = true; break;
        case 'v': is_verbose = true; break;
        case 'o': text = optarg; break;
        case 'n': case 't': break;
        default: return cmd_bad_option("mount", option, argv);
        }
    }
    if (argc - optind != 2)
        return cmd_usage("mount", "SOURCE and DIR are needed");
    if (mount_options_parse(&mount->options, text, &err) != ERR_OK)
        return cmd_usage("mount", "%s", err.text);
    optind++;
    if (is_verbose)
        fprintf(stderr, "concordfs: %s \"%s\" with %s\n", is_fake ? "would mount" : "mounting", argv[optind], text);
    mount->daemon.keeps_group = true;
    *ret_done = is_fake;
    return CMD_OK;
}

/* Returns the mount point that may belong to a configured member. NULL: mount(8) runs a line of fstab for an ordinary user,
 * whose default data folder is not the one that the line has for root. */
static const char *claimed_mountpoint(const struct mount *mount)
{
    return mount->daemon.keeps_group && geteuid() != 0 ? NULL : mount->mountpoint;
}

static int mount_with(int (*read_arguments)(struct mount *mount, int argc, char **argv, bool *ret_done), int argc, char **argv)
{
    struct mount mount = {.daemon = {.command = "mount", .ready_fd = -1}};
    struct err err = {0};
    bool done;
    mount_options_init(&mount.options, getuid(), getgid(), geteuid() == 0);
    int status = read_arguments(&mount, argc, argv, &done);
    if (!done) {
        take_member_options(&mount.options, &mount.start);
        enum err_code code = choose_paths(&mount, argv[optind], &err);
        if (code == ERR_OK && !mount.options.data_path && claimed_mountpoint(&mount))
            code = founding_check_mountpoint(mount.mountpoint, mount.data_path, &err);
        if (code == ERR_OK)
            code = daemon_try_folder(&mount.daemon, mount.data_path, claimed_mountpoint(&mount), &mount.start, &err);
        if (code != ERR_OK)
            status = supervisor_status(code, cmd_fail("mount", code, &err));
        else
            status = daemon_run(&mount.daemon, run, &mount);
    }
    mount_options_release(&mount.options);
    anchor_close(mount.daemon.data);
    free(mount.mountpoint);
    free(mount.data_path);
    return status;
}

int cmd_mount(int argc, char **argv) { return mount_with(parse, argc, argv); }
int cmd_mount_helper(int argc, char **argv) { return mount_with(parse_for_helper, argc, argv); }

/* ---- umount ---- */

/* The data folder that DIR's member uses; NULL: it cannot be found. */
static char *data_of(const char *directory)
{
    char *data = NULL;
    return client_find_mounted(directory, &data, NULL) == ERR_OK ? data : NULL;
}

/* Waits until the member has given its folder back, so that it may be mounted again at once. Returns false if it has not. */
static bool wait_until_free(const char *data)
{
    char *path = mem_xformat("%s/lock", data);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    int64_t until = fs_now_ms() + UMOUNT_WAIT_MS;
    bool is_held;
    while ((is_held = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) && fs_now_ms() < until)
        nanosleep(&(struct timespec){.tv_nsec = 10 * NS_PER_MS}, NULL);
    if (fd >= 0)
        close(fd);
    free(path);
    return !is_held;
}

/* With a slash at its end, the path would be resolved by the frozen daemon. */
static enum err_code detach_frozen(const char *directory, char **ret_text, struct err *err)
{
    char *path = mem_xstrdup(directory);
    (void)ret_text;
    for (size_t size = strlen(path); size > 1 && path[size - 1] == '/';)
        path[--size] = '\0';
    enum err_code code = mountpoint_unmount(path, true, err);
    free(path);
    return code;
}

static const struct option umount_options[] = {
    {"lazy", no_argument, NULL, 'l'}, {"help", no_argument, NULL, 'h'}, {NULL, 0, NULL, 0},
};

int cmd_umount(int argc, char **argv)
{
    bool lazy = false;
    optind = 1;
    for (int option; (option = getopt_long(argc, argv, "lh", umount_options, NULL)) != -1;) {
        if (option == 'h') {
            printf("usage: concordfs umount [-l] DIR\n\n"
                   "Unmounts DIR and waits until its member has stopped, for at most 10 seconds.\n\n"
                   "  -l, --lazy   also unmount a filesystem that is in use\n\n  concordfs umount ~/cfg\n");
            return cmd_finish("umount", CMD_OK);
        }
        if (option != 'l')
            return cmd_usage("umount", "unknown option");
        lazy = true;
    }
    if (argc - optind != 1)
        return cmd_usage("umount", "one DIR is needed");
    struct err err = {0};
    enum err_code code = bounded_check_mount(argv[optind], &err);
    char *data = code == ERR_OK ? data_of(argv[optind]) : NULL;
    if (code == ERR_OK)
        code = mountpoint_unmount(argv[optind], lazy, &err);
    else if (lazy)
        code = bounded_call(detach_frozen, argv[optind], 0, NULL, &err);
    if (code == ERR_OK && data && !wait_until_free(data) && !lazy)
        fputs("concordfs umount: unmounted, but the member still runs. A bind mount or a container may hold the filesystem: "
              "end that, or run \"concordfs stop --data DATA\"\n", stderr);
    free(data);
    return code == ERR_OK ? CMD_OK : cmd_fail("umount", code, &err);
}
