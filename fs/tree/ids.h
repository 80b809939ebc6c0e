/* Ids that the kernel gets for nodes and handles. An id is a slot and a generation. Generations
 * count up over the whole table, and go on in the next daemon (fs/restart), so an id of something
 * that has ended does not lead to something else.
 *
 * Zeroed memory is an empty table, whose first id is 1.
 */
#ifndef FS_IDS_H
#define FS_IDS_H

#include <stdbool.h>
#include <stdint.h>

struct id_slot {
    void *item; /* NULL: free */
    uint32_t generation;
    uint32_t next_free; /* slot + 1 */
};

struct ids {
    struct id_slot *slots;
    uint32_t slot_count, slot_capacity;
    uint32_t first_free; /* slot + 1; 0: none */
    uint32_t generation; /* of the next id */
    uint32_t count;      /* of items */
};

/* A table that begins so has no id below 2^32, which leaves these for other uses. */
#define IDS_ABOVE_32_BITS ((struct ids){.generation = 1})

/* Does not free the items. */
void ids_release(struct ids *ids);
uint64_t ids_add(struct ids *ids, void *item);
void ids_remove(struct ids *ids, uint64_t id);
/* Returns NULL if id is not in use. */
void *ids_find(const struct ids *ids, uint64_t id);

/* Gives item the id that it had in an earlier daemon. The slot of id is free. Call ids_resume
 * before the next ids_add. */
void ids_restore(struct ids *ids, uint64_t id, void *item);
/* Returns a generation above all that are in use. It changes rarely. */
uint32_t ids_reserved(const struct ids *ids);
/* Goes on at a result of ids_reserved. */
void ids_resume(struct ids *ids, uint32_t generation);

#endif
