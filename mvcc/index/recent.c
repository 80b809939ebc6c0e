#include "mvcc/index/recent.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

#define KEY_BYTES_PER_SLOT 64

struct recent_slot {
    kv_rev revision;
    uint64_t key_start; /* modulo keys_size; a key does not wrap around */
    uint32_t key_size;
    int32_t delta;
};

void recent_init(struct recent *recent, kv_rev revision, size_t count)
{
    *recent = (struct recent){
        .since = revision, .slot_count = count, .keys_size = count * KEY_BYTES_PER_SLOT};
    recent->slots = mem_xalloc(count * sizeof *recent->slots);
    recent->keys = mem_xalloc(recent->keys_size);
}

void recent_release(struct recent *recent)
{
    free(recent->slots);
    free(recent->keys);
}

static struct recent_slot *slot_at(const struct recent *recent, uint64_t number)
{
    return &recent->slots[number % recent->slot_count];
}

/* Returns true if the next change, whose key ends at keys_end, overwrites the oldest one. */
static bool overwrites_oldest(const struct recent *recent)
{
    return recent->end - recent->first == recent->slot_count ||
           recent->keys_end - slot_at(recent, recent->first)->key_start > recent->keys_size;
}

void recent_add(struct recent *recent, const struct recent_change *change)
{
    size_t size = change->key.size, offset = recent->keys_end % recent->keys_size;
    /* The key can never fit. The ring is emptied, since it must have all changes after "since". */
    if (size > recent->keys_size) {
        recent->first = recent->end;
        recent->since = change->revision;
        return;
    }
    /* A key must be contiguous, so the rest of the buffer is skipped if it is too short. */
    if (size > recent->keys_size - offset) {
        recent->keys_end += recent->keys_size - offset;
        offset = 0;
    }
    recent->keys_end += size;
    while (recent->first < recent->end && overwrites_oldest(recent))
        recent->since = slot_at(recent, recent->first++)->revision;
    if (size)
        memcpy(recent->keys + offset, change->key.data, size);
    *slot_at(recent, recent->end++) = (struct recent_slot){
        change->revision, recent->keys_end - size, (uint32_t)size, change->delta};
}

uint64_t recent_after(const struct recent *recent, kv_rev revision)
{
    uint64_t low = recent->first, high = recent->end;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (slot_at(recent, middle)->revision > revision)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

struct recent_change recent_get(const struct recent *recent, uint64_t number)
{
    CHECK(number >= recent->first && number < recent->end);
    const struct recent_slot *slot = slot_at(recent, number);
    struct bytes key = bytes_of(recent->keys + slot->key_start % recent->keys_size, slot->key_size);
    return (struct recent_change){key, slot->revision, slot->delta};
}
