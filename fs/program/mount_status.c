/* The lines of the status that describe the mount. See mount.h. */
#include <stdio.h>

#include "fs/kernel/invisible.h"
#include "fs/lock/op_lock.h"
#include "fs/open/rewrite.h"
#include "fs/program/keeper_link.h"
#include "fs/restart/restart.h"
#include "fs/tree/unfinished.h"
#include "proto/status.h"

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
    const char *why = keeper_link_why_no_restart(mount);
    write_mask(to, STATUS_FMASK, mount->options->fs.fmask, S_IROTH);
    write_mask(to, STATUS_DMASK, mount->options->fs.dmask, S_IXOTH);
    if (mount->options->fs.read_only && !mount->handover->is_client)
        status_write_flag(to, "writable", false, "no (mounted with -o ro)");
    status_write_flag(to, "restart", !why, why ? why : "on");
    if (mount->options->restart == MOUNT_RESTART_ON && !keeper_link_is_open(mount))
        status_report_mark(to->report, STATUS_PROBLEM_KEEPER_LOST);
    if (keeper_link_is_open(mount))
        status_write_number(to, "keeper", (uint64_t)mount->handover->peer);
    status_write_number(to, "restarts", restart_facts(mount->fs)->crashes);
    status_write_number(to, "upgrades", restart_facts(mount->fs)->upgrades);
    if (mount->kernel->refuses_shared_maps)
        status_write_flag(to, "shared mappings", false, MOUNT_NO_SHARED_MAPS);
    const char *warning = invisible_warning(mount->fs);
    if (warning)
        status_write_text(to, "callers", warning);
    locks_write_status(mount->fs, uid, to);
    rewrites_write_status(mount->fs, uid, to);
    unfinished_write_status(mount->fs, uid, to);
}

/* Only root and the daemon's user can use the socket. */
void mount_write_status(void *context, const struct status_writer *to)
{
    mount_write_status_for(context, 0, to);
}
