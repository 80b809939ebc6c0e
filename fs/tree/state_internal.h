/* The part of struct fs that only fs/tree uses. */
#ifndef FS_TREE_STATE_INTERNAL_H
#define FS_TREE_STATE_INTERNAL_H

#include "fs/tree/fs.h"

struct tree_state {
    struct list free_ops; /* op.c: kept for the next requests */
    uint32_t free_op_count;
    struct list timers; /* by at_ms */
    /* When the last wait began for a quorum that had been lost for long; 0: never. */
    int64_t probe_ms;
    /* cache.c: when the kernel last got a name that it may cache; 0: never. */
    int64_t names_believed_ms;
    struct list
        past_believed; /* cache.c: nodes of the past whose attributes the kernel may cache */
    struct lookup_cache *lookups; /* NULL: empty */
    struct unfinished *unfinished;
};

#endif
