/* The part of struct fs that only fs/kernel uses. */
#ifndef FS_KERNEL_STATE_INTERNAL_H
#define FS_KERNEL_STATE_INTERNAL_H

#include "fs/tree/fs.h"

struct kernel_state {
    struct notify *notify;    /* NULL until the filesystem is attached */
    kv_rev bypassed_revision; /* local_events.c: of the last save that raised an event */
    kv_rev left_revision; /* invalidate.c, as is the rest: of the last rename out of the prefix */
    kv_rev moved_before;  /* fs->moved_revision when an earlier daemon ended */
    struct {
        kv_rev revision; /* of the last rename */
        struct buf from, to;
        bool is_exchange;
    } moving;
};

#endif
