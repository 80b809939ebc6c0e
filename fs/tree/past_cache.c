#include "fs/tree/past_cache.h"

#include <stdlib.h>

#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define SLOTS 2048
#define RESULT_BYTES_MAX 2048 /* of key and records; larger results are not kept */
#define REVISIONS 4           /* that are in use at the same time */

struct result {
    kv_rev revision;
    struct bytes directory; /* in bytes, as are those of name */
    struct kv_name name;
    uint8_t bytes[];
};

struct readable {
    kv_rev revision;
    kv_rev newest; /* of the store when it was read */
    int64_t at_ms;
};

struct past_cache {
    struct readable readable[REVISIONS];
    struct result *slots[SLOTS];
};

static struct result **slot_of(struct past_cache *cache, kv_rev revision, struct bytes directory,
                               struct bytes name)
{
    return &cache->slots[hash_bytes(hash_bytes((uint64_t)revision, directory), name) % SLOTS];
}

/* Returns the place of revision, or else the one that was used least recently. */
static struct readable *readable_of(struct past_cache *cache, kv_rev revision)
{
    struct readable *oldest = cache->readable;
    for (struct readable *each = cache->readable; each < cache->readable + REVISIONS; each++) {
        if (each->revision == revision)
            return each;
        if (each->at_ms < oldest->at_ms)
            oldest = each;
    }
    return oldest;
}

static struct bytes copy_to(uint8_t **place, struct bytes from)
{
    struct bytes copy = bytes_of(*place, from.size);
    if (from.size)
        memcpy(*place, from.data, from.size);
    *place += from.size;
    return copy;
}

static void add_name(struct past_cache *cache, kv_rev revision, struct bytes directory,
                     const struct kv_name *name)
{
    size_t size = directory.size + name->name.size + name->meta.size + name->directory_record.size;
    if (size > RESULT_BYTES_MAX)
        return;
    struct result *result = mem_xalloc(sizeof(*result) + size);
    uint8_t *place = result->bytes;
    result->revision = revision;
    result->directory = copy_to(&place, directory);
    result->name = *name;
    result->name.name = copy_to(&place, name->name);
    result->name.meta = copy_to(&place, name->meta);
    result->name.directory_record = copy_to(&place, name->directory_record);
    struct result **slot = slot_of(cache, revision, directory, name->name);
    free(*slot);
    *slot = result;
}

void past_cache_add(struct fs *fs, const struct kv_request *request)
{
    if (!fs->past.cache)
        fs->past.cache = mem_xzalloc(sizeof(*fs->past.cache));
    struct past_cache *cache = fs->past.cache;
    bool is_list = request->kind == KV_LIST;
    kv_rev revision = is_list ? request->list.revision : request->lookup.revision;
    *readable_of(cache, revision) = (struct readable){revision, request->revision, fs_now_ms()};
    if (!is_list)
        add_name(cache, revision, request->lookup.directory, &request->name);
    for (size_t i = 0; is_list && i < request->listing.count; i++)
        add_name(cache, revision, request->list.directory, &request->listing.names[i]);
}

bool past_cache_get(struct fs *fs, struct kv_request *request)
{
    const struct kv_lookup *lookup = &request->lookup;
    struct past_cache *cache = fs->past.cache;
    if (!cache)
        return false;
    const struct readable *readable = readable_of(cache, lookup->revision);
    if (readable->revision != lookup->revision || fs_now_ms() - readable->at_ms > KV_STATUS_AGE_MS)
        return false;
    const struct result *result = *slot_of(cache, lookup->revision, lookup->directory, lookup->name);
    if (!result || result->revision != lookup->revision ||
        !bytes_equal(result->directory, lookup->directory) ||
        !bytes_equal(result->name.name, lookup->name))
        return false;
    request->name = result->name;
    request->name.name = arena_copy(&request->arena, result->name.name);
    request->name.meta = arena_copy(&request->arena, result->name.meta);
    request->name.directory_record = arena_copy(&request->arena, result->name.directory_record);
    request->revision = readable->newest;
    return true;
}

void past_cache_expire(struct fs *fs)
{
    if (fs->past.cache)
        memset(fs->past.cache->readable, 0, sizeof(fs->past.cache->readable));
}

void past_cache_clear(struct fs *fs)
{
    for (size_t i = 0; fs->past.cache && i < SLOTS; i++)
        free(fs->past.cache->slots[i]);
    free(fs->past.cache);
    fs->past.cache = NULL;
}
