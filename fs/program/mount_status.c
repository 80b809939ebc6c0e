/* The lines of the status that describe the mount. See mount.h. */
#include "fs/kernel/invisible.h"
#include "fs/lock/op_lock.h"
#include "fs/open/rewrite.h"
#include "fs/program/keeper_link.h"
#include "fs/restart/restart.h"
#include "fs/tree/unfinished.h"

void mount_write_status(void *context, const struct status_writer *to)
{
    const struct mount *mount = context;
    if (!mount->kernel)
        return;
    const char *why = keeper_link_why_no_restart(mount);
    /* A mask is shown only if it keeps other users out. */
    if (mount->options->fs.fmask & S_IROTH)
        status_write_format(to, STATUS_FMASK, "%03o", mount->options->fs.fmask & 0777);
    if (mount->options->fs.dmask & S_IXOTH)
        status_write_format(to, STATUS_DMASK, "%03o", mount->options->fs.dmask & 0777);
    if (mount->options->fs.read_only && !mount->handover->is_client)
        status_write_flag(to, STATUS_WRITABLE, false, "no (mounted with -o ro)");
    status_write_flag(to, STATUS_RESTART, !why, why ? why : "on");
    if (mount->options->restart == MOUNT_RESTART_ON && !keeper_link_is_open(mount))
        status_report_mark(to->report, STATUS_PROBLEM_KEEPER_LOST);
    if (keeper_link_is_open(mount))
        status_write_number(to, STATUS_KEEPER, (uint64_t)mount->handover->peer);
    status_write_number(to, STATUS_RESTARTS, restart_facts(mount->fs)->crashes);
    status_write_number(to, STATUS_UPGRADES, restart_facts(mount->fs)->upgrades);
    if (mount->kernel->refuses_shared_maps)
        status_write_flag(to, STATUS_SHARED_MAPPINGS, false, MOUNT_NO_SHARED_MAPS);
    const char *warning = invisible_warning(mount->fs);
    if (warning)
        status_write_text(to, STATUS_CALLERS, warning);
    locks_write_status(mount->fs, to);
    rewrites_write_status(mount->fs, to);
    unfinished_write_status(mount->fs, to);
}
