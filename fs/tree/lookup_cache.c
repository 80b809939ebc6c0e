#include "fs/tree/lookup_cache.h"

#include <stdlib.h>

#include "fs/tree/state_internal.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define SLOTS 2048
#define RESULT_BYTES_MAX 2048 /* of key and records; larger results are not kept */

struct result {
    kv_rev revision;        /* 0: of the live tree */
    kv_rev newest;          /* of the store when it was read */
    struct bytes directory; /* points into bytes, as do the fields of name */
    struct kv_name name;
    enum err_code code; /* OK or NOT_FOUND */
    uint8_t bytes[];
};

struct lookup_cache {
    struct result *slots[SLOTS];
};

static struct result **slot_of(struct lookup_cache *cache, kv_rev revision, struct bytes directory,
                               struct bytes name)
{
    return &cache->slots[hash_bytes(hash_bytes((uint64_t)revision, directory), name) % SLOTS];
}

static struct bytes copy_to(uint8_t **place, struct bytes from)
{
    struct bytes copy = bytes_of(*place, from.size);
    if (from.size)
        memcpy(*place, from.data, from.size);
    *place += from.size;
    return copy;
}

static void add_name(struct lookup_cache *cache, kv_rev revision, kv_rev newest,
                     struct bytes directory, const struct kv_name *name, enum err_code code)
{
    size_t size = directory.size + name->name.size + name->meta.size + name->directory_record.size;
    if (size > RESULT_BYTES_MAX)
        return;
    struct result *result = mem_xalloc(sizeof(*result) + size);
    uint8_t *place = result->bytes;
    result->revision = revision;
    result->newest = newest;
    result->code = code;
    result->directory = copy_to(&place, directory);
    result->name = *name;
    result->name.name = copy_to(&place, name->name);
    result->name.meta = copy_to(&place, name->meta);
    result->name.directory_record = copy_to(&place, name->directory_record);
    struct result **slot = slot_of(cache, revision, directory, name->name);
    free(*slot);
    *slot = result;
}

void lookup_cache_add(struct fs *fs, const struct kv_request *request, enum err_code code)
{
    bool is_missing =
        code == ERR_NOT_FOUND && request->kind == KV_LOOKUP && !request->lookup.revision;
    if (code != ERR_OK && !is_missing)
        return;
    if (!fs->tree_state->lookups)
        fs->tree_state->lookups = mem_xzalloc(sizeof(*fs->tree_state->lookups));
    struct lookup_cache *cache = fs->tree_state->lookups;
    if (request->kind == KV_LIST) {
        for (size_t i = 0; i < request->listing.count; i++)
            add_name(cache, request->list.revision, request->revision, request->list.directory,
                     &request->listing.names[i], ERR_OK);
        return;
    }
    add_name(cache, request->lookup.revision, request->revision, request->lookup.directory,
             is_missing ? &(struct kv_name){.name = request->lookup.name} : &request->name, code);
}

/* Returns true if the store would give the same result now. */
static bool is_valid(struct fs *fs, const struct kv_lookup *lookup, const struct result *result)
{
    struct kv_status status;
    /* A strict lookup can use only a result of the live tree, and only if its barrier would need no
     * round trip and find the same revision. */
    if (!lookup->serializable)
        return !lookup->revision &&
               kv_is_current(fs->kv, result->newest, fs->options.reads == FS_READS_LEASE);
    kv_status_get(fs->kv, &status);
    /* Below the erased floor, the version may have been erased since it was cached. */
    if (lookup->revision && !kv_is_pin(lookup->revision))
        return lookup->revision >= status.compact_revision &&
               lookup->revision >= status.erased_revision;
    return result->newest == status.revision;
}

bool lookup_cache_get(struct fs *fs, struct kv_request *request, enum err_code *ret_code)
{
    const struct kv_lookup *lookup = &request->lookup;
    if (!fs->tree_state->lookups)
        return false;
    const struct result *result =
        *slot_of(fs->tree_state->lookups, lookup->revision, lookup->directory, lookup->name);
    if (!result || result->revision != lookup->revision ||
        !bytes_equal(result->directory, lookup->directory) ||
        !bytes_equal(result->name.name, lookup->name) || !is_valid(fs, lookup, result))
        return false;
    request->name = result->name;
    request->name.name = arena_copy(&request->arena, result->name.name);
    request->name.meta = arena_copy(&request->arena, result->name.meta);
    request->name.directory_record = arena_copy(&request->arena, result->name.directory_record);
    request->revision = result->newest;
    *ret_code = result->code;
    return true;
}

void lookup_cache_clear(struct fs *fs)
{
    for (size_t i = 0; fs->tree_state->lookups && i < SLOTS; i++)
        free(fs->tree_state->lookups->slots[i]);
    free(fs->tree_state->lookups);
    fs->tree_state->lookups = NULL;
}
