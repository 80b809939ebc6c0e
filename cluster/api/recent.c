#include "cluster/api/recent.h"

#include <stdlib.h>

#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define GIVEN_COUNT 64 /* answers that are remembered by their hashes */

struct recent {
    struct list answers;                    /* the last used one is last */
    size_t bytes;
    uint64_t given[GIVEN_COUNT]; /* the oldest one is replaced */
    size_t next;
    int64_t now_ms;
};

static uint64_t hash_of(struct bytes request)
{
    return hash_bytes(0, request);
}

struct recent *recent_new(void)
{
    struct recent *recent = mem_xzalloc(sizeof *recent);
    list_init(&recent->answers);
    return recent;
}

static size_t size_of(const struct recent_answer *answer)
{
    return sizeof *answer + answer->request.size + blob_bytes(answer->body).size;
}

static void drop(struct recent *recent, struct recent_answer *answer)
{
    recent->bytes -= size_of(answer);
    list_remove(&answer->link);
    blob_unref(answer->body);
    free(answer);
}

void recent_free(struct recent *recent)
{
    if (!recent)
        return;
    LIST_FOR_EACH_SAFE(link, &recent->answers)
        drop(recent, container_of(link, struct recent_answer, link));
    free(recent);
}

struct recent_answer *recent_find(struct recent *recent, struct bytes request)
{
    uint64_t hash = hash_of(request);
    LIST_FOR_EACH_SAFE(link, &recent->answers) {
        struct recent_answer *answer = container_of(link, struct recent_answer, link);
        if (answer->hash != hash || !bytes_equal(answer->request, request))
            continue;
        answer->used_ms = recent->now_ms;
        list_remove(link);
        list_push_back(&recent->answers, link);
        return answer;
    }
    return NULL;
}

/* Of a request and what tells its answer from earlier ones: each change has a new revision, or
 * there are fewer keys. */
static uint64_t hash_of_answer(struct bytes request, const struct kv_range_result *answer)
{
    kv_rev newest = 0;
    for (size_t i = 0; i < answer->count; i++)
        if (answer->items[i].mod_revision > newest)
            newest = answer->items[i].mod_revision;
    return hash_u64(hash_of(request) ^ hash_u64((uint64_t)newest) ^ (uint64_t)answer->total);
}

bool recent_is_wanted(struct recent *recent, struct bytes request,
                      const struct kv_range_result *answer, size_t size)
{
    if (size < RECENT_SIZE_MIN || size > RECENT_SIZE_MAX)
        return false;
    uint64_t hash = hash_of_answer(request, answer);
    for (size_t i = 0; i < GIVEN_COUNT; i++)
        if (recent->given[i] == hash)
            return true;
    recent->given[recent->next] = hash;
    recent->next = (recent->next + 1) % GIVEN_COUNT;
    return false;
}

/* One without a body. */
static struct recent_answer *answer_new(struct recent *recent, struct bytes request)
{
    struct recent_answer *answer = mem_xzalloc(sizeof *answer + request.size);
    memcpy(answer + 1, request.data, request.size);
    answer->hash = hash_of(request);
    answer->request = bytes_of(answer + 1, request.size);
    answer->used_ms = recent->now_ms;
    list_push_back(&recent->answers, &answer->link);
    recent->bytes += size_of(answer);
    return answer;
}

void recent_keep(struct recent *recent, struct bytes request, kv_rev revision, struct blob *body)
{
    struct recent_answer *answer = recent_find(recent, request);
    if (!answer)
        answer = answer_new(recent, request);
    recent->bytes += body->size - blob_bytes(answer->body).size;
    blob_unref(answer->body);
    answer->body = blob_ref(body);
    answer->revision = revision;
    for (struct list *link; recent->bytes > RECENT_BYTES_MAX && (link = list_pop_front(&recent->answers));)
        drop(recent, container_of(link, struct recent_answer, link));
}

void recent_forget(struct recent *recent, struct bytes request)
{
    struct recent_answer *answer = recent_find(recent, request);
    if (answer)
        drop(recent, answer);
}

void recent_tick(struct recent *recent, int64_t now_ms)
{
    recent->now_ms = now_ms;
    LIST_FOR_EACH_SAFE(link, &recent->answers) {
        struct recent_answer *answer = container_of(link, struct recent_answer, link);
        if (now_ms - answer->used_ms > RECENT_UNUSED_MS)
            drop(recent, answer);
    }
}
