/* The most recent changes of users' keys, in a ring of fixed size. A reader that has walked a
 * snapshot finds here what was changed after it (spans.h). It has no lock of its own.
 */
#ifndef MVCC_INDEX_RECENT_H
#define MVCC_INDEX_RECENT_H

#include "proto/kv.h"

struct recent_change {
    struct bytes key;
    kv_rev revision;
    int delta; /* of the number of live keys: 1, 0 or -1 */
};

/* Changes are numbered from 0; the ring has those in [first, end). */
struct recent {
    kv_rev since; /* it has every change after this revision */
    uint64_t first, end;
    /* private */
    struct recent_slot *slots;
    uint8_t *keys;
    size_t slot_count, keys_size;
    uint64_t keys_end; /* the end of the newest key; only increases, and is used modulo keys_size */
};

/* Begins after revision, with room for count changes and 64 bytes of key for each. */
void recent_init(struct recent *recent, kv_rev revision, size_t count);
void recent_release(struct recent *recent);

/* Copies change, and forgets the oldest ones as needed. Revisions do not decrease. */
void recent_add(struct recent *recent, const struct recent_change *change);
/* Returns the number of the first change after revision; end if there is none. */
uint64_t recent_after(const struct recent *recent, kv_rev revision);
/* The key is valid until the next recent_add. */
struct recent_change recent_get(const struct recent *recent, uint64_t number);

#endif
