/* The file is a series of hashes (le64), which are seeded with the id of the boot. */
#include "fs/sync/digest_cache.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/file_io.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"

enum { FACT_STORED = 1 << 0, FACT_USED = 1 << 1 };

/* A hash table with open addressing. A run looks up three facts for each file, so its speed is that
 * of the memory, and the table is kept small. */
struct digest_cache {
    const char *folder;
    uint64_t seed;
    uint64_t *hashes;
    uint8_t *flags; /* 0: the slot is free */
    size_t size;    /* 0, or a power of two that is above count */
    size_t count, used_count, file_size;
};

/* Returns the slot of hash, or the free one that it would take. */
static size_t find_slot(const struct digest_cache *self, uint64_t hash)
{
    size_t slot = hash & (self->size - 1);
    while (self->flags[slot] && self->hashes[slot] != hash)
        slot = (slot + 1) & (self->size - 1);
    return slot;
}

static void set_flags(struct digest_cache *self, uint64_t hash, uint8_t flags)
{
    size_t slot = find_slot(self, hash);
    self->count += !self->flags[slot];
    self->used_count += (flags & ~self->flags[slot] & FACT_USED) != 0;
    self->hashes[slot] = hash;
    self->flags[slot] |= flags;
}

static void reserve(struct digest_cache *self, size_t count)
{
    struct digest_cache old = *self;
    if (count + count / 2 < self->size)
        return;
    self->count = self->used_count = 0;
    for (self->size = 1; self->size <= count + count / 2;)
        self->size *= 2;
    self->hashes = mem_xalloc(self->size * sizeof *self->hashes);
    self->flags = mem_xzalloc(self->size);
    for (size_t i = 0; i < old.size; i++)
        if (old.flags[i])
            set_flags(self, old.hashes[i], old.flags[i]);
    free(old.hashes);
    free(old.flags);
}

static void load(struct digest_cache *self)
{
    struct buf file = {0};
    (void)file_io_load(self->folder, DIGEST_CACHE_NAME, &file);
    reserve(self, file.size / sizeof(uint64_t));
    for (size_t offset = 0; offset + sizeof(uint64_t) <= file.size; offset += sizeof(uint64_t))
        set_flags(self, get_le64(file.data + offset), FACT_STORED);
    self->file_size = file.size;
    buf_release(&file);
}

struct digest_cache *digest_cache_open(const char *folder)
{
    struct buf boot = {0};
    struct digest_cache *self = NULL;
    if (file_io_load("/proc/sys/kernel/random", "boot_id", &boot) == 0 && boot.size) {
        self = mem_xalloc(sizeof *self);
        *self = (struct digest_cache){.folder = folder, .seed = hash_bytes(0, buf_bytes(&boot))};
        load(self);
    }
    buf_release(&boot);
    return self;
}

static void forget(struct digest_cache *self)
{
    if (!self)
        return;
    free(self->hashes);
    free(self->flags);
    *self = (struct digest_cache){.folder = self->folder, .seed = self->seed};
}

void digest_cache_free(struct digest_cache *self)
{
    forget(self);
    free(self);
}

enum err_code digest_cache_erase(struct digest_cache *self, const char *folder, struct err *err)
{
    char *path = mem_xformat("%s/" DIGEST_CACHE_NAME, folder);
    enum err_code code = unlink(path) == 0 || errno == ENOENT
                             ? ERR_OK
                             : err_set_errno(err, errno, "cannot remove \"%s\"", path);
    free(path);
    forget(self);
    return code;
}

static uint64_t hash_of(const struct digest_cache *self, struct digest_fact fact)
{
    uint64_t hash = hash_bytes(self->seed ^ fact.version, bytes_of_text(fact.path));
    return hash_bytes(hash, bytes_of(fact.digest->bytes, FILE_DIGEST_SIZE));
}

bool digest_cache_has(struct digest_cache *self, struct digest_fact fact)
{
    uint64_t hash = self && self->count ? hash_of(self, fact) : 0;
    bool is_known = self && self->count && self->flags[find_slot(self, hash)];
    if (is_known)
        set_flags(self, hash, FACT_USED);
    return is_known;
}

void digest_cache_add(struct digest_cache *self, struct digest_fact fact)
{
    if (!self)
        return;
    reserve(self, self->count + 1);
    set_flags(self, hash_of(self, fact), FACT_USED);
}

void digest_cache_save(struct digest_cache *self)
{
    if (!self)
        return;
    bool appends = self->file_size % sizeof(uint64_t) == 0 && self->count < 2 * self->used_count;
    struct buf hashes = {0};
    for (size_t i = 0; i < self->size; i++)
        if (self->flags[i] & FACT_USED && !(appends && self->flags[i] & FACT_STORED))
            buf_append_le64(&hashes, self->hashes[i]);
    int fd = file_io_open(self->folder, DIGEST_CACHE_NAME,
                          O_WRONLY | O_CREAT | (appends ? O_APPEND : O_TRUNC));
    if (fd >= 0) {
        (void)file_io_write_all(fd, buf_bytes(&hashes));
        close(fd);
    }
    buf_release(&hashes);
}
