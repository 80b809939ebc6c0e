#include "fs/program/mount_restart.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cluster/platform/datadir.h"
#include "fs/kernel/invisible.h"
#include "fs/open/rewrite.h"
#include "fs/program/mount_note.h"
#include "fs/restart/restart.h"
#include "fs/tree/unfinished.h"
#include "proto/base/mem.h"
#include "proto/status.h"

#define LOCK_WAIT_MS 5000 /* for the previous daemon's descriptors to be closed */
#define NEEDS_REMOUNT "a crash needs a remount"

static bool has_keeper(const struct mount *mount)
{
    return mount->handover->fds[HANDOVER_LINK] >= 0;
}

/* ---- until it serves ---- */

static char stalled_line[PATH_MAX + 256];
static bool logs_time;

/* Without a keeper, nobody else would end the wait of the mount's programs. */
static void on_stalled(int number)
{
    (void)number;
    /* NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): it allocates nothing */
    log_write(LOG_LEVEL_ERROR, logs_time, stalled_line);
    _exit(CMD_FAILED);
}

void mount_progress(void *context)
{
    const struct mount *mount = context;
    if (!mount_is_successor(mount) || mount->is_serving || mount->is_stopping)
        return;
    handover_send(mount->handover, HANDOVER_PROGRESS, NULL, 0);
    if (!has_keeper(mount))
        alarm(HANDOVER_PATIENCE_S);
}

void mount_restart_begin(struct mount *mount)
{
    const char *data = mount->daemon->data->route;
    char *dead = mount_note_dead(mount->mountpoint);
    snprintf(stalled_line, sizeof(stalled_line), "the new daemon has made no progress for %d s; %s",
             HANDOVER_PATIENCE_S, dead);
    free(dead);
    logs_time = !mount->daemon->foreground;
    signal(SIGALRM, on_stalled);
    mount_progress(mount);
    if (mount->handover->role == HANDOVER_CRASH)
        mount_note_mark_restarted(data);
    for (int waited = 0; waited < LOCK_WAIT_MS && datadir_is_locked(data); waited++)
        (void)poll(NULL, 0, 1);
}

void mount_restart_yield(struct mount *mount, enum err_code code)
{
    if (code != ERR_NO_SPACE || !mount_is_successor(mount) || !has_keeper(mount) ||
        mount->is_serving || mount->is_stopping)
        return;
    handover_send(mount->handover, HANDOVER_NO_SPACE, NULL, 0);
    _exit(CMD_FAILED);
}

/* Returns true if this daemon has a journal that the previous one, or the keeper, has not. */
static bool has_new_journal(const struct mount *mount)
{
    return kernel_journal(mount->kernel) >= 0 && mount->handover->fds[HANDOVER_JOURNAL] < 0;
}

static bool has_all_requests(const struct mount *mount)
{
    return kernel_can_resend(mount->kernel) && !has_new_journal(mount);
}

enum err_code mount_restart_resume(struct mount *mount, const struct kernel_options *options,
                                   struct err *err)
{
    struct handover *handover = mount->handover;
    const struct kernel_connection *connection = &restart_facts(mount->fs)->connection;
    enum err_code code = restart_load(mount->fs, handover->fds[HANDOVER_TABLE],
                                      handover->role == HANDOVER_CRASH, err);
    if (!code)
        code = kernel_resume(&mount->kernel, options, mount->fs, handover->fds[HANDOVER_DEVICE],
                             connection, err);
    if (!code && handover->role == HANDOVER_CRASH && !has_all_requests(mount))
        code = err_set(err, ERR_IO, "the requests of the previous daemon are lost");
    if (code) /* a new mount will work, whatever the table was */
        return err_wrap(err, ERR_IO, "cannot take over the mount");
    mount->device = minor(connection->device);
    handover_close(handover, HANDOVER_DEVICE);
    handover_close(handover, HANDOVER_TABLE);
    return ERR_OK;
}

/* ---- the keeper ---- */

static bool can_restart(const struct mount *mount)
{
    return has_keeper(mount) && kernel_can_resend(mount->kernel);
}

enum err_code mount_restart_prepare(struct mount *mount, uint64_t token, struct err *err)
{
    struct restart_facts *facts = restart_facts(mount->fs);
    const struct kernel_connection *connection = kernel_connection(mount->kernel);
    int *fds = mount->handover->fds, table;
    facts->token = token;
    facts->connection.device = connection->device;
    buf_assign(&facts->connection.init, buf_bytes(&connection->init));
    enum err_code code = restart_keep(mount->fs, &table, err);
    if (code)
        return code;
    fds[HANDOVER_DEVICE] = fcntl(kernel_fd(mount->kernel), F_DUPFD_CLOEXEC, 0);
    fds[HANDOVER_TABLE] = fcntl(table, F_DUPFD_CLOEXEC, 0);
    if (fds[HANDOVER_CLAIM] < 0)
        fds[HANDOVER_CLAIM] = mount_note_claim(mount->daemon->data->route);
    for (size_t i = 0; i < HANDOVER_MOUNT_FDS; i++)
        if (fds[i] < 0)
            return err_set(err, ERR_IO, "cannot keep the mount open: %s", strerror(errno));
    return ERR_OK;
}

void mount_restart_unprepare(struct mount *mount)
{
    handover_close(mount->handover, HANDOVER_DEVICE);
    handover_close(mount->handover, HANDOVER_TABLE);
    if (can_restart(mount))
        return;
    handover_close(mount->handover, HANDOVER_CLAIM);
    restart_forget(mount->fs);
}

static void on_keeper_ended(struct event_poll *poll)
{
    struct mount *mount = container_of(poll, struct mount, keeper_poll);
    event_poll_stop(poll);
    handover_close(mount->handover, HANDOVER_LINK);
    if (mount->is_stopping)
        return;
    mount_restart_unprepare(mount);
    mount_say(mount, LOG_LEVEL_WARNING,
              "the keeper has ended; the mount keeps working, but " NEEDS_REMOUNT
              " until \"concordfs upgrade\" has started another keeper");
}

static void take_left_requests(struct mount *mount)
{
    restart_serve(mount->fs, kernel_repeat);
    int error = mount->handover->role == HANDOVER_CRASH ? kernel_resend(mount->kernel) : 0;
    if (error && error != ENODEV && error != ENOENT && error != EPERM) /* these: it is unmounted */
        fs_say(mount->fs, LOG_LEVEL_ERROR, "the kernel does not resend requests: %s",
               strerror(error));
}

/* The keeper of a daemon without a journal may be too old to take one. It runs this program after
 * the first HANDOVER_SERVING. */
static void send_journal(const struct mount *mount)
{
    int *journal = &mount->handover->fds[HANDOVER_JOURNAL];
    if (mount_is_successor(mount))
        handover_send(mount->handover, HANDOVER_SERVING, NULL, 0);
    *journal = fcntl(kernel_journal(mount->kernel), F_DUPFD_CLOEXEC, 0);
    handover_send(mount->handover, HANDOVER_JOURNALING, journal, *journal >= 0);
}

void mount_restart_serve(struct mount *mount)
{
    struct handover *handover = mount->handover;
    struct err err;
    size_t count = 0;
    alarm(0);
    bool sends_mount = can_restart(mount) && (mount->has_new_keeper || has_new_journal(mount));
    if (mount_is_successor(mount))
        take_left_requests(mount);
    if (has_new_journal(mount))
        send_journal(mount);
    if (sends_mount &&
        mount_restart_prepare(mount, restart_facts(mount->fs)->token, &err) == ERR_OK)
        count = HANDOVER_MOUNT_FDS;
    else if (sends_mount)
        fs_say(mount->fs, LOG_LEVEL_WARNING, "%s; " NEEDS_REMOUNT, err.text);
    handover_send(handover, HANDOVER_SERVING, handover->fds, count);
    mount_restart_unprepare(mount);
    mount->keeper_poll =
        (struct event_poll){.fd = handover->fds[HANDOVER_LINK], .readable = on_keeper_ended};
    if (has_keeper(mount))
        event_poll_start(mount->events, &mount->keeper_poll);
}

void mount_restart_end(struct mount *mount)
{
    struct handover *handover = mount->handover;
    alarm(0);
    event_poll_stop(&mount->keeper_poll);
    if (mount->fs)
        restart_stop(mount->fs);
    if (mount_is_handing_over(mount))
        return;
    handover_send(handover, HANDOVER_ENDING, NULL, 0);
    if (handover->fds[HANDOVER_CLAIM] >= 0)
        (void)flock(handover->fds[HANDOVER_CLAIM], LOCK_UN);
    for (enum handover_fd which = 0; which < HANDOVER_MOUNT_FDS; which++)
        handover_close(handover, which);
}

/* ---- status ---- */

/* Returns NULL if a crash is followed by a restart. */
static const char *why_no_restart(const struct mount *mount)
{
    if (mount->options->restart != MOUNT_RESTART_ON)
        return "off";
    if (!has_keeper(mount))
        return STATUS_KEEPER_LOST "; " NEEDS_REMOUNT;
    if (!kernel_can_resend(mount->kernel))
        return "off, because requests cannot be resent; " NEEDS_REMOUNT;
    if (mount->is_serving && !mount->is_stopping && !restart_is_kept(mount->fs))
        return "off, because the table of open files has failed; " NEEDS_REMOUNT;
    return NULL;
}

/* Shows mask only if it has bit, and so keeps other users out. */
static void write_mask(const struct status_writer *to, const char *name, mode_t mask, mode_t bit)
{
    char text[8];
    snprintf(text, sizeof(text), "%03o", mask & 0777);
    if (mask & bit)
        status_write_text(to, name, text);
}

void mount_write_status_for(const struct mount *mount, uid_t uid, const struct status_writer *to)
{
    if (!mount->kernel)
        return;
    const char *why = why_no_restart(mount);
    write_mask(to, STATUS_FMASK, mount->options->fs.fmask, S_IROTH);
    write_mask(to, STATUS_DMASK, mount->options->fs.dmask, S_IXOTH);
    if (mount->options->fs.read_only && !mount->handover->is_client)
        status_write_flag(to, "writable", false, "no (mounted with -o ro)");
    status_write_flag(to, "restart", !why, why ? why : "on");
    if (mount->options->restart == MOUNT_RESTART_ON && !has_keeper(mount))
        status_report_mark(to->report, STATUS_PROBLEM_KEEPER_LOST);
    if (has_keeper(mount))
        status_write_number(to, "keeper", (uint64_t)mount->handover->peer);
    status_write_number(to, "restarts", restart_facts(mount->fs)->crashes);
    status_write_number(to, "upgrades", restart_facts(mount->fs)->upgrades);
    const char *warning = invisible_warning(mount->fs);
    if (warning)
        status_write_text(to, "callers", warning);
    rewrites_write_status(mount->fs, uid, to);
    unfinished_write_status(mount->fs, uid, to);
}

/* Only root and the daemon's user can use the socket. */
void mount_write_status(void *context, const struct status_writer *to)
{
    mount_write_status_for(context, 0, to);
}
