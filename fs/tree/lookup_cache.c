#include "fs/tree/lookup_cache.h"

#include <stdlib.h>

#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define SLOTS 2048
#define RESULT_BYTES_MAX 2048 /* of key and records; larger results are not kept */
#define REVISIONS 4           /* that are in use at the same time */

struct result {
    kv_rev revision;        /* 0: of the live tree */
    kv_rev newest;          /* of the store when it was read */
    struct bytes directory; /* in bytes, as are those of name */
    struct kv_name name;
    uint8_t bytes[];
};

struct readable {
    kv_rev revision;
    kv_rev newest; /* of the store when it was read */
    int64_t at_ms;    /* 0: never */
    bool is_current;  /* a read at newest has passed a barrier */
};

struct lookup_cache {
    struct readable readable[REVISIONS];
    struct result *slots[SLOTS];
};

static struct result **slot_of(struct lookup_cache *cache, kv_rev revision, struct bytes directory,
                               struct bytes name)
{
    return &cache->slots[hash_bytes(hash_bytes((uint64_t)revision, directory), name) % SLOTS];
}

/* Returns the place of revision, or else the one that was used least recently. */
static struct readable *readable_of(struct lookup_cache *cache, kv_rev revision)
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

static void add_name(struct lookup_cache *cache, const struct readable *read,
                     struct bytes directory, const struct kv_name *name)
{
    size_t size = directory.size + name->name.size + name->meta.size + name->directory_record.size;
    if (size > RESULT_BYTES_MAX)
        return;
    struct result *result = mem_xalloc(sizeof(*result) + size);
    uint8_t *place = result->bytes;
    result->revision = read->revision;
    result->newest = read->newest;
    result->directory = copy_to(&place, directory);
    result->name = *name;
    result->name.name = copy_to(&place, name->name);
    result->name.meta = copy_to(&place, name->meta);
    result->name.directory_record = copy_to(&place, name->directory_record);
    struct result **slot = slot_of(cache, read->revision, directory, name->name);
    free(*slot);
    *slot = result;
}

void lookup_cache_add(struct fs *fs, const struct kv_request *request)
{
    if (!(fs->capabilities & KV_CAN_OBSERVE) || request->revision < fs->told_revision)
        return;
    if (!fs->lookups)
        fs->lookups = mem_xzalloc(sizeof(*fs->lookups));
    struct lookup_cache *cache = fs->lookups;
    bool is_list = request->kind == KV_LIST;
    kv_rev revision = is_list ? request->list.revision : request->lookup.revision;
    struct readable *read = readable_of(cache, revision);
    bool is_current = !kv_is_serializable(request) ||
                      (read->is_current && read->revision == revision &&
                       read->newest == request->revision);
    *read = (struct readable){revision, request->revision, fs_now_ms(), is_current};
    if (!is_list)
        add_name(cache, read, request->lookup.directory, &request->name);
    for (size_t i = 0; is_list && i < request->listing.count; i++)
        add_name(cache, read, request->list.directory, &request->listing.names[i]);
}

bool lookup_cache_get(struct fs *fs, struct kv_request *request)
{
    const struct kv_lookup *lookup = &request->lookup;
    struct lookup_cache *cache = fs->lookups;
    if (!cache)
        return false;
    const struct readable *readable = readable_of(cache, lookup->revision);
    if (!readable->at_ms || readable->revision != lookup->revision ||
        fs_now_ms() - readable->at_ms > KV_STATUS_AGE_MS)
        return false;
    if (!lookup->serializable && !(readable->is_current && fs_status(fs)->alone))
        return false;
    const struct result *result =
        *slot_of(cache, lookup->revision, lookup->directory, lookup->name);
    if (!result || result->revision != lookup->revision ||
        (!lookup->revision && result->newest != readable->newest) ||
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

void lookup_cache_expire(struct fs *fs)
{
    if (fs->lookups)
        memset(fs->lookups->readable, 0, sizeof(fs->lookups->readable));
}

void lookup_cache_clear(struct fs *fs)
{
    for (size_t i = 0; fs->lookups && i < SLOTS; i++)
        free(fs->lookups->slots[i]);
    free(fs->lookups);
    fs->lookups = NULL;
}
