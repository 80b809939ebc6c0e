#include "cluster/rpc/budget.h"

#include <stdlib.h>

#include "proto/base/mem.h"

#define SHARED_SIZE_MIN 2048 /* a smaller blob is counted for each holder */
#define BUCKET_BITS 12
#define EVICTED_SIZE_MIN ((size_t)8 * KIB) /* closing a smaller connection gains nothing */
#define DRAIN_PERIODS_MAX 16 /* a connection is slow if it needs longer to transfer its share */
/* A response up to this size is never refused. */
#define ALWAYS_SENT_SIZE 1024

struct held_blob {
    struct held_blob *next;
    const struct blob *blob;
    size_t holders;
};

struct budget {
    size_t limit, used;
    struct list shares, waiting;
    size_t share_count;
    int64_t review_ms; /* when slow connections are closed; INT64_MAX: the budget was not full */
    void (*wake)(void *context);
    void *context;
    struct held_blob *buckets[1 << BUCKET_BITS];
};

struct budget *budget_new(size_t limit, void (*wake)(void *context), void *context)
{
    struct budget *budget = mem_xzalloc(sizeof(*budget));
    budget->limit = limit;
    budget->review_ms = INT64_MAX;
    budget->wake = wake;
    budget->context = context;
    list_init(&budget->shares);
    list_init(&budget->waiting);
    return budget;
}

void budget_free(struct budget *budget)
{
    CHECK(!budget || (!budget->share_count && !budget->used));
    free(budget);
}

static bool is_full(const struct budget *budget)
{
    return budget->used >= budget->limit;
}

static bool is_overrun(const struct budget *budget)
{
    return budget->used >= budget->limit + budget->limit / 2;
}

/* Changes one charge from before to after bytes; the unsigned difference wraps if it shrinks.
 * Requests budget_run if connections may have to be resumed or closed. */
static void count(struct budget *budget, size_t before, size_t after)
{
    bool was_full = is_full(budget);
    budget->used += after - before;
    if (was_full != is_full(budget) || is_overrun(budget))
        budget->wake(budget->context);
}

/* ---- shares ---- */

void budget_join(struct budget *budget, struct budget_share *share)
{
    share->budget = budget;
    list_init(&share->link);
    list_init(&share->waits);
    if (!budget)
        return;
    list_push_back(&budget->shares, &share->link);
    budget->share_count++;
}

void budget_leave(struct budget_share *share)
{
    struct budget *budget = share->budget;
    if (!budget)
        return;
    CHECK(share->used == share->counted);
    list_remove(&share->link);
    list_remove(&share->waits);
    budget->share_count--;
    share->budget = NULL;
    count(budget, share->counted, 0);
}

static void charge(struct budget_share *share, size_t before, size_t after)
{
    share->used += after - before;
    share->counted += after - before;
    if (share->budget)
        count(share->budget, before, after);
}

void budget_set(struct budget_share *share, size_t *charged, size_t size)
{
    if (size == *charged)
        return;
    charge(share, *charged, size);
    *charged = size;
}

size_t budget_capped(const struct budget_share *share, size_t size)
{
    return share->budget && size > share->budget->limit / 2 ? share->budget->limit / 2 : size;
}

/* ---- blobs ---- */

static bool is_tracked(const struct budget_share *share, const struct blob *blob)
{
    return share->budget && blob_bytes(blob).size >= SHARED_SIZE_MIN;
}

/* Returns the pointer to the entry of blob, or to the NULL at the end of its bucket. */
static struct held_blob **find(struct budget *budget, const struct blob *blob)
{
    /* Fibonacci hashing: the upper bits of the product depend on all bits of the address. */
    uint64_t hash = (uint64_t)(uintptr_t)blob * UINT64_C(0x9e3779b97f4a7c15);
    struct held_blob **at = &budget->buckets[hash >> (64 - BUCKET_BITS)];
    while (*at && (*at)->blob != blob)
        at = &(*at)->next;
    return at;
}

void budget_hold(struct budget_share *share, const struct blob *blob)
{
    size_t size = budget_capped(share, blob_bytes(blob).size);
    if (!is_tracked(share, blob)) {
        charge(share, 0, size);
        return;
    }
    struct held_blob **at = find(share->budget, blob);
    if (!*at) {
        *at = mem_xzalloc(sizeof(**at));
        (*at)->blob = blob;
        count(share->budget, 0, size);
    }
    (*at)->holders++;
    share->used += size;
}

void budget_drop(struct budget_share *share, const struct blob *blob)
{
    size_t size = budget_capped(share, blob_bytes(blob).size);
    if (!is_tracked(share, blob)) {
        charge(share, size, 0);
        return;
    }
    struct held_blob **at = find(share->budget, blob), *held = *at;
    CHECK(held);
    share->used -= size;
    if (--held->holders)
        return;
    *at = held->next;
    free(held);
    count(share->budget, size, 0);
}

bool budget_is_held(const struct budget_share *share, const struct blob *blob)
{
    return is_tracked(share, blob) && *find(share->budget, blob);
}

/* ---- back-pressure ---- */

bool budget_is_tight(const struct budget_share *share)
{
    const struct budget *budget = share->budget;
    return budget && (budget->used >= budget->limit / 2 || share->used >= budget->limit / 4);
}

bool budget_is_full(const struct budget_share *share)
{
    return share->budget && is_full(share->budget);
}

bool budget_has_room(const struct budget_share *share, size_t size)
{
    if (size <= ALWAYS_SENT_SIZE || !budget_is_full(share))
        return true;
    return size <= BUDGET_SMALL && !is_overrun(share->budget);
}

bool budget_admit(struct budget_share *share, bool is_busy)
{
    if (!budget_is_full(share))
        return !is_busy || !budget_is_tight(share);
    if (list_is_empty(&share->waits))
        list_push_back(&share->budget->waiting, &share->waits);
    return false;
}

/* ---- eviction ---- */

static int larger_first(const void *left, const void *right)
{
    size_t a = (*(struct budget_share *const *)left)->used;
    size_t b = (*(struct budget_share *const *)right)->used;
    return (a < b) - (a > b);
}

/* moved counts the bytes of the current period, which lasts BUDGET_PATIENCE_MS (begin_period). */
static bool is_slow(struct budget_share *share)
{
    return share->moved < share->used / DRAIN_PERIODS_MAX;
}

static bool is_absent(struct budget_share *share)
{
    return share->is_absent && share->is_absent(share);
}

/* Closes the largest connections until less than target is used. is_victim, unless it is NULL,
 * selects those that may be closed. */
static void evict_down_to(struct budget *budget, size_t target,
                          bool (*is_victim)(struct budget_share *share))
{
    struct budget_share **victims = (struct budget_share **)mem_xalloc(
        (budget->share_count + 1) * sizeof(struct budget_share *));
    size_t victim_count = 0;
    LIST_FOR_EACH(link, &budget->shares) {
        struct budget_share *share = container_of(link, struct budget_share, link);
        if (share->used >= EVICTED_SIZE_MIN && (!is_victim || is_victim(share)))
            victims[victim_count++] = share;
    }
    qsort((void *)victims, victim_count, sizeof(struct budget_share *), larger_first);
    for (size_t i = 0; i < victim_count && budget->used >= target; i++)
        victims[i]->evict(victims[i]);
    free((void *)victims);
}

void budget_enforce(struct budget *budget)
{
    if (!budget || !is_overrun(budget))
        return;
    evict_down_to(budget, budget->limit / 2, is_absent);
    if (is_overrun(budget))
        evict_down_to(budget, budget->limit, NULL);
}

static void begin_period(struct budget *budget, int64_t now_ms)
{
    budget->review_ms = now_ms + BUDGET_PATIENCE_MS;
    LIST_FOR_EACH(link, &budget->shares)
        container_of(link, struct budget_share, link)->moved = 0;
}

int64_t budget_run(struct budget *budget, int64_t now_ms)
{
    budget_enforce(budget);
    /* The search costs a system call for each connection, so it runs only between two periods. */
    bool is_in_period = budget->review_ms != INT64_MAX && now_ms < budget->review_ms;
    if (is_full(budget) && !is_in_period)
        evict_down_to(budget, budget->limit / 2, is_absent);
    if (now_ms >= budget->review_ms) {
        budget->review_ms = INT64_MAX;
        if (is_full(budget))
            evict_down_to(budget, budget->limit / 2, is_slow);
    }
    while (!is_full(budget) && !list_is_empty(&budget->waiting)) {
        struct budget_share *share =
            container_of(list_pop_front(&budget->waiting), struct budget_share, waits);
        share->resume(share);
    }
    if (is_full(budget) && budget->review_ms == INT64_MAX)
        begin_period(budget, now_ms);
    return budget->review_ms;
}
