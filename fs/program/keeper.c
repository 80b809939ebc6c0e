/* The keeper sleeps in run, and reacts to three things: messages of the daemon (receive), the end
 * of the link to it (on_link_ended), and a periodic check for a daemon that is stuck (look). Its
 * copy of the /dev/fuse descriptor keeps the mount alive between two daemons. Once it has released
 * that, no daemon follows. */
#include "fs/program/keeper.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/kernel/remount.h"
#include "fs/program/mount_note.h"
#include "fs/program/mountpoint.h"
#include "fs/program/request_timeout.h"
#include "fs/tree/fs.h"
#include "fs/tree/process.h"
#include "proto/base/libc.h"
#include "proto/base/mem.h"
#include "proto/base/proc.h"

/* ---- the OOM killer ---- */

/* Makes the kernel kill the daemon, and not its keeper, when memory runs out.
 *
 * The keeper exempts itself, and its daemons keep the oom_score_adj of the first start. If it lacks
 * the privilege for that (CAP_SYS_RESOURCE), they get one more than it has.
 */

#define OOM_NEVER (-1000)
#define OOM_FIRST 1000

static int value_of(pid_t process)
{
    char text[16];
    (void)proc_read(process, "oom_score_adj", text, sizeof(text));
    return (int)strtol(text, NULL, 10);
}

/* Gives a daemon that value. A failure is ignored. */
static void oom_adjust(pid_t process, int value)
{
    int fd;
    if (proc_open(process, "oom_score_adj", O_WRONLY, &fd) != PROC_YES)
        return;
    dprintf(fd, "%d", value);
    close(fd);
}

/* Call it in a keeper that begins, also after an upgrade, with its present daemon. Returns the
 * value for all daemons. */
static int oom_protect_keeper(pid_t daemon)
{
    oom_adjust(getpid(), OOM_NEVER);
    int own = value_of(getpid());
    if (own == OOM_NEVER)
        return value_of(daemon);
    int value = own < OOM_FIRST ? own + 1 : own;
    oom_adjust(daemon, value);
    return value;
}

/* ---- the keeper ---- */

#define CRASH_WINDOW_MS 60000
#define LOOK_MS 1000        /* between two looks for a daemon that cannot end */
#define REAP_MS 100         /* after its link has ended */
#define SPACE_RETRY_MS 2000 /* between two starts on a full disk; each one reads the log */

struct keeper {
    struct handover *handover; /* its peer is the daemon */
    struct daemon *daemon;
    int program, signals;
    bool is_outdated; /* program is not the one that this process runs */
    unsigned device;  /* the minor number of the mount */
    unsigned crash_limit;
    int oom_value;      /* of its daemons */
    struct buf crashes; /* their times */
    int64_t full_ms;    /* since then no daemon could start for lack of space; 0: one could */

    /* the daemon */
    bool has_ended, was_stuck, is_ending, lacks_space;
    int status;          /* of waitpid */
    int64_t deadline_ms; /* for the progress of a successor; 0: it serves, or is the first */
    int stop_signal;     /* that it was sent; 0: none */
};

static void say(const struct keeper *keeper, enum log_level level, char *given)
{
    daemon_say(keeper->daemon, level, given);
    free(given);
}

static bool holds_mount(const struct keeper *keeper)
{
    return keeper->handover->fds[HANDOVER_DEVICE] >= 0;
}

static void expect_progress(struct keeper *keeper)
{
    keeper->deadline_ms = fs_now_ms() + (int64_t)HANDOVER_PATIENCE_S * 1000;
}

/* ---- daemons ---- */

/* Returns the child's id in the parent, where it is the peer, and 0 in the child; -1 on failure. */
static pid_t fork_linked(struct handover *handover)
{
    int ends[2];
    pid_t parent = getpid();
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return -1;
    pid_t child = fork();
    close(ends[child == 0]);
    handover->fds[HANDOVER_LINK] = ends[child != 0];
    handover->peer = child ? child : parent;
    if (child < 0)
        handover_close(handover, HANDOVER_LINK);
    return child;
}

/* Also takes earlier daemons, which may have waited for the current one. */
static void reap(struct keeper *keeper)
{
    int status;
    for (pid_t child; (child = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (child == keeper->handover->peer) {
            keeper->has_ended = true;
            keeper->status = status;
        }
    }
}

/* A daemon whose notifier waits for the mount is not reaped before the next one serves. */
static void await_end(struct keeper *keeper, int64_t timeout_ms)
{
    int64_t until_ms = fs_now_ms() + timeout_ms;
    for (reap(keeper); !keeper->has_ended && fs_now_ms() < until_ms; reap(keeper))
        (void)poll(NULL, 0, 1);
}

static bool start_daemon(struct keeper *keeper)
{
    pid_t child = fork_linked(keeper->handover);
    if (child == 0) {
        int error = handover_exec(keeper->handover, HANDOVER_CRASH, keeper->program);
        say(keeper, LOG_LEVEL_ERROR, mem_xformat("cannot run the program: %s", strerror(error)));
        _exit(CMD_FAILED);
    }
    keeper->has_ended = keeper->was_stuck = keeper->lacks_space = false;
    keeper->status = W_EXITCODE(CMD_FAILED, 0);
    if (child > 0)
        oom_adjust(child, keeper->oom_value);
    if (child > 0 && keeper->stop_signal)
        kill(child, keeper->stop_signal);
    if (!keeper->deadline_ms)
        expect_progress(keeper);
    return child > 0;
}

/* Returns false if that is one too many. */
static bool count_crash(struct keeper *keeper)
{
    struct buf *crashes = &keeper->crashes;
    int64_t now = fs_now_ms();
    size_t old = 0;
    buf_append_le64(crashes, (uint64_t)now);
    while ((int64_t)get_le64(crashes->data + old) <= now - CRASH_WINDOW_MS)
        old += sizeof(now);
    crashes->size -= old;
    memmove(crashes->data, crashes->data + old, crashes->size);
    return crashes->size / sizeof(now) < keeper->crash_limit;
}

/* ---- the end ---- */

static bool is_connected(const struct keeper *keeper)
{
    struct pollfd device = {.fd = keeper->handover->fds[HANDOVER_DEVICE]};
    return poll(&device, 1, 0) == 0;
}

/* Closing the device is not enough while a thread of a dead daemon is in a write to it. */
static void release_mount(struct keeper *keeper, bool aborts)
{
    struct handover *handover = keeper->handover;
    if (aborts && holds_mount(keeper) && keeper->device && is_connected(keeper))
        (void)remount_abort(handover->mountpoint, keeper->device);
    for (enum handover_fd which = 0; which < HANDOVER_MOUNT_FDS; which++)
        handover_close(handover, which);
}

/* Takes why. */
static void give_up(struct keeper *keeper, char *why)
{
    char *line = mount_note_dead(keeper->handover->mountpoint);
    say(keeper, LOG_LEVEL_ERROR, mem_xformat("%s; %s", why, line));
    free(line);
    free(why);
    if (!keeper->has_ended && keeper->handover->peer > 0)
        kill(keeper->handover->peer, SIGKILL);
    release_mount(keeper, true);
    await_end(keeper, MOUNT_NOTE_WAIT_MS);
}

/* The daemon ends on purpose. The keeper releases the mount, and closes all its files in the data
 * folder, so that the disk can be unmounted as soon as the daemon has ended. */
static void on_ending(struct keeper *keeper)
{
    release_mount(keeper, keeper->deadline_ms != 0);
    keeper->is_ending = true;
    keeper->deadline_ms = 0;
    handover_close(keeper->handover, HANDOVER_DATA);
    anchor_close(keeper->daemon->data);
    keeper->daemon->data = NULL;
    if (!keeper->daemon->foreground)
        (void)dup2(STDOUT_FILENO, STDERR_FILENO);
}

/* Returns the exit status of the daemon, or dies of the same signal, without a core dump. */
static int end_like_daemon(const struct keeper *keeper)
{
    if (!WIFSIGNALED(keeper->status))
        return WEXITSTATUS(keeper->status);
    sigset_t all;
    sigfillset(&all);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    signal(WTERMSIG(keeper->status), SIG_DFL);
    sigprocmask(SIG_UNBLOCK, &all, NULL);
    raise(WTERMSIG(keeper->status));
    return CMD_FAILED;
}

/* ---- a full disk ---- */

static void pass_signal_on(struct keeper *keeper)
{
    struct signalfd_siginfo caught;
    if (read(keeper->signals, &caught, sizeof(caught)) != sizeof(caught))
        return;
    keeper->stop_signal = (int)caught.ssi_signo;
    if (!keeper->has_ended)
        kill(keeper->handover->peer, keeper->stop_signal);
}

/* Does what the daemon would do when it is asked to stop. */
static void unmount(struct keeper *keeper)
{
    const char *mountpoint = keeper->handover->mountpoint;
    struct err err;
    release_mount(keeper, true);
    if (mountpoint_clear(mountpoint, &err) != ERR_OK)
        daemon_say(keeper->daemon, LOG_LEVEL_WARNING, err.text);
    mount_note_end(keeper->daemon->data->route, mountpoint);
    keeper->status = W_EXITCODE(CMD_OK, 0);
}

/* The mount was unmounted or aborted while it had no daemon. */
static void on_disconnected(struct keeper *keeper)
{
    release_mount(keeper, false);
    if (mountpoint_is_ours(keeper->handover->mountpoint))
        (void)request_timeout_report_abort(request_timeout_read(), keeper->daemon);
}

/* Waits until the next start is due. Returns false if the mount has ended instead. */
static bool await_space(struct keeper *keeper)
{
    struct pollfd events[] = {{.fd = keeper->handover->fds[HANDOVER_DEVICE]},
                              {.fd = keeper->signals, .events = POLLIN}};
    if (!keeper->full_ms) {
        keeper->full_ms = fs_now_ms();
        daemon_say(keeper->daemon, LOG_LEVEL_ERROR,
                   "the new daemon cannot start, because the disk of the data folder has no free "
                   "space or inodes; the mount waits until some are freed");
    }
    if (!keeper->stop_signal)
        (void)poll(events, ARRAY_COUNT(events), SPACE_RETRY_MS);
    reap(keeper);
    pass_signal_on(keeper);
    expect_progress(keeper);
    if (keeper->stop_signal)
        unmount(keeper);
    else if (!is_connected(keeper))
        on_disconnected(keeper);
    return holds_mount(keeper);
}

/* Logs the end of a wait for space, because the full disk may have lost the line about its
 * start. */
static void end_waiting(struct keeper *keeper)
{
    if (keeper->full_ms)
        say(keeper, LOG_LEVEL_NOTICE,
            mem_xformat("the mount has waited %d s for space on the disk of the data folder",
                        (int)((fs_now_ms() - keeper->full_ms) / 1000)));
    keeper->full_ms = 0;
}

/* ---- events ---- */

/* A daemon has begun to serve. fds are the descriptors of the mount, or -1 if it has sent none.
 * After an upgrade, the keeper now executes the new program too. */
static void on_serving(struct keeper *keeper, const int *fds)
{
    struct handover *handover = keeper->handover;
    if (fds[0] >= 0) {
        release_mount(keeper, false);
        memcpy(handover->fds, fds, HANDOVER_MOUNT_FDS * sizeof(*fds));
        (void)mountpoint_device(handover->mountpoint, &keeper->device);
    }
    keeper->deadline_ms = 0;
    end_waiting(keeper);
    if (keeper->stop_signal) /* it may have come while the daemon was being replaced */
        kill(handover->peer, keeper->stop_signal);
    if (keeper->daemon->keeps_group)
        setsid();
    if (!keeper->is_outdated || keeper->stop_signal)
        return;
    int error = handover_exec(handover, HANDOVER_KEEPER, keeper->program);
    keeper->is_outdated = false;
    say(keeper, LOG_LEVEL_WARNING,
        mem_xformat(
            "the keeper, which restarts the daemon after a crash, still runs the old program: %s",
            strerror(error)));
}

/* Returns false at the end of the link. */
static bool receive(struct keeper *keeper)
{
    int fds[HANDOVER_MOUNT_FDS], message;
    while ((message = handover_receive(keeper->handover, fds)) > 0) {
        if (message == HANDOVER_SERVING) {
            on_serving(keeper, fds);
        } else if (message == HANDOVER_JOURNALING) {
            handover_close(keeper->handover, HANDOVER_JOURNAL);
            keeper->handover->fds[HANDOVER_JOURNAL] = fds[0];
        } else if (message == HANDOVER_UPGRADING && fds[0] >= 0) {
            close(keeper->program);
            keeper->program = fds[0];
            keeper->is_outdated = true;
            expect_progress(keeper);
        } else if (message == HANDOVER_ENDING && !keeper->is_ending) {
            on_ending(keeper);
        } else if (message == HANDOVER_NO_SPACE) {
            keeper->lacks_space = true;
        } else if (keeper->deadline_ms) {
            expect_progress(keeper);
        }
    }
    return message < 0;
}

/* Returns why the keeper gives up after the end of this daemon, or NULL. The caller frees it. */
static char *note_crash(struct keeper *keeper)
{
    bool has_exited = keeper->has_ended && WIFEXITED(keeper->status);
    char *how = has_exited ? mem_xformat("ended with status %d", WEXITSTATUS(keeper->status))
                : keeper->has_ended ? mem_xformat("died of signal %d", WTERMSIG(keeper->status))
                                    : mem_xstrdup("died");
    char *why = NULL;
    if (has_exited && keeper->deadline_ms)
        why = mem_xformat("the new daemon has %s during startup", how);
    else if (!count_crash(keeper))
        why = mem_xformat("the daemon has %s, which is crash %u within a minute (restart_limit)",
                          how, keeper->crash_limit);
    else
        say(keeper, LOG_LEVEL_WARNING, mem_xformat("the daemon has %s; restarting it", how));
    free(how);
    return why;
}

/* Returns true if another daemon runs. */
static bool on_link_ended(struct keeper *keeper)
{
    handover_close(keeper->handover, HANDOVER_LINK);
    await_end(keeper, holds_mount(keeper) ? REAP_MS : MOUNT_NOTE_WAIT_MS);
    if (!holds_mount(keeper) || (keeper->lacks_space && !await_space(keeper)))
        return false;
    char *why = keeper->lacks_space ? NULL : note_crash(keeper);
    if (!why && !start_daemon(keeper))
        why = mem_xformat("cannot start another daemon: %s", strerror(errno));
    if (why)
        give_up(keeper, why);
    return !why;
}

/* Returns false if the keeper has given up. */
static bool look(struct keeper *keeper)
{
    pid_t daemon = keeper->handover->peer;
    bool was_stuck = keeper->was_stuck;
    reap(keeper);
    keeper->was_stuck = holds_mount(keeper) && process_is_stuck(daemon, process_start(daemon));
    if (was_stuck && keeper->was_stuck) {
        give_up(keeper, mem_xstrdup("the daemon has died, but the kernel still holds its files"));
    } else if (keeper->deadline_ms && fs_now_ms() > keeper->deadline_ms) {
        give_up(keeper,
                mem_xformat("the new daemon has made no progress for %d s", HANDOVER_PATIENCE_S));
        keeper->status = W_EXITCODE(CMD_FAILED, 0);
    } else {
        return true;
    }
    return false;
}

static int run(struct keeper *keeper)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    keeper->signals = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    keeper->status = W_EXITCODE(CMD_FAILED, 0);
    keeper->oom_value = oom_protect_keeper(keeper->handover->peer);
    int64_t look_ms = fs_now_ms() + LOOK_MS;
    for (bool goes_on = true; goes_on;) {
        struct pollfd events[] = {{.fd = keeper->handover->fds[HANDOVER_LINK], .events = POLLIN},
                                  {.fd = keeper->signals, .events = POLLIN}};
        (void)poll(events, ARRAY_COUNT(events), LOOK_MS);
        pass_signal_on(keeper);
        if (!receive(keeper)) {
            goes_on = on_link_ended(keeper);
        } else if (fs_now_ms() >= look_ms) {
            look_ms = fs_now_ms() + LOOK_MS;
            goes_on = look(keeper);
        }
    }
    close(keeper->signals);
    close(keeper->program);
    buf_release(&keeper->crashes);
    return end_like_daemon(keeper);
}

/* ---- starting ---- */

static struct keeper keeper_of(struct handover *handover, struct daemon *daemon, unsigned limit)
{
    return (struct keeper){.handover = handover,
                           .daemon = daemon,
                           .crash_limit = limit,
                           .program = open("/proc/self/exe", O_PATH | O_CLOEXEC)};
}

bool keeper_fork(struct handover *handover, struct daemon *daemon, unsigned crash_limit,
                 int *ret_status)
{
    struct keeper keeper = keeper_of(handover, daemon, crash_limit);
    signal(SIGCHLD, SIG_DFL);
    handover_block_signals(true);
    pid_t child = keeper.program >= 0 ? fork_linked(handover) : -1;
    if (child > 0) {
        daemon_leave_to_child(daemon);
        release_mount(&keeper, false); /* after an upgrade; the daemon sends it when it serves */
        *ret_status = run(&keeper);
        return true;
    }
    if (child < 0)
        say(&keeper, LOG_LEVEL_WARNING,
            mem_xformat("cannot start the keeper, so a crash needs a remount: %s",
                        strerror(errno)));
    if (keeper.program >= 0)
        close(keeper.program);
    handover_block_signals(handover->role != HANDOVER_FIRST);
    return false;
}

int keeper_resume(struct handover *handover, struct daemon *daemon, unsigned crash_limit)
{
    struct keeper keeper = keeper_of(handover, daemon, crash_limit);
    (void)mountpoint_device(handover->mountpoint, &keeper.device);
    return run(&keeper);
}
