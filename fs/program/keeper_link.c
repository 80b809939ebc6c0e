#include "fs/program/keeper_link.h"

#include <fcntl.h>
#include <sys/file.h>

#include "fs/program/mount_note.h"
#include "fs/restart/restart.h"

#define NEEDS_REMOUNT "a crash needs a remount"

bool keeper_link_is_open(const struct mount *mount)
{
    return mount->handover->fds[HANDOVER_LINK] >= 0;
}

bool keeper_link_has_new_journal(const struct mount *mount)
{
    return kernel_journal(mount->kernel) >= 0 && mount->handover->fds[HANDOVER_JOURNAL] < 0;
}

static bool can_restart(const struct mount *mount)
{
    return keeper_link_is_open(mount) && kernel_can_resend(mount->kernel);
}

enum err_code keeper_link_prepare(struct mount *mount, uint64_t token, struct err *err)
{
    struct restart_facts *facts = restart_facts(mount->fs);
    const struct kernel_connection *connection = kernel_connection(mount->kernel);
    int *fds = mount->handover->fds, table = -1;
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

void keeper_link_unprepare(struct mount *mount)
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
    keeper_link_unprepare(mount);
    mount_say(mount, LOG_LEVEL_WARNING,
              "the keeper has ended; the mount keeps working, but " NEEDS_REMOUNT
              " until \"concordfs upgrade\" has started another keeper");
}

/* The first HANDOVER_SERVING makes an old keeper run this program, which can take a journal. */
static void send_journal(const struct mount *mount)
{
    int *journal = &mount->handover->fds[HANDOVER_JOURNAL];
    if (mount_is_successor(mount))
        handover_send(mount->handover, HANDOVER_SERVING, NULL, 0);
    *journal = fcntl(kernel_journal(mount->kernel), F_DUPFD_CLOEXEC, 0);
    handover_send(mount->handover, HANDOVER_JOURNALING, journal, *journal >= 0);
}

void keeper_link_serve(struct mount *mount)
{
    struct handover *handover = mount->handover;
    struct err err;
    size_t count = 0;
    /* A new keeper lacks the mount. So does one whose last daemon had no journal to restart with.
     */
    bool sends_mount =
        can_restart(mount) && (mount->has_new_keeper || keeper_link_has_new_journal(mount));
    if (keeper_link_has_new_journal(mount))
        send_journal(mount);
    if (sends_mount && keeper_link_prepare(mount, restart_facts(mount->fs)->token, &err) == ERR_OK)
        count = HANDOVER_MOUNT_FDS;
    else if (sends_mount)
        fs_say(mount->fs, LOG_LEVEL_WARNING, "%s; " NEEDS_REMOUNT, err.text);
    handover_send(handover, HANDOVER_SERVING, handover->fds, count);
    keeper_link_unprepare(mount);
    mount->keeper_poll =
        (struct event_poll){.fd = handover->fds[HANDOVER_LINK], .readable = on_keeper_ended};
    if (keeper_link_is_open(mount))
        event_poll_start(mount->events, &mount->keeper_poll);
}

void keeper_link_end(struct mount *mount)
{
    struct handover *handover = mount->handover;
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

const char *keeper_link_why_no_restart(const struct mount *mount)
{
    if (mount->options->restart != MOUNT_RESTART_ON)
        return "off";
    if (!keeper_link_is_open(mount))
        return "off, because the keeper has ended; " NEEDS_REMOUNT;
    if (!kernel_can_resend(mount->kernel))
        return "off, because requests cannot be resent; " NEEDS_REMOUNT;
    if (mount->is_serving && !mount->is_stopping && !restart_is_kept(mount->fs))
        return "off, because the table of open files has failed; " NEEDS_REMOUNT;
    return NULL;
}
