/* The file is a series of hashes (le64), which are seeded with the id of the boot. */
#include "fs/sync/digest_cache.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/arena.h"
#include "proto/base/file_io.h"
#include "proto/base/hash.h"
#include "proto/base/hash_table.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"

struct cached_fact {
    struct hash_link link;
    bool is_stored, is_used;
};

struct digest_cache {
    const char *folder;
    uint64_t seed;
    struct hash_table facts;
    struct arena arena;
    size_t file_size, used_count;
};

static struct cached_fact *insert(struct digest_cache *self, uint64_t hash)
{
    struct cached_fact *cached = ARENA_NEW(&self->arena, struct cached_fact);
    hash_table_insert(&self->facts, &cached->link, hash);
    return cached;
}

static void load(struct digest_cache *self)
{
    struct buf file = {0};
    (void)file_io_load(self->folder, DIGEST_CACHE_NAME, &file);
    for (size_t offset = 0; offset + sizeof(uint64_t) <= file.size; offset += sizeof(uint64_t))
        insert(self, get_le64(file.data + offset))->is_stored = true;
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
    hash_table_release(&self->facts);
    arena_release(&self->arena);
    self->file_size = self->used_count = 0;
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

/* Returns false if there is no such fact. */
static bool mark_used(struct digest_cache *self, uint64_t hash)
{
    HASH_TABLE_FOR_HASH(link, &self->facts, hash) {
        struct cached_fact *cached = container_of(link, struct cached_fact, link);
        self->used_count += !cached->is_used;
        cached->is_used = true;
        return true;
    }
    return false;
}

bool digest_cache_has(struct digest_cache *self, struct digest_fact fact)
{
    return self && mark_used(self, hash_of(self, fact));
}

void digest_cache_add(struct digest_cache *self, struct digest_fact fact)
{
    if (!self || digest_cache_has(self, fact))
        return;
    insert(self, hash_of(self, fact))->is_used = true;
    self->used_count++;
}

void digest_cache_save(struct digest_cache *self)
{
    if (!self)
        return;
    bool appends =
        self->file_size % sizeof(uint64_t) == 0 && self->facts.count < 2 * self->used_count;
    struct buf hashes = {0};
    HASH_TABLE_FOR_EACH(link, &self->facts) {
        const struct cached_fact *cached = container_of(link, struct cached_fact, link);
        if (cached->is_used && !(appends && cached->is_stored))
            buf_append_le64(&hashes, link->hash);
    }
    int fd = file_io_open(self->folder, DIGEST_CACHE_NAME,
                          O_WRONLY | O_CREAT | (appends ? O_APPEND : O_TRUNC));
    if (fd >= 0) {
        (void)file_io_write_all(fd, buf_bytes(&hashes));
        close(fd);
    }
    buf_release(&hashes);
}
