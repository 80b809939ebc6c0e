/* A contiguous copy of a rope, used to record a conflict. Large content is written to an unnamed
 * file in the data folder and then mapped, so it uses only memory that the kernel can reclaim. Loop
 * thread only, but any thread may read the bytes. */
#ifndef FS_FLAT_H
#define FS_FLAT_H

#include "fs/staging/fetch.h"

/* Embedded by its owner, zeroed. */
struct flat {
    struct bytes bytes;
    /* its own */
    struct fs_task task;
    struct fs_timer next;
    struct rope rope;
    struct buf memory;
    uint64_t copied;
    int fd; /* -1: in memory */
    void (*done)(struct flat *flat, enum err_code code);
};

/* Copies rope. Returns false if flat->bytes has it at once; else done follows. Errors: COMPACTED,
 * NO_SPACE, IO. */
bool flat_make(struct flat *flat, struct fs *fs, const struct rope *rope,
               void (*done)(struct flat *flat, enum err_code code));
/* Frees one that was made. */
void flat_release(struct flat *flat);

#endif
