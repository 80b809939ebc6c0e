/* The places of a mirror's stores. One of the first two has the current copy, and a seed builds the
 * next one in the other. The last two are for the confirmed files during a rollout (fallback.h).
 *
 * Threads: any, one call at a time. The calls block. Errors: IO, NO_SPACE.
 */
#ifndef MVCC_MIRROR_SLOTS_H
#define MVCC_MIRROR_SLOTS_H

#include "mvcc/backend/backend.h"

#define MIRROR_SLOT_FALLBACK 2
#define MIRROR_SLOT_SCRUBBED_FALLBACK 3
#define MIRROR_SLOT_COUNT 4

struct mirror_slots {
    /* The caller closes the backend. NOT_FOUND: the slot is empty and create is not set. CORRUPT.
     */
    enum err_code (*open)(struct mirror_slots *slots, unsigned slot, bool create,
                          struct backend **ret, struct err *err);
    /* Empties a slot that is not open. After a crash it is empty or unchanged. */
    enum err_code (*erase)(struct mirror_slots *slots, unsigned slot, struct err *err);
    /* Durably fills an empty slot with the durable rows of another, which is open as backend,
     * without writing them again. IO: also if the disk has no hard links. After an error or a crash
     * the slot is empty or complete. */
    enum err_code (*clone)(struct mirror_slots *slots, unsigned from, struct backend *backend,
                           unsigned to, struct err *err);
    /* Returns the free space of the disk; UINT64_MAX if it is unknown. Beside the other calls. */
    uint64_t (*free_bytes)(struct mirror_slots *slots);
};

/* LevelDB, in a data folder that exists and that the caller has locked:
 *
 *     DATA/copy-0 to copy-3      the slots
 *     DATA/copy-old              a slot that is being erased, or an unfinished clone
 *     DATA/reserve               space that is released if a copy cannot be opened on a full disk
 *
 * flushes_promptly is as in backend_leveldb_options.
 */
struct mirror_slots *mirror_slots_leveldb_new(const char *data_folder, bool flushes_promptly);
void mirror_slots_leveldb_free(struct mirror_slots *slots); /* accepts NULL */
/* Removes a folder that only has slots, as far as that is possible. */
void mirror_slots_leveldb_remove(const char *folder);

#endif
