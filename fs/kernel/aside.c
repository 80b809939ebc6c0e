#include "fs/kernel/aside.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/proc.h"

#define MOVES_MAX 100
#define UNCACHED_MS 1000 /* longer than all those moves take */

struct temporary_name {
    char text[40];
};

static struct temporary_name temporary_name(uint64_t folder)
{
    struct temporary_name name;
    (void)snprintf(name.text, sizeof(name.text), ".concordfs-aside-%" PRIx64, folder);
    return name;
}

/* ---- the loop ---- */

/* Returns true if the notifier's descriptor shows the folder under its temporary name. Reading that
 * link sends no request to the mount. Without /proc, the move is assumed to have worked. */
static bool is_aside(const struct aside *aside, pid_t notifier, uint64_t folder)
{
    char link[32], path[PATH_MAX];
    if (aside->moves == 0)
        return false;
    (void)snprintf(link, sizeof(link), "fd/%d", aside->fd);
    if (proc_read_link(notifier, link, path, sizeof(path)) == PROC_UNKNOWN)
        return true;
    const char *slash = strrchr(path, '/');
    return slash && strcmp(slash + 1, temporary_name(folder).text) == 0;
}

bool aside_refuse(struct aside *aside, struct fs_op *op, struct node *folder)
{
    if (aside->moves >= MOVES_MAX || is_aside(aside, op->request.pid, folder->id))
        return false;
    /* A program that polls a cached name would always be faster than the notifier. */
    folder->uncached_until_ms = fs_now_ms() + UNCACHED_MS;
    aside->folder = folder->id;
    op_answer_errno(op, ASIDE_ERRNO);
    return true;
}

bool aside_take(const struct aside *aside, struct fs_op *op)
{
    uint64_t id = op->request.kind == KERNEL_LOOKUP ? aside->folder : 0;
    struct node *folder = id ? node_by_id(&op->task.fs->nodes, id) : NULL;
    if (!folder || folder->parent != op->node ||
        !bytes_equal(op->request.name, bytes_of_text(temporary_name(id).text)))
        return false;
    op_answer_alias(op, folder, &folder->told.attr);
    return true;
}

/* ---- the notifier ---- */

static void close_folder(const struct aside *aside)
{
    if (aside->moves > 0 && aside->fd >= 0)
        close(aside->fd);
}

bool aside_move(struct aside *aside, const struct beneath *at)
{
    if (!aside->folder || aside->moves >= MOVES_MAX)
        return false;
    close_folder(aside);
    aside->fd =
        openat(at->directory, temporary_name(aside->folder).text, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    aside->moves++;
    return true;
}

void aside_restore(struct aside *aside, const struct beneath *at)
{
    int fd;
    if (aside->moves > 0 && beneath_find(at, &fd) == 0)
        close(fd);
    close_folder(aside);
    aside->moves = 0;
    aside->folder = 0;
}
