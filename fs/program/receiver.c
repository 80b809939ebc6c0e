#include "fs/program/receiver.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/file_io.h"

#define APPLIED RECEIVER_FOLDER "/applied"

static int open_applied(const struct receiver *receiver, int flags)
{
    return file_io_open(receiver->folder->anchor->route, APPLIED, flags);
}

uint64_t receiver_load_unapplied(const struct receiver *receiver)
{
    uint8_t stored[sizeof(uint64_t)];
    int fd = open_applied(receiver, O_RDONLY);
    if (fd < 0)
        return 0;
    bool is_whole = read(fd, stored, sizeof stored) == sizeof stored;
    close(fd);
    return is_whole ? get_le64(stored) : 0;
}

void receiver_store_unapplied(const struct receiver *receiver, uint64_t unapplied)
{
    uint8_t stored[sizeof unapplied];
    put_le64(stored, unapplied);
    int fd = open_applied(receiver, O_WRONLY | O_CREAT);
    if (fd < 0)
        return;
    (void)!write(fd, stored, sizeof stored);
    close(fd);
}

void receiver_make_folder(const struct receiver *receiver)
{
    (void)mkdir(receiver->path, S_IRWXU);
}

void receiver_open(struct receiver *receiver, const struct datadir *folder, bool is_of_sync_client)
{
    receiver->folder = folder;
    receiver->path = datadir_route(folder, RECEIVER_FOLDER);
    receiver->slots = mirror_slots_leveldb_new(receiver->path, is_of_sync_client);
}

void receiver_close(struct receiver *receiver)
{
    mirror_slots_leveldb_free(receiver->slots);
    free(receiver->path);
}

void receiver_remove(const struct datadir *folder)
{
    char *path = datadir_route(folder, RECEIVER_FOLDER);
    if (access(path, F_OK) == 0)
        mirror_slots_leveldb_remove(path);
    free(path);
}
