#include "fs/tree/ids.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

#define FIRST_SLOTS 64
#define RESERVED_GENERATIONS 0xFFFFU

static uint32_t slot_of(uint64_t id)
{
    return (uint32_t)id - 1;
}

static void use_slots(struct ids *ids, uint32_t count)
{
    CHECK(count < UINT32_MAX / 2);
    if (count > ids->slot_capacity) {
        uint32_t old = ids->slot_capacity, capacity = old ? old : FIRST_SLOTS;
        while (capacity < count)
            capacity *= 2;
        ids->slots = mem_xrealloc(ids->slots, capacity * sizeof(*ids->slots));
        memset(ids->slots + old, 0, (capacity - old) * sizeof(*ids->slots));
        ids->slot_capacity = capacity;
    }
    if (count > ids->slot_count)
        ids->slot_count = count;
}

static void free_slot(struct ids *ids, uint32_t slot)
{
    ids->slots[slot] = (struct id_slot){.next_free = ids->first_free};
    ids->first_free = slot + 1;
}

void ids_release(struct ids *ids)
{
    free(ids->slots);
    *ids = (struct ids){0};
}

uint64_t ids_add(struct ids *ids, void *item)
{
    uint32_t slot = ids->first_free ? ids->first_free - 1 : ids->slot_count;
    if (ids->first_free)
        ids->first_free = ids->slots[slot].next_free;
    uint64_t id = (uint64_t)ids->generation << 32U | (slot + 1);
    ids_restore(ids, id, item);
    /* The wrap skips generation 0, whose ids would be below 2^32 (IDS_ABOVE_32_BITS). */
    ids->generation += ids->generation == UINT32_MAX ? 2 : 1;
    return id;
}

void ids_remove(struct ids *ids, uint64_t id)
{
    CHECK(ids_find(ids, id));
    free_slot(ids, slot_of(id));
    ids->count--;
}

void *ids_find(const struct ids *ids, uint64_t id)
{
    uint32_t slot = slot_of(id);
    bool is_there = slot < ids->slot_count && ids->slots[slot].generation == id >> 32U;
    return is_there ? ids->slots[slot].item : NULL;
}

void ids_restore(struct ids *ids, uint64_t id, void *item)
{
    use_slots(ids, slot_of(id) + 1);
    struct id_slot *slot = &ids->slots[slot_of(id)];
    CHECK(item && !slot->item);
    *slot = (struct id_slot){.item = item, .generation = (uint32_t)(id >> 32U)};
    ids->count++;
}

/* Rounds up to the next multiple of 65536, so that the stored value seldom changes. It adds 1 more,
 * so that the result is never generation 0. */
uint32_t ids_reserved(const struct ids *ids)
{
    return (ids->generation | RESERVED_GENERATIONS) + 2;
}

void ids_resume(struct ids *ids, uint32_t generation)
{
    ids->generation = generation;
    ids->first_free = 0;
    for (uint32_t slot = ids->slot_count; slot-- > 0;)
        if (!ids->slots[slot].item)
            free_slot(ids, slot);
}
