/* Makes many files durable with few flushes. The first FLUSHER_SINGLES_MAX files are flushed one by
 * one, and the rest with syncfs. A few files are not worth a syncfs, which also waits for the
 * writes of other programs. Functions return 0 or an errno. */
#ifndef FS_SYNC_FLUSHER_H
#define FS_SYNC_FLUSHER_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/err.h"

#define FLUSHER_SINGLES_MAX 32

/* Zero it first. */
struct flusher {
    unsigned count;
    bool has_filesystem; /* a syncfs is due for the filesystem of fd and device */
    int fd;
    dev_t device;
};

/* These add a file that is completely written. A NULL flusher flushes it at once. */
int flusher_add(struct flusher *flusher, int fd) MUST_USE;
int flusher_add_folder(struct flusher *flusher, int at, const char *name) MUST_USE;
/* Makes all added files durable, and releases the flusher. */
int flusher_finish(struct flusher *flusher) MUST_USE;

#endif
