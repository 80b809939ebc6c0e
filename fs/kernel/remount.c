#include "fs/kernel/remount.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/kernel/beneath.h"
#include "proto/base/libc.h"
#include "proto/base/thread.h"

/* What older headers lack, of linux/mount.h. */
#ifndef OPEN_TREE_CLONE
#define OPEN_TREE_CLONE 1
#endif
#ifndef OPEN_TREE_CLOEXEC
#define OPEN_TREE_CLOEXEC O_CLOEXEC
#endif
#ifndef AT_RECURSIVE
#define AT_RECURSIVE 0x8000
#endif
#ifndef MOVE_MOUNT_F_EMPTY_PATH
#define MOVE_MOUNT_F_EMPTY_PATH 0x4
#endif
#ifndef MOVE_MOUNT_BENEATH
#define MOVE_MOUNT_BENEATH 0x200
#endif
#ifndef FSPICK_CLOEXEC
#define FSPICK_CLOEXEC 0x1
#define FSPICK_EMPTY_PATH 0x8
#endif
#define COMMAND_RECONFIGURE 7 /* FSCONFIG_CMD_RECONFIGURE, which is an enum */

bool remount_is_dead(const char *path)
{
    struct statvfs probe; /* unlike stat, this never comes from the kernel's cache */
    /* ECONNABORTED: it died while this request was waiting for it. */
    return statvfs(path, &probe) != 0 && (errno == ENOTCONN || errno == ECONNABORTED);
}

/* Unlike mount(2), this needs no flags, so it cannot undo another program's remount. */
int remount_unchanged(const char *mountpoint, dev_t device)
{
    int root, error = beneath_root(mountpoint, device, &root);
    if (error)
        return error;
    int context = (int)syscall(SYS_fspick, root, "", FSPICK_CLOEXEC | FSPICK_EMPTY_PATH);
    error = context < 0 ? errno : 0;
    close(root); /* it would make umount fail */
    if (error)
        return error;
    error = syscall(SYS_fsconfig, context, COMMAND_RECONFIGURE, NULL, NULL, 0) != 0 ? errno : 0;
    close(context);
    return error;
}

/* ---- aborting ---- */

static bool abort_by_fusectl(unsigned device)
{
    char path[64];
    snprintf(path, sizeof(path), "/sys/fs/fuse/connections/%u/abort", device);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_done = write(fd, "1", 1) == 1;
    close(fd);
    return is_done;
}

/* A forced unmount aborts the connection first, and then fails because root keeps the mount busy.
 * None of these calls sends a request to the mount. */
static bool abort_by_force(const char *mountpoint, unsigned device)
{
    int root = open(mountpoint, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (root < 0)
        return false;
    char path[32];
    snprintf(path, sizeof(path), "/proc/self/fd/%d", root);
    struct statx found;
    bool is_done = statx(root, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE, &found) == 0 &&
                   found.stx_dev_major == 0 && found.stx_dev_minor == device &&
                   umount2(path, MNT_FORCE) != 0 && errno == EBUSY;
    close(root);
    return is_done;
}

bool remount_abort(const char *mountpoint, unsigned device)
{
    return abort_by_fusectl(device) || abort_by_force(mountpoint, device);
}

/* ---- detached mounts ---- */

struct apart {
    const char *mountpoint;
    int (*do_mount)(void *context);
    void *context;
    int tree; /* the mount, detached; negative: there is none */
};

bool remount_enter_namespace(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0;
}

static bool take_dead_away(const char *mountpoint)
{
    while (remount_is_dead(mountpoint))
        if (umount2(mountpoint, MNT_DETACH | UMOUNT_NOFOLLOW) != 0)
            return false;
    return true;
}

static void *mount_apart(void *context)
{
    struct apart *apart = context;
    if (remount_enter_namespace() && take_dead_away(apart->mountpoint) &&
        apart->do_mount(apart->context) == 0)
        apart->tree = remount_clone(apart->mountpoint);
    return NULL;
}

int remount_detached(const char *mountpoint, int (*do_mount)(void *context), void *context)
{
    struct apart apart = {mountpoint, do_mount, context, -1};
    pthread_t thread;
    if (thread_start(&thread, mount_apart, &apart) == 0)
        pthread_join(thread, NULL);
    return apart.tree;
}

int remount_clone(const char *path)
{
    return (int)syscall(SYS_open_tree, AT_FDCWD, path,
                        OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
}

/* ---- attaching them ---- */

static bool move_to(int tree, const char *mountpoint, unsigned how)
{
    return syscall(SYS_move_mount, tree, "", AT_FDCWD, mountpoint, MOVE_MOUNT_F_EMPTY_PATH | how) ==
           0;
}

bool remount_attach(int tree, const char *mountpoint)
{
    bool done = move_to(tree, mountpoint, 0);
    close(tree);
    return done;
}

bool remount_over_dead(const char *mountpoint, int (*do_mount)(void *context), void *context)
{
    int tree = remount_detached(mountpoint, do_mount, context);
    if (tree < 0)
        return false;
    bool is_beneath = move_to(tree, mountpoint, MOVE_MOUNT_BENEATH);
    if (is_beneath)
        umount2(mountpoint, MNT_DETACH | UMOUNT_NOFOLLOW);
    bool done = is_beneath || move_to(tree, mountpoint, 0);
    close(tree);
    return done;
}
