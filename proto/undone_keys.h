/* The keys of a host's copy that an undo or restore may have deleted. A sync client needs them to
 * tell a publish that was taken back from a file that was deleted on purpose.
 *
 * The set has a fixed size, and drops its oldest entry when it is full. Up to the revision of that
 * entry, it must then assume that any key was deleted by an undo. Zeros are an empty set. Pure. */
#ifndef PROTO_UNDONE_KEYS_H
#define PROTO_UNDONE_KEYS_H

#include "proto/feed.h"

#define UNDONE_KEYS_MAX 16

struct undone_keys {
    kv_rev unknown_through; /* the revision of the last entry that was dropped, or 0 */
    size_t count;
    struct undone_key {
        uint64_t hash;
        kv_rev revision;
        kv_rev reverted;        /* the revision that was undone or restored; 0: unknown */
    } entries[UNDONE_KEYS_MAX]; /* the oldest is first */
};

/* Notes a deletion, in the order of revisions. An ordinary one, which is no undo or restore, only
 * removes the entry of its key. */
void undone_keys_note(struct undone_keys *self, const struct feed_item *deletion, kv_rev revision);
/* Returns true if it is certain that an undo or restore has deleted key by going back to a state
 * before revision, at which key existed. */
bool undone_keys_go_before(const struct undone_keys *self, struct bytes key, kv_rev revision);
/* Returns true if an undo may have deleted key, which still existed at the revision since. An empty
 * key stands for any. */
bool undone_keys_may_have(const struct undone_keys *self, struct bytes key, kv_rev since);

void undone_keys_encode(const struct undone_keys *self, struct buf *ret);
/* Accepts any input; an empty one is an empty set. */
struct undone_keys undone_keys_decode(struct bytes from);

#endif
