/* Finds how many bytes of a value in chunks are holes, for st_blocks. No row has that number, so it
 * is computed from the list of the version, and cached: a database looks its file up very often.
 *
 * Threads: any reader.
 */
#ifndef MVCC_HOLES_H
#define MVCC_HOLES_H

#include "mvcc/index/index.h"

#define HOLE_CACHE_SLOTS 256

struct store;

/* Zeroed memory is empty. The store's lock protects it. */
struct hole_cache {
    struct hole_slot {
        uint64_t key_hash;
        kv_rev revision;
        uint64_t hole_size;
    } slots[HOLE_CACHE_SLOTS];
};

/* Sets hole_size of name, which view has in directory. A list that cannot be read counts as one
 * without holes, so that a damaged file can still be listed and deleted. Errors: BUSY. */
enum err_code holes_measure(struct store *store, const struct view *view, struct bytes directory,
                            struct kv_name *name, struct err *err) MUST_USE;

#endif
