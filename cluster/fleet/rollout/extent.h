/* Which parts of a folder differ between two states. A host whose prefix is the same in both says
 * nothing about the change, so it must not count as its success.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_EXTENT_H
#define CLUSTER_FLEET_ROLLOUT_EXTENT_H

#include "proto/history.h"

enum extent_kind {
    EXTENT_NOTHING,
    EXTENT_SCRATCH, /* only files that an editor keeps beside the real one */
    EXTENT_FILES,
    EXTENT_UNKNOWN, /* the states could not be compared: any part may differ */
};

/* Zeroed memory has no differences yet. */
struct extent {
    enum extent_kind kind;
    bool is_complete;
    struct buf last;     /* the key of the last difference */
    struct buf prefixes; /* hashes of the folders that have a difference; sorted when complete */
};

/* Adds the next page of HISTORY_DIFF for folder; NULL: it has failed. */
void extent_add(struct extent *extent, struct bytes folder, const struct history_result *page);
/* prefix is a host's, and overlaps the folder. extent must be complete. */
bool extent_touches(const struct extent *extent, struct bytes prefix);
/* Afterwards it is like zeroed memory. */
void extent_release(struct extent *extent);

#endif
