#include "mvcc/home/room.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "mvcc/home/home.h"
#include "mvcc/home/home_files.h"
#include "proto/base/mem.h"

/* Makes btrfs commit now. It counts the space of deleted files as free only then, by default after
 * 30 s. Other filesystems refuse the call. */
static void reveal_room(const char *path)
{
    int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0)
        return;
    uint64_t transaction;
    if (ioctl(folder, BTRFS_IOC_START_SYNC, &transaction) == 0)
        (void)ioctl(folder, BTRFS_IOC_WAIT_SYNC, &transaction);
    close(folder);
}

static uint64_t free_bytes(const struct statvfs *disk)
{
    return (uint64_t)disk->f_bavail * disk->f_frsize;
}

uint64_t room_estimate(int folder, uint64_t otherwise)
{
    struct statvfs disk;
    return fstatvfs(folder, &disk) == 0 ? free_bytes(&disk) : otherwise;
}

static bool refuses_new_file(int folder)
{
    int fd = openat(folder, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd >= 0)
        close(fd);
    return fd < 0 && errno == ENOSPC;
}

/* XFS and ZFS derive the number from the free bytes, and some filesystems always report 0. */
uint64_t room_free_inodes(int folder)
{
    struct statvfs disk;
    if (fstatvfs(folder, &disk) != 0 || disk.f_files == 0 || free_bytes(&disk) < MIB)
        return UINT64_MAX;
    return disk.f_favail > 0 || refuses_new_file(folder) ? disk.f_favail : UINT64_MAX;
}

enum err_code room_measure(const char *folder, uint64_t *ret_total, uint64_t *ret_free,
                           struct err *err)
{
    struct statvfs disk;
    if (statvfs(folder, &disk) == 0 && free_bytes(&disk) < 2 * (uint64_t)SPACE_LOW)
        reveal_room(folder);
    if (statvfs(folder, &disk) != 0)
        return files_failed(err, "get the free space of", folder);
    *ret_total = (uint64_t)disk.f_blocks * disk.f_frsize;
    *ret_free = free_bytes(&disk);
    return ERR_OK;
}

/* Also checks the allocated blocks: in a copy of the data folder, the file may be sparse. */
static bool reserve_is_whole(const char *path)
{
    struct stat found;
    return stat(path, &found) == 0 && found.st_size == HOME_RESERVE_SIZE &&
           (uint64_t)found.st_blocks * 512 >= HOME_RESERVE_SIZE;
}

static enum err_code reserve_allocate(const char *path, struct err *err)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return files_failed(err, "create", path);
    do
        errno = posix_fallocate(fd, 0, HOME_RESERVE_SIZE);
    while (errno == EINTR);
    enum err_code code = errno ? files_failed(err, "allocate", path) : ERR_OK;
    if (!code && fsync(fd) != 0)
        code = files_failed(err, "sync", path);
    close(fd);
    return code;
}

/* Allocates the file under another name, so that the next start can delete what a crash leaves. */
static enum err_code reserve_make(const char *folder, const char *path, struct err *err)
{
    char *fresh = mem_xformat("%s/" ROOM_RESERVE_UNFINISHED, folder);
    enum err_code code = reserve_allocate(fresh, err);
    if (!code && rename(fresh, path) != 0)
        code = files_failed(err, "rename", fresh);
    if (code)
        (void)!files_remove(fresh, NULL);
    free(fresh);
    return code ? code : files_sync_folder(folder, err);
}

enum err_code room_reserve(const char *folder, struct err *err)
{
    uint64_t total, room = 0;
    char *path = mem_xformat("%s/" ROOM_RESERVE, folder);
    enum err_code code = ERR_OK;
    if (!reserve_is_whole(path)) {
        code = room_measure(folder, &total, &room, err);
        if (!code && room < HOME_RESERVE_SIZE + SPACE_LOW)
            code = err_set_path(err, ERR_NO_SPACE,
                                "'%s' has too little free space for the reserve file", folder);
        if (!code)
            code = reserve_make(folder, path, err);
    }
    free(path);
    return code;
}

enum err_code room_release_reserve(const char *folder, struct err *err)
{
    char *path = mem_xformat("%s/" ROOM_RESERVE, folder);
    enum err_code code = files_remove(path, err);
    free(path);
    return code ? code : files_sync_folder(folder, err);
}

enum err_code room_check_reserve(const char *folder, struct err *err)
{
    uint64_t total, room = 0;
    char *path = mem_xformat("%s/" ROOM_RESERVE, folder);
    enum err_code code = room_measure(folder, &total, &room, err);
    if (!code && access(path, F_OK) == 0 && (room < SPACE_LOW || !reserve_is_whole(path)))
        code = room_release_reserve(folder, err);
    free(path);
    return code;
}
