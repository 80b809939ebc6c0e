/* Read-ahead: loads the chunks that a sequential reader needs next into the cache (piece.h).
 *
 * A file that was written in one go has chunks with consecutive ids, so one range request loads
 * several. A member serves a range on a worker, which reads and verifies them while the loop
 * answers the reader. Chunks that no such range covers, or that a load does not return, are left to
 * fetch.h. So a load can fail without consequence.
 *
 * Loop thread only.
 */
#ifndef FS_STAGING_AHEAD_H
#define FS_STAGING_AHEAD_H

#include "fs/staging/rope.h"
#include "fs/tree/task.h"

/* One reader's position. Zeroed memory is a reader at the start. */
struct ahead {
    uint64_t start, end; /* of what it has read without a seek */
    uint64_t looked;     /* no load is needed below this offset */
};

/* Embedded by who waits for a load. */
struct ahead_wait {
    struct list link;
    void (*done)(struct ahead_wait *wait);
};

/* Notes a read of rope. If it continues a long run, this starts loads, and drops the cached chunks
 * that the run has passed. */
void ahead_on_read(struct ahead *ahead, struct fs *fs, const struct rope *rope, uint64_t offset,
                   uint64_t size);
/* Returns true if piece is being loaded. Then wait->done is called when that has ended. */
bool ahead_await(const struct piece *piece, struct ahead_wait *wait);

#endif
