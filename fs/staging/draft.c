#include "fs/staging/draft.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

#define CAPACITY_MIN 64
#define DISK_STEP 4096 /* a disk gives room in blocks */

struct draft {
    struct share *share;
    size_t end;          /* up to which it was written */
    size_t capacity;     /* counted in the share */
    uint8_t *memory;     /* NULL: it is empty, or in the spill */
    struct spill *spill; /* NULL: it is in memory */
    uint32_t slot;
    struct loan *loan; /* not NULL: the bytes are at borrowed, in this loan */
    const uint8_t *borrowed;
};

/* ---- loans ---- */

struct loan {
    struct arena arena;
    uint32_t references;
};

struct loan *loan_take(struct arena *arena)
{
    struct loan *loan = mem_xalloc(sizeof(*loan));
    *loan = (struct loan){*arena, 1};
    *arena = (struct arena){0};
    return loan;
}

void loan_unref(struct loan *loan)
{
    if (!loan || --loan->references > 0)
        return;
    arena_release(&loan->arena);
    free(loan);
}

/* ---- life ---- */

struct draft *draft_new(struct share *share)
{
    struct draft *draft = mem_xzalloc(sizeof(*draft));
    draft->share = share_ref(share);
    return draft;
}

struct draft *draft_borrow(struct loan *loan, struct bytes bytes)
{
    struct draft *draft = draft_new(NULL);
    loan->references++;
    draft->loan = loan;
    draft->borrowed = bytes.data;
    draft->end = bytes.size;
    return draft;
}

void draft_free(struct draft *draft)
{
    if (!draft)
        return;
    if (draft->spill)
        spill_give(draft->spill, draft->slot);
    share_give(draft->share, draft->spill ? 0 : draft->capacity,
               draft->spill ? draft->capacity : 0);
    share_unref(draft->share);
    loan_unref(draft->loan);
    free(draft->memory);
    free(draft);
}

/* ---- room ---- */

static void set_capacity(struct draft *draft, size_t capacity)
{
    draft->memory = mem_xrealloc(draft->memory, capacity);
    draft->capacity = capacity;
}

/* Doubles the capacity if the share allows it, so that a growing file is not copied at each write.
 * Otherwise it takes only size. */
static bool grow_in_memory(struct draft *draft, size_t size)
{
    size_t twice = 2 * draft->capacity < CAPACITY_MIN ? CAPACITY_MIN : 2 * draft->capacity;
    size_t wanted[] = {size > twice ? size : twice, size};
    for (size_t i = 0; i < ARRAY_COUNT(wanted); i++) {
        if (!share_take_memory(draft->share, wanted[i] - draft->capacity))
            continue;
        set_capacity(draft, wanted[i]);
        return true;
    }
    return false;
}

/* Moves what is in memory to the disk, with room for size bytes. */
static enum err_code move_to_disk(struct draft *draft, size_t size)
{
    struct spill *spill = size <= SPILL_SLOT_SIZE ? share_spill(draft->share) : NULL;
    uint32_t slot;
    if (!spill || !share_take_disk(draft->share, size))
        return ERR_NO_SPACE;
    enum err_code code = spill_take(spill, &slot) ? ERR_OK : ERR_NO_SPACE;
    if (code == ERR_OK) {
        code = spill_write(spill, slot, 0, bytes_of(draft->memory, draft->end));
        if (code != ERR_OK)
            spill_give(spill, slot);
    }
    if (code != ERR_OK) {
        share_give(draft->share, 0, size);
        return code;
    }
    share_give(draft->share, draft->capacity, 0);
    free(draft->memory);
    draft->memory = NULL;
    draft->capacity = size;
    draft->spill = spill;
    draft->slot = slot;
    return ERR_OK;
}

/* The share of the disk shrinks with its free space, also while a chunk is half written. */
static enum err_code move_to_memory(struct draft *draft, size_t size)
{
    if (!share_take_memory(draft->share, size))
        return ERR_NO_SPACE;
    share_give(draft->share, 0, draft->capacity);
    set_capacity(draft, size);
    memcpy(draft->memory, spill_data(draft->spill, draft->slot), draft->end);
    spill_give(draft->spill, draft->slot);
    draft->spill = NULL;
    return ERR_OK;
}

static enum err_code reserve(struct draft *draft, size_t size)
{
    size_t blocks = (size + DISK_STEP - 1) / DISK_STEP * DISK_STEP;
    if (size <= draft->capacity)
        return ERR_OK;
    if (!draft->spill)
        return grow_in_memory(draft, size) ? ERR_OK : move_to_disk(draft, blocks);
    if (size > SPILL_SLOT_SIZE || !share_take_disk(draft->share, blocks - draft->capacity))
        return move_to_memory(draft, size);
    draft->capacity = blocks;
    return ERR_OK;
}

/* ---- use ---- */

struct bytes draft_bytes(const struct draft *draft)
{
    if (draft->loan)
        return bytes_of(draft->borrowed, draft->end);
    return bytes_of(draft->spill ? spill_data(draft->spill, draft->slot) : draft->memory,
                    draft->end);
}

enum err_code draft_write(struct draft *draft, size_t offset, struct bytes data)
{
    CHECK(offset <= draft->end && !draft->loan);
    size_t end = offset + data.size;
    if (data.size == 0)
        return ERR_OK;
    enum err_code code = reserve(draft, end);
    if (code == ERR_OK && draft->spill)
        code = spill_write(draft->spill, draft->slot, offset, data);
    else if (code == ERR_OK)
        memcpy(draft->memory + offset, data.data, data.size);
    if (code == ERR_NO_SPACE)
        share_refused(draft->share);
    if (code == ERR_OK && end > draft->end)
        draft->end = end;
    return code;
}
