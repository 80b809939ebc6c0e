/* Keeps unsaved content that would take too much memory in the slots of an unnamed file
 * (spill.h). */
#include "fs/staging/spill.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

#define SPILL_SIZE_MAX (SPILL_SLOT_SIZE * SPILL_SLOTS_MAX)

static_assert(sizeof(off_t) == 8, "offsets reach every slot");

struct spill {
    int fd;
    uint8_t *map;
    uint32_t *free_slots; /* a stack */
    uint32_t free_count, free_capacity;
    uint32_t slot_count; /* that were ever taken */
    uint32_t slots_max;
    uint32_t used;
};

/* Not every filesystem makes files without a name. */
static int make_file(const char *folder)
{
    int fd = open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd >= 0)
        return fd;
    char *path = mem_xformat("%s/unsaved.XXXXXX", folder);
    fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0)
        unlink(path);
    free(path);
    return fd;
}

/* A write beyond the limit of the process (setrlimit(2)) would be a signal. */
static uint32_t slots_within_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur >= SPILL_SIZE_MAX)
        return SPILL_SLOTS_MAX;
    return (uint32_t)(limit.rlim_cur / SPILL_SLOT_SIZE);
}

struct spill *spill_open(const char *folder)
{
    int fd = make_file(folder);
    if (fd < 0)
        return NULL;
    void *map = mmap(NULL, SPILL_SIZE_MAX, PROT_READ, MAP_SHARED | MAP_NORESERVE, fd, 0);
    if (map == MAP_FAILED) {
        close(fd);
        return NULL;
    }
    madvise(map, SPILL_SIZE_MAX, MADV_DONTDUMP);
    struct spill *spill = mem_xzalloc(sizeof(*spill));
    spill->fd = fd;
    spill->map = map;
    spill->slots_max = slots_within_limit();
    return spill;
}

void spill_close(struct spill *spill)
{
    if (!spill)
        return;
    CHECK(spill->used == 0);
    munmap(spill->map, SPILL_SIZE_MAX);
    close(spill->fd);
    free(spill->free_slots);
    free(spill);
}

static off_t offset_of(uint32_t slot)
{
    return (off_t)slot * (off_t)SPILL_SLOT_SIZE;
}

bool spill_take(struct spill *spill, uint32_t *ret_slot)
{
    if (spill->free_count == 0 && spill->slot_count == spill->slots_max)
        return false;
    *ret_slot = spill->free_count ? spill->free_slots[--spill->free_count] : spill->slot_count++;
    spill->used++;
    return true;
}

/* A filesystem that cannot punch holes gives the room back when the last slot is. */
void spill_give(struct spill *spill, uint32_t slot)
{
    CHECK(spill->used > 0 && slot < spill->slot_count);
    if (--spill->used == 0) {
        spill->free_count = spill->slot_count = 0;
        (void)!ftruncate(spill->fd, 0);
        return;
    }
    if (spill->free_count == spill->free_capacity) {
        spill->free_capacity = spill->free_capacity ? 2 * spill->free_capacity : 64;
        spill->free_slots =
            mem_xrealloc(spill->free_slots, spill->free_capacity * sizeof(spill->free_slots[0]));
    }
    spill->free_slots[spill->free_count++] = slot;
    (void)!fallocate(spill->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset_of(slot),
                     (off_t)SPILL_SLOT_SIZE);
}

enum err_code spill_write(struct spill *spill, uint32_t slot, size_t offset, struct bytes data)
{
    CHECK(offset <= SPILL_SLOT_SIZE && data.size <= SPILL_SLOT_SIZE - offset);
    while (data.size > 0) {
        ssize_t size = pwrite(spill->fd, data.data, data.size, offset_of(slot) + (off_t)offset);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            return size == 0 || errno == ENOSPC || errno == EDQUOT || errno == EFBIG ? ERR_NO_SPACE
                                                                                     : ERR_IO;
        offset += (size_t)size;
        data = bytes_skip(data, (size_t)size);
    }
    return ERR_OK;
}

const uint8_t *spill_data(const struct spill *spill, uint32_t slot)
{
    return spill->map + offset_of(slot);
}

uint64_t spill_room(const struct spill *spill, uint64_t keep)
{
    struct statvfs disk;
    if (fstatvfs(spill->fd, &disk) != 0)
        return 0;
    uint64_t available = (uint64_t)disk.f_bavail * disk.f_frsize;
    return available > keep ? available - keep : 0;
}
