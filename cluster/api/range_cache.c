#include "cluster/api/range_cache.h"

#include <stdlib.h>

#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define GIVEN_COUNT 64 /* answers that are remembered by their hashes */

struct range_cache {
    struct list answers; /* the last used one is last */
    size_t bytes;
    uint64_t given[GIVEN_COUNT]; /* the oldest one is replaced */
    size_t next;
    int64_t now_ms;
};

static uint64_t hash_of(struct bytes request)
{
    return hash_bytes(0, request);
}

struct range_cache *range_cache_new(void)
{
    struct range_cache *cache = mem_xzalloc(sizeof *cache);
    list_init(&cache->answers);
    return cache;
}

static size_t size_of(const struct range_cache_entry *answer)
{
    return sizeof *answer + answer->request.size + blob_bytes(answer->body).size;
}

static void drop(struct range_cache *cache, struct range_cache_entry *answer)
{
    cache->bytes -= size_of(answer);
    list_remove(&answer->link);
    blob_unref(answer->body);
    free(answer);
}

void range_cache_free(struct range_cache *cache)
{
    if (!cache)
        return;
    LIST_FOR_EACH_SAFE(link, &cache->answers)
        drop(cache, container_of(link, struct range_cache_entry, link));
    free(cache);
}

struct range_cache_entry *range_cache_find(struct range_cache *cache, struct bytes request)
{
    uint64_t hash = hash_of(request);
    LIST_FOR_EACH_SAFE(link, &cache->answers) {
        struct range_cache_entry *answer = container_of(link, struct range_cache_entry, link);
        if (answer->hash != hash || !bytes_equal(answer->request, request))
            continue;
        answer->used_ms = cache->now_ms;
        list_remove(link);
        list_push_back(&cache->answers, link);
        return answer;
    }
    return NULL;
}

/* Returns a hash that identifies a response without encoding it. It covers the request, the newest
 * revision among the keys, which a put raises, and their number, which a delete lowers. */
static uint64_t hash_of_answer(struct bytes request, const struct kv_range_result *answer)
{
    kv_rev newest = 0;
    for (size_t i = 0; i < answer->count; i++)
        if (answer->items[i].mod_revision > newest)
            newest = answer->items[i].mod_revision;
    return hash_u64(hash_of(request) ^ hash_u64((uint64_t)newest) ^ (uint64_t)answer->total);
}

bool range_cache_is_wanted(struct range_cache *cache, struct bytes request,
                           const struct kv_range_result *answer, size_t size)
{
    if (size < RANGE_CACHE_SIZE_MIN || size > RANGE_CACHE_SIZE_MAX)
        return false;
    uint64_t hash = hash_of_answer(request, answer);
    for (size_t i = 0; i < GIVEN_COUNT; i++)
        if (cache->given[i] == hash)
            return true;
    cache->given[cache->next] = hash;
    cache->next = (cache->next + 1) % GIVEN_COUNT;
    return false;
}

/* Adds an entry for request, without a body so far. */
static struct range_cache_entry *answer_new(struct range_cache *cache, struct bytes request)
{
    struct range_cache_entry *answer = mem_xzalloc(sizeof *answer + request.size);
    memcpy(answer + 1, request.data, request.size);
    answer->hash = hash_of(request);
    answer->request = bytes_of(answer + 1, request.size);
    answer->used_ms = cache->now_ms;
    list_push_back(&cache->answers, &answer->link);
    cache->bytes += size_of(answer);
    return answer;
}

void range_cache_keep(struct range_cache *cache, struct bytes request, kv_rev revision,
                      struct blob *body)
{
    struct range_cache_entry *answer = range_cache_find(cache, request);
    if (!answer)
        answer = answer_new(cache, request);
    cache->bytes += body->size - blob_bytes(answer->body).size;
    blob_unref(answer->body);
    answer->body = blob_ref(body);
    answer->revision = revision;
    for (struct list *link;
         cache->bytes > RANGE_CACHE_BYTES_MAX && (link = list_pop_front(&cache->answers));)
        drop(cache, container_of(link, struct range_cache_entry, link));
}

void range_cache_forget(struct range_cache *cache, struct bytes request)
{
    struct range_cache_entry *answer = range_cache_find(cache, request);
    if (answer)
        drop(cache, answer);
}

void range_cache_tick(struct range_cache *cache, int64_t now_ms)
{
    cache->now_ms = now_ms;
    LIST_FOR_EACH_SAFE(link, &cache->answers) {
        struct range_cache_entry *answer = container_of(link, struct range_cache_entry, link);
        if (now_ms - answer->used_ms > RANGE_CACHE_UNUSED_MS)
            drop(cache, answer);
    }
}
