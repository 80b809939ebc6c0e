#include "fs/program/successor.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cluster/platform/datadir.h"
#include "fs/program/keeper_link.h"
#include "fs/program/mount_note.h"
#include "fs/restart/restart.h"

#define LOCK_WAIT_MS 5000 /* for the previous daemon's descriptors to be closed */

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
    if (!keeper_link_is_open(mount))
        alarm(HANDOVER_PATIENCE_S);
}

void successor_begin(struct mount *mount)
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

void successor_yield(struct mount *mount, enum err_code code)
{
    if (code != ERR_NO_SPACE || !mount_is_successor(mount) || !keeper_link_is_open(mount) ||
        mount->is_serving || mount->is_stopping)
        return;
    handover_send(mount->handover, HANDOVER_NO_SPACE, NULL, 0);
    _exit(CMD_FAILED);
}

static bool has_all_requests(const struct mount *mount)
{
    return kernel_can_resend(mount->kernel) && !keeper_link_has_new_journal(mount);
}

enum err_code successor_resume(struct mount *mount, const struct kernel_options *options,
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

void successor_serve(struct mount *mount)
{
    successor_end();
    restart_serve(mount->fs, kernel_repeat);
    int error = mount->handover->role == HANDOVER_CRASH ? kernel_resend(mount->kernel) : 0;
    if (error && error != ENODEV && error != ENOENT && error != EPERM) /* these: it is unmounted */
        fs_say(mount->fs, LOG_LEVEL_ERROR, "the kernel does not resend requests: %s",
               strerror(error));
}

void successor_end(void)
{
    alarm(0);
}
