#include "fs/kernel/invisible.h"

#include "fs/kernel/notify.h"
#include "fs/tree/cache.h"
#include "fs/tree/proc_mount.h"

#define COSTS                                                                                      \
    "a shell's rewrite is saved just after its last close instead of during it, and authors are "  \
    "unknown"

const char *invisible_warning(const struct fs *fs)
{
    if (!fs->has_invisible_callers)
        return NULL;
    if (!process_table_is_ours())
        return "all are invisible, because /proc is missing or belongs to another PID "
               "namespace: " COSTS "; give the daemon the host's PIDs (--pid=host, hostPID: true) "
               "and its /proc";
    return "some are outside the daemon's PID namespace: " COSTS
           "; give the daemon the host's PIDs (--pid=host, hostPID: true)";
}

void invisible_expire_file_names(struct fs *fs)
{
    for (uint32_t slot = 0; slot < fs->nodes.ids.slot_count; slot++) {
        const struct node *node = fs->nodes.ids.slots[slot].item;
        uint8_t space[NAME_SIZE_MAX];
        struct bytes name;
        if (node && node->kind == NODE_LIVE && !node->removed &&
            !S_ISDIR(node->told.attr.st_mode) && notify_name_of(node, space, &name))
            notify_entry(fs, node->parent->id, name);
    }
}

void invisible_note(struct fs *fs)
{
    if (fs->has_invisible_callers)
        return;
    fs->has_invisible_callers = true;
    fs_say(fs, LOG_LEVEL_WARNING, "callers: %s", invisible_warning(fs));
    if (!fs->options.read_only && cache_may_believe_names(fs))
        invisible_expire_file_names(fs);
}

/* Returns true if the kernel may have made request by itself: it then has no pid, or that of a
 * kernel thread, which only the initial namespace can see. */
static bool may_be_from_kernel(const struct kernel_request *request)
{
    switch (request->kind) {
    case KERNEL_RELEASE:
    case KERNEL_RELEASEDIR:
        return true;
    case KERNEL_WRITE:
        return request->is_page;
    case KERNEL_READ:
        return !request->has_lock_owner;
    case KERNEL_SETATTR: /* write-back of an inode */
        return !(request->set & ~(unsigned)KERNEL_SET_MTIME);
    default:
        return false;
    }
}

void invisible_check_request(struct fs *fs, const struct kernel_request *request)
{
    if (request->pid == 0 && !may_be_from_kernel(request))
        invisible_note(fs);
}
