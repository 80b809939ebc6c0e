/* The part of struct fs that only fs/request uses. */
#ifndef FS_REQUEST_STATE_INTERNAL_H
#define FS_REQUEST_STATE_INTERNAL_H

#include "fs/tree/fs.h"

struct request_state {
    struct ids directories;     /* dir.c: open ones */
    struct dir_cache *listings; /* NULL: empty */
    struct {                    /* dispatch.c: a change without a quorum */
        pid_t thread;
        int64_t until_ms;
    } refused;
};

#endif
