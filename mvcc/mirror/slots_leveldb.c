/* The places on disk in which a mirror keeps its stores, each a LevelDB (slots.h). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "mvcc/backend/values.h"
#include "mvcc/home/home_files.h"
#include "mvcc/home/home_internal.h"
#include "mvcc/mirror/slots.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define BUFFER_SIZE ((size_t)MIB)
/* The page cache has the tables anyway; this only saves decompressing a block again. */
#define CACHE_SIZE ((size_t)128 * KIB)
/* An opening writes a new manifest and a few small files. */
#define RESERVE_SIZE ((off_t)256 * KIB)

struct leveldb_slots {
    struct mirror_slots slots;
    char *folder, *old, *reserve;
    char *paths[MIRROR_SLOT_COUNT];
    bool flushes_promptly;
};

static struct leveldb_slots *slots_of(struct mirror_slots *slots)
{
    return container_of(slots, struct leveldb_slots, slots);
}

/* A failure leaves the mirror without a reserve, but it works. */
static void take_reserve(const struct leveldb_slots *self)
{
    int fd = open(self->reserve, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    (void)posix_fallocate(fd, 0, RESERVE_SIZE);
    close(fd);
}

static enum err_code open_slot(struct mirror_slots *slots, unsigned slot, bool create,
                               struct backend **ret, struct err *err)
{
    struct leveldb_slots *self = slots_of(slots);
    struct backend_leveldb_options options = {.folder = self->paths[slot],
                                              .create = create,
                                              .write_buffer_size = BUFFER_SIZE,
                                              .cache_size = CACHE_SIZE,
                                              .flushes_promptly = self->flushes_promptly};
    (void)!files_remove(self->old, &(struct err){0}); /* a crash may have left it */
    enum err_code code = backend_leveldb_open(ret, &options, err);
    if (code == ERR_NO_SPACE && !create && unlink(self->reserve) == 0)
        code = backend_leveldb_open(ret, &options, err);
    if (code)
        return code;
    take_reserve(self);
    values_enable(*ret);
    if (!create)
        return ERR_OK;
    code = files_sync_folder(self->folder, err);
    if (code)
        backend_close(*ret);
    return code;
}

static enum err_code erase_slot(struct mirror_slots *slots, unsigned slot, struct err *err)
{
    struct leveldb_slots *self = slots_of(slots);
    enum err_code code = files_remove(self->old, err);
    if (code || access(self->paths[slot], F_OK) != 0)
        return code;
    /* A full disk may refuse even the new name. A partly deleted store does not open either. */
    if (rename(self->paths[slot], self->old) != 0)
        return errno == ENOSPC ? files_remove(self->paths[slot], err)
                               : files_failed(err, "rename", self->paths[slot]);
    code = files_sync_folder(self->folder, err);
    return code ? code : files_remove(self->old, err);
}

static enum err_code clone_slot(struct mirror_slots *slots, unsigned from, struct backend *backend,
                                unsigned to, struct err *err)
{
    struct leveldb_slots *self = slots_of(slots);
    enum err_code code = leveldb_clone(self->paths[from], backend, self->old, err);
    if (!code && rename(self->old, self->paths[to]) != 0)
        code = files_failed(err, "rename", self->old);
    return code ? code : files_sync_folder(self->folder, err);
}

static uint64_t free_bytes(struct mirror_slots *slots)
{
    struct statvfs disk;
    if (statvfs(slots_of(slots)->folder, &disk) != 0 || disk.f_blocks == 0)
        return UINT64_MAX;
    return (uint64_t)(geteuid() == 0 ? disk.f_bfree : disk.f_bavail) * disk.f_frsize;
}

struct mirror_slots *mirror_slots_leveldb_new(const char *data_folder, bool flushes_promptly)
{
    struct leveldb_slots *self = mem_xzalloc(sizeof *self);
    self->slots = (struct mirror_slots){
        .open = open_slot, .erase = erase_slot, .clone = clone_slot, .free_bytes = free_bytes};
    self->folder = mem_xstrdup(data_folder);
    self->old = mem_xformat("%s/copy-old", data_folder);
    self->reserve = mem_xformat("%s/reserve", data_folder);
    for (unsigned slot = 0; slot < MIRROR_SLOT_COUNT; slot++)
        self->paths[slot] = mem_xformat("%s/copy-%u", data_folder, slot);
    self->flushes_promptly = flushes_promptly;
    return &self->slots;
}

void mirror_slots_leveldb_free(struct mirror_slots *slots)
{
    if (!slots)
        return;
    struct leveldb_slots *self = slots_of(slots);
    for (unsigned slot = 0; slot < MIRROR_SLOT_COUNT; slot++)
        free(self->paths[slot]);
    free(self->folder);
    free(self->old);
    free(self->reserve);
    free(self);
}

void mirror_slots_leveldb_remove(const char *folder)
{
    struct err ignored;
    (void)!files_remove(folder, &ignored);
}
